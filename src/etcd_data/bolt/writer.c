#include "etcd_data/bolt/writer.h"

#include "base/wire.h"
#include "etcd_data/bolt/format.h"

#include <stdlib.h>

#define PAGE_BYTES ((size_t)4096)

#define ELEMENTS_MAX ((PAGE_BYTES - BOLT_PAGE_HEADER_BYTES) / BOLT_ELEMENT_BYTES)

/* A branch has two children at least, as bbolt wants it. So no file needs more. */
#define LEVELS_MAX 40

#define BUCKETS_MAX ((size_t)16)

/* Two meta pages, and an empty list of free ones. */
enum { FREELIST = 2, PAGES_OF_HEAD = 3 };

struct element {
    uint32_t key_len;
    uint32_t value_len; /* of a leaf */
    uint32_t flags;     /* of a leaf */
    uint64_t child;     /* of a branch */
};

/* A page that is not full yet. */
struct draft {
    size_t count;
    struct element elements[ELEMENTS_MAX];
    uint8_t *data; /* the keys and values, one after the other */
    size_t len;
    size_t capacity;
};

struct bucket {
    const char *name;
    uint64_t root;
};

struct bolt_writer {
    bolt_sink *sink; /* NULL: a plan is made */
    void *context;
    struct bolt_plan plan;
    uint64_t next_page;
    struct draft *levels[LEVELS_MAX]; /* the leaf first; NULL: not needed so far */
    struct bucket buckets[BUCKETS_MAX];
    size_t bucket_count;
};

/* ---- Pages ----------------------------------------------------------------------------------- */

static enum status emit(struct bolt_writer *w, const void *data, size_t len) {
    return w->sink && len > 0 ? w->sink(w->context, bytes_of(data, len)) : STATUS_OK;
}

static enum status emit_zeros(struct bolt_writer *w, size_t len) {
    static const uint8_t zeros[PAGE_BYTES];
    CHECK(len <= sizeof zeros);
    return emit(w, zeros, len);
}

static void put_header(struct wire_writer *out, uint64_t page, unsigned flags, size_t count,
                       size_t overflow) {
    wire_put_u64(out, page);
    wire_put_u32(out, flags | (uint32_t)count << 16);
    wire_put_u32(out, (uint32_t)overflow);
}

static void put_element(struct wire_writer *out, bool is_leaf, const struct element *element,
                        size_t position) {
    if (is_leaf)
        wire_put_u32(out, element->flags);
    wire_put_u32(out, (uint32_t)position);
    wire_put_u32(out, element->key_len);
    if (is_leaf)
        wire_put_u32(out, element->value_len);
    else
        wire_put_u64(out, element->child);
}

static size_t bytes_of_draft(const struct draft *draft) {
    return BOLT_PAGE_HEADER_BYTES + draft->count * BOLT_ELEMENT_BYTES + draft->len;
}

/* Positions count from the element to its key. */
static enum status write_page(struct bolt_writer *w, const struct draft *draft, bool is_leaf,
                              uint64_t *ret_page) {
    uint8_t memory[PAGE_BYTES];
    struct wire_writer out = wire_writer_of(memory, sizeof memory);
    size_t size = bytes_of_draft(draft);
    size_t overflow = (size - 1) / PAGE_BYTES;
    size_t position = draft->count * BOLT_ELEMENT_BYTES;
    put_header(&out, w->next_page, is_leaf ? BOLT_PAGE_LEAF : BOLT_PAGE_BRANCH, draft->count,
               overflow);
    for (size_t i = 0; i < draft->count; i++) {
        put_element(&out, is_leaf, &draft->elements[i], position);
        position += draft->elements[i].key_len + draft->elements[i].value_len - BOLT_ELEMENT_BYTES;
    }
    CHECK(!out.has_failed);
    *ret_page = w->next_page;
    w->next_page += overflow + 1;
    enum status status = emit(w, memory, out.len);
    if (status == STATUS_OK)
        status = emit(w, draft->data, draft->len);
    return status == STATUS_OK ? emit_zeros(w, (overflow + 1) * PAGE_BYTES - size) : status;
}

/* ---- Trees ----------------------------------------------------------------------------------- */

static bool reserve(struct draft *draft, size_t len) {
    if (draft->capacity - draft->len >= len)
        return true;
    size_t capacity = draft->len + len > PAGE_BYTES ? draft->len + len : PAGE_BYTES;
    uint8_t *data = realloc(draft->data, capacity);
    if (!data)
        return false;
    draft->data = data;
    draft->capacity = capacity;
    return true;
}

static struct draft *draft_of(struct bolt_writer *w, size_t level) {
    CHECK(level < LEVELS_MAX);
    if (!w->levels[level])
        w->levels[level] = calloc(1, sizeof *w->levels[level]);
    return w->levels[level];
}

static void append(struct draft *draft, struct bytes bytes) {
    if (bytes.len > 0)
        memcpy(draft->data + draft->len, bytes.data, bytes.len);
    draft->len += bytes.len;
}

static bool fits(const struct draft *draft, size_t len) {
    return draft->count < ELEMENTS_MAX &&
           bytes_of_draft(draft) + BOLT_ELEMENT_BYTES + len <= PAGE_BYTES;
}

static enum status hand_up(struct bolt_writer *w, size_t level, bool keeps_last);

/* An element that is larger than a page has one of its own. */
static enum status add(struct bolt_writer *w, size_t level, struct element element,
                       struct bytes key, struct bytes value) {
    struct draft *draft = draft_of(w, level);
    enum status status = draft ? STATUS_OK : STATUS_NO_MEMORY;
    if (status == STATUS_OK && draft->count > 0 && !fits(draft, key.len + value.len))
        status = hand_up(w, level, level > 0);
    if (status == STATUS_OK && !reserve(draft, key.len + value.len))
        status = STATUS_NO_MEMORY;
    if (status != STATUS_OK)
        return status;
    element.key_len = (uint32_t)key.len;
    element.value_len = (uint32_t)value.len;
    draft->elements[draft->count++] = element;
    append(draft, key);
    append(draft, value);
    return STATUS_OK;
}

static void clear(struct draft *draft) {
    draft->count = 0;
    draft->len = 0;
}

/* Write the page of a level. The level above gets it, by its first key. A full branch keeps its
 * last child for the next page, which would otherwise end with a single one. */
static enum status hand_up(struct bolt_writer *w, size_t level, bool keeps_last) {
    struct draft *draft = w->levels[level];
    struct element element = {0}, last = draft->elements[draft->count - 1];
    if (keeps_last) {
        CHECK(draft->count > 2);
        draft->count--;
        draft->len -= last.key_len;
    }
    enum status status = write_page(w, draft, level == 0, &element.child);
    if (status == STATUS_OK)
        status = add(w, level + 1, element, bytes_of(draft->data, draft->elements[0].key_len),
                     (struct bytes){0});
    struct bytes kept = bytes_of(draft->data + draft->len, last.key_len);
    clear(draft);
    if (keeps_last) {
        memmove(draft->data, kept.data, kept.len);
        draft->elements[draft->count++] = last;
        draft->len = kept.len;
    }
    return status;
}

/* Write what is left of a tree. The level that has nothing above it is the root. */
static enum status end_tree(struct bolt_writer *w, uint64_t *ret_root) {
    size_t level = 0;
    enum status status = draft_of(w, 0) ? STATUS_OK : STATUS_NO_MEMORY;
    while (status == STATUS_OK && w->levels[level + 1] && w->levels[level + 1]->count > 0)
        status = hand_up(w, level++, false);
    if (status == STATUS_OK)
        status = write_page(w, w->levels[level], level == 0, ret_root);
    if (status == STATUS_OK)
        clear(w->levels[level]);
    return status;
}

/* ---- The file -------------------------------------------------------------------------------- */

static enum status write_meta(struct bolt_writer *w, uint64_t page) {
    uint8_t memory[BOLT_PAGE_HEADER_BYTES + BOLT_META_BYTES];
    struct wire_writer out = wire_writer_of(memory, sizeof memory);
    put_header(&out, page, BOLT_PAGE_META, 0, 0);
    wire_put_u32(&out, BOLT_MAGIC);
    wire_put_u32(&out, BOLT_VERSION);
    wire_put_u32(&out, PAGE_BYTES);
    wire_put_u32(&out, 0);
    wire_put_u64(&out, w->plan.root);
    wire_put_u64(&out, 0);
    wire_put_u64(&out, FREELIST);
    wire_put_u64(&out, w->plan.page_count);
    wire_put_u64(&out, page); /* the transaction: the second page is the newer one */
    wire_put_u64(&out,
                 bolt__checksum(bytes_of(memory + BOLT_PAGE_HEADER_BYTES, BOLT_META_SUMMED_BYTES)));
    CHECK(!out.has_failed && out.len == sizeof memory);
    enum status status = emit(w, memory, sizeof memory);
    return status == STATUS_OK ? emit_zeros(w, PAGE_BYTES - sizeof memory) : status;
}

static enum status write_head(struct bolt_writer *w) {
    uint8_t memory[BOLT_PAGE_HEADER_BYTES];
    struct wire_writer out = wire_writer_of(memory, sizeof memory);
    put_header(&out, FREELIST, BOLT_PAGE_FREELIST, 0, 0);
    enum status status = write_meta(w, 0);
    if (status == STATUS_OK)
        status = write_meta(w, 1);
    if (status == STATUS_OK)
        status = emit(w, memory, sizeof memory);
    return status == STATUS_OK ? emit_zeros(w, PAGE_BYTES - sizeof memory) : status;
}

enum status bolt_writer_new(const struct bolt_plan *plan, bolt_sink *sink, void *context,
                            struct bolt_writer **ret_writer) {
    struct bolt_writer *w = calloc(1, sizeof *w);
    if (!w)
        return STATUS_NO_MEMORY;
    w->next_page = PAGES_OF_HEAD;
    if (plan) {
        w->plan = *plan;
        w->sink = sink;
        w->context = context;
    }
    enum status status = write_head(w);
    if (status == STATUS_OK)
        *ret_writer = w;
    else
        bolt_writer_free(w);
    return status;
}

void bolt_writer_free(struct bolt_writer *w) {
    for (size_t i = 0; w && i < LEVELS_MAX; i++) {
        if (w->levels[i])
            free(w->levels[i]->data);
        free(w->levels[i]);
    }
    free(w);
}

static enum status end_bucket(struct bolt_writer *w) {
    return w->bucket_count > 0 ? end_tree(w, &w->buckets[w->bucket_count - 1].root) : STATUS_OK;
}

enum status bolt_writer_bucket(struct bolt_writer *w, const char *name) {
    enum status status = end_bucket(w);
    CHECK(w->bucket_count < BUCKETS_MAX);
    w->buckets[w->bucket_count++] = (struct bucket){.name = name};
    return status;
}

enum status bolt_writer_put(struct bolt_writer *w, struct bytes key, struct bytes value) {
    return add(w, 0, (struct element){0}, key, value);
}

static int compare_names(const void *a, const void *b) {
    return strcmp(((const struct bucket *)a)->name, ((const struct bucket *)b)->name);
}

/* The outermost bucket has the others, by name. */
static enum status write_buckets(struct bolt_writer *w, uint64_t *ret_root) {
    enum status status = end_bucket(w);
    qsort(w->buckets, w->bucket_count, sizeof w->buckets[0], compare_names);
    for (size_t i = 0; i < w->bucket_count && status == STATUS_OK; i++) {
        uint8_t value[16];
        struct wire_writer out = wire_writer_of(value, sizeof value);
        wire_put_u64(&out, w->buckets[i].root);
        wire_put_u64(&out, 0);
        status = add(w, 0, (struct element){.flags = BOLT_LEAF_BUCKET},
                     bytes_of_text(w->buckets[i].name), bytes_of(value, sizeof value));
    }
    return status == STATUS_OK ? end_tree(w, ret_root) : status;
}

enum status bolt_writer_finish(struct bolt_writer *w, struct bolt_plan *ret_plan) {
    struct bolt_plan plan = {0};
    enum status status = write_buckets(w, &plan.root);
    if (status != STATUS_OK)
        return status;
    plan.page_count = w->next_page;
    if (w->sink && (plan.root != w->plan.root || plan.page_count != w->plan.page_count))
        return STATUS_CORRUPT;
    *ret_plan = plan;
    return STATUS_OK;
}
