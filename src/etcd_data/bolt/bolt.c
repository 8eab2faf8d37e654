#include "etcd_data/bolt/bolt.h"

#include "base/wire.h"
#include "etcd_data/bolt/format.h"

#define PAGE_BYTES_MIN ((size_t)1024)
#define PAGE_BYTES_MAX ((size_t)1 << 16)

/* Even a tree with two keys a page is not as high in a file that fits any disk. */
#define HEIGHT_MAX 64

/* ---- Opening --------------------------------------------------------------------------------- */

struct meta {
    size_t page_bytes;
    uint64_t root;
    uint64_t page_count;
    uint64_t transaction;
};

/* STATUS_UNSUPPORTED: nothing of bbolt is there. */
static enum status read_meta(struct bytes file, size_t offset, struct meta *ret_meta) {
    if (file.len < offset || file.len - offset < BOLT_PAGE_HEADER_BYTES + BOLT_META_BYTES)
        return STATUS_UNSUPPORTED;
    struct bytes summed =
        bytes_of(file.data + offset + BOLT_PAGE_HEADER_BYTES, BOLT_META_SUMMED_BYTES);
    struct wire_reader r = wire_reader_of(bytes_of(summed.data, BOLT_META_BYTES));
    if (wire_get_u32(&r) != BOLT_MAGIC || wire_get_u32(&r) != BOLT_VERSION)
        return STATUS_UNSUPPORTED;
    struct meta meta = {.page_bytes = wire_get_u32(&r)};
    (void)wire_get_u32(&r); /* flags: there are none yet */
    meta.root = wire_get_u64(&r);
    (void)wire_get(&r, 16); /* sequence and freelist are for who writes */
    meta.page_count = wire_get_u64(&r);
    meta.transaction = wire_get_u64(&r);
    bool is_sound = wire_get_u64(&r) == bolt__checksum(summed) &&
                    meta.page_bytes >= PAGE_BYTES_MIN && meta.page_bytes <= PAGE_BYTES_MAX;
    *ret_meta = meta;
    return is_sound ? STATUS_OK : STATUS_CORRUPT;
}

/* The newer of the two that is sound. The second page begins where the first one ends; if that is
 * damaged, its size is not known. */
static enum status find_meta(struct bytes file, struct meta *ret_meta) {
    struct meta first = {0}, second = {0};
    enum status status = read_meta(file, 0, &first);
    size_t low = status == STATUS_OK ? first.page_bytes : PAGE_BYTES_MIN;
    size_t high = status == STATUS_OK ? first.page_bytes : PAGE_BYTES_MAX;
    for (size_t offset = low; offset <= high; offset *= 2) {
        enum status other = read_meta(file, offset, &second);
        if (other == STATUS_OK && second.page_bytes == offset &&
            (status != STATUS_OK || second.transaction > first.transaction)) {
            *ret_meta = second;
            return STATUS_OK;
        }
        if (status == STATUS_UNSUPPORTED && other == STATUS_CORRUPT)
            status = STATUS_CORRUPT;
    }
    *ret_meta = first;
    return status;
}

enum status bolt_open(struct bytes bytes, struct bolt_file *ret_file, const char **ret_problem) {
    struct meta meta = {0};
    enum status status = find_meta(bytes, &meta);
    if (status != STATUS_OK) {
        *ret_problem = status == STATUS_CORRUPT ? "is corrupt: both meta pages are invalid"
                                                : "is not an etcd (bbolt) file";
        return status;
    }
    if (meta.page_count > bytes.len / meta.page_bytes) {
        *ret_problem = "is truncated: it has fewer pages than its header states";
        return STATUS_CORRUPT;
    }
    *ret_file = (struct bolt_file){.bytes = bytes,
                                   .page_bytes = meta.page_bytes,
                                   .page_count = meta.page_count,
                                   .root = meta.root,
                                   .transaction = meta.transaction};
    return STATUS_OK;
}

/* ---- Walking --------------------------------------------------------------------------------- */

/* A page with those that it overflows into, or one inside of a bucket. */
struct page {
    struct bytes bytes;
    unsigned flags;
    size_t count;
};

struct element {
    bool is_bucket;
    struct bytes key;
    struct bytes value;
    uint64_t child; /* of a branch */
};

typedef enum status take_element(void *context, const struct element *element);

struct walk {
    const struct bolt_file *file;
    uint64_t pages_left; /* a tree has each page once */
    take_element *take;
    void *context;
    bolt_pin *pin;        /* called for each page before its elements are read; may be NULL */
    bool takes_only_last; /* follow only the last element of each page */
};

/* False: it has no place for the elements that it counts. */
static bool read_header(struct bytes bytes, struct page *ret_page, uint32_t *ret_overflow) {
    struct wire_reader r = wire_reader_of(bytes);
    (void)wire_get_u64(&r); /* its own number */
    uint32_t flags_and_count = wire_get_u32(&r);
    *ret_overflow = wire_get_u32(&r);
    *ret_page = (struct page){bytes, flags_and_count & 0xffff, flags_and_count >> 16};
    return !r.has_failed && r.len / BOLT_ELEMENT_BYTES >= ret_page->count;
}

static bool read_page(const struct bolt_file *file, uint64_t number, struct page *ret_page) {
    if (number < 2 || number >= file->page_count)
        return false;
    const uint8_t *start = file->bytes.data + number * file->page_bytes;
    uint32_t overflow = 0;
    (void)read_header(bytes_of(start, file->page_bytes), ret_page, &overflow);
    if (overflow >= file->page_count - number)
        return false;
    return read_header(bytes_of(start, (overflow + (size_t)1) * file->page_bytes), ret_page,
                       &overflow);
}

/* Bytes of a page, from a position that counts from an element. */
static bool read_part(const struct page *page, size_t element, uint64_t position, size_t len,
                      struct bytes *ret_part) {
    uint64_t start = element + position; /* of a size and 32 or 33 bits: no overflow */
    if (start > page->bytes.len || page->bytes.len - start < len)
        return false;
    *ret_part = bytes_of(page->bytes.data + start, len);
    return true;
}

static bool read_element(const struct page *page, size_t index, struct element *ret_element) {
    size_t start = BOLT_PAGE_HEADER_BYTES + index * BOLT_ELEMENT_BYTES;
    struct wire_reader r = wire_reader_of(bytes_of(page->bytes.data + start, BOLT_ELEMENT_BYTES));
    if ((page->flags & BOLT_PAGE_BRANCH) != 0) {
        (void)wire_get_u64(&r); /* the first key below it */
        ret_element->child = wire_get_u64(&r);
        return true;
    }
    ret_element->is_bucket = (wire_get_u32(&r) & BOLT_LEAF_BUCKET) != 0;
    uint64_t position = wire_get_u32(&r);
    uint32_t key_len = wire_get_u32(&r);
    uint32_t value_len = wire_get_u32(&r);
    return read_part(page, start, position, key_len, &ret_element->key) &&
           read_part(page, start, position + key_len, value_len, &ret_element->value);
}

static enum status walk_child(struct walk *walk, uint64_t number, unsigned height);

static enum status walk_page(struct walk *walk, const struct page *page, unsigned height) {
    bool is_branch = page->flags == BOLT_PAGE_BRANCH;
    if (!is_branch && page->flags != BOLT_PAGE_LEAF)
        return STATUS_CORRUPT;
    size_t first = walk->takes_only_last && page->count > 0 ? page->count - 1 : 0;
    for (size_t i = first; i < page->count; i++) {
        struct element element = {0};
        if (!read_element(page, i, &element))
            return STATUS_CORRUPT;
        enum status status = is_branch ? walk_child(walk, element.child, height + 1)
                                       : walk->take(walk->context, &element);
        if (status != STATUS_OK)
            return status;
    }
    return STATUS_OK;
}

static enum status walk_child(struct walk *walk, uint64_t number, unsigned height) {
    struct page page;
    if (height > HEIGHT_MAX || walk->pages_left == 0 || !read_page(walk->file, number, &page))
        return STATUS_CORRUPT;
    walk->pages_left--;
    if (walk->pin)
        walk->pin(page.bytes);
    return walk_page(walk, &page, height);
}

static enum status each(const struct bolt_file *file, const struct bolt_bucket *bucket,
                        take_element *take, void *context) {
    struct walk walk = {.file = file,
                        .pages_left = file->page_count,
                        .take = take,
                        .context = context};
    if (bucket->root != 0)
        return walk_child(&walk, bucket->root, 0);
    struct page page;
    uint32_t overflow = 0;
    bool is_sound = read_header(bucket->inside, &page, &overflow) && page.flags == BOLT_PAGE_LEAF;
    return is_sound ? walk_page(&walk, &page, 0) : STATUS_CORRUPT;
}

/* ---- Buckets --------------------------------------------------------------------------------- */

struct search {
    struct bytes name;
    struct bolt_bucket *found;
};

/* STATUS_ABORTED: this is it. */
static enum status compare_name(void *context, const struct element *element) {
    struct search *search = context;
    if (!element->is_bucket || !bytes_equal(element->key, search->name))
        return STATUS_OK;
    struct wire_reader r = wire_reader_of(element->value);
    search->found->root = wire_get_u64(&r);
    (void)wire_get_u64(&r);
    search->found->inside = bytes_of(r.data, r.len);
    return r.has_failed ? STATUS_CORRUPT : STATUS_ABORTED;
}

enum status bolt_bucket_find(const struct bolt_file *file, const char *name,
                             struct bolt_bucket *ret_bucket) {
    struct bolt_bucket found = {0};
    struct search search = {bytes_of_text(name), &found};
    enum status status =
        each(file, &(struct bolt_bucket){.root = file->root}, compare_name, &search);
    if (status == STATUS_ABORTED)
        *ret_bucket = found;
    return status == STATUS_ABORTED ? STATUS_OK : status == STATUS_OK ? STATUS_NOT_FOUND : status;
}

struct visitor {
    bolt_visit *visit;
    void *context;
};

static enum status show(void *context, const struct element *element) {
    const struct visitor *visitor = context;
    return element->is_bucket ? STATUS_OK
                              : visitor->visit(visitor->context, element->key, element->value);
}

enum status bolt_bucket_each(const struct bolt_file *file, const struct bolt_bucket *bucket,
                             bolt_visit *visit, void *context) {
    struct visitor visitor = {visit, context};
    return each(file, bucket, show, &visitor);
}

/* ---- A file in use --------------------------------------------------------------------------- */

struct pinning {
    struct walk walk;
    struct bytes appended;
};

static enum status skip(void *context, const struct element *element) {
    (void)context;
    (void)element;
    return STATUS_OK;
}

static enum status pin_bucket(void *context, const struct element *element) {
    const struct pinning *pinning = context;
    struct wire_reader r = wire_reader_of(element->value);
    uint64_t root = element->is_bucket ? wire_get_u64(&r) : 0;
    struct walk walk = pinning->walk;
    walk.take = skip;
    walk.takes_only_last = bytes_equal(element->key, pinning->appended);
    return root != 0 ? walk_child(&walk, root, 0) : STATUS_OK;
}

/* A transaction never overwrites the pages of the one before it. */
bool bolt_pin_transaction(struct bytes view, struct bytes shared, const char *appended,
                          bolt_pin *pin) {
    struct bolt_file file;
    struct meta now = {0};
    const char *problem;
    pin(bytes_of(view.data, least(view.len, 2 * PAGE_BYTES_MAX))); /* the meta pages */
    if (bolt_open(view, &file, &problem) != STATUS_OK)
        return false;
    struct pinning pinning = {{&file, file.page_count, pin_bucket, &pinning, pin, false},
                              bytes_of_text(appended)};
    return walk_child(&pinning.walk, file.root, 0) == STATUS_OK &&
           find_meta(shared, &now) == STATUS_OK && now.transaction == file.transaction;
}
