#include "store/lmdb/pages.h"

#include "base/wire.h"
#include "store/log/zero_sectors.h"

#define MAGIC 0xBEEFC0DEU
#define VERSION 1U

#define PAGE_BRANCH 0x01U
#define PAGE_LEAF 0x02U
#define PAGE_OVERFLOW 0x04U
#define PAGE_META 0x08U

#define NODE_BIG 0x01U /* its value is in a run of overflow pages */

#define TREE_INTEGER_KEYS 0x08U /* the free pages' tree has them, and the main one has no flag */

#define PAGE_BYTES_MIN ((size_t)512)
#define PAGE_BYTES_MAX ((size_t)32768)
#define META_BYTES ((size_t)152) /* with the page's head */

static uint16_t u16_at(const uint8_t *data) {
    return (uint16_t)(data[0] | data[1] << 8);
}

static uint32_t u32_at(const uint8_t *data) {
    return (uint32_t)u16_at(data) | (uint32_t)u16_at(data + 2) << 16;
}

static uint64_t u64_at(const uint8_t *data) {
    return (uint64_t)u32_at(data) | (uint64_t)u32_at(data + 4) << 32;
}

/* ---- Meta pages ---------------------------------------------------------------------------- */

struct meta {
    uint32_t version;
    size_t page_bytes;
    uint64_t last_page;
    uint64_t transaction;
    struct store_tree free;
    struct store_tree main;
};

static struct store_tree read_tree(struct wire_reader *r) {
    struct store_tree tree = {0};
    uint32_t flags = wire_get_u32(r);
    tree.flags = (uint16_t)flags;
    tree.depth = (uint16_t)(flags >> 16);
    tree.branch_pages = wire_get_u64(r);
    tree.leaf_pages = wire_get_u64(r);
    tree.overflow_pages = wire_get_u64(r);
    tree.records = wire_get_u64(r);
    tree.root = wire_get_u64(r);
    return tree;
}

static enum status read_meta(const uint8_t *page, uint64_t number, struct meta *ret_meta) {
    struct wire_reader r =
        wire_reader_of(bytes_of(page + STORE_PAGE_HEAD_BYTES, META_BYTES - STORE_PAGE_HEAD_BYTES));
    if (u64_at(page) != number || u16_at(page + 10) != PAGE_META || wire_get_u32(&r) != MAGIC)
        return STATUS_CORRUPT;
    ret_meta->version = wire_get_u32(&r);
    (void)wire_get_u64(&r); /* the map's address and size: */
    (void)wire_get_u64(&r); /* not used */
    ret_meta->page_bytes = wire_get_u32(&r);
    ret_meta->free = read_tree(&r);
    (void)wire_get_u32(&r); /* as the page's size, unused */
    ret_meta->main = read_tree(&r);
    ret_meta->last_page = wire_get_u64(&r);
    ret_meta->transaction = wire_get_u64(&r);
    return wire_reader_is_done(&r) ? STATUS_OK : STATUS_CORRUPT;
}

static bool is_page_size(size_t bytes) {
    return bytes >= PAGE_BYTES_MIN && bytes <= PAGE_BYTES_MAX && (bytes & (bytes - 1)) == 0;
}

static bool is_tree(const struct store_tree *tree, uint64_t pages, unsigned flags) {
    if (tree->flags != flags || tree->depth > STORE_PAGES_DEPTH_MAX)
        return false;
    if (tree->root == STORE_PAGE_NONE)
        return tree->depth == 0 && tree->records == 0;
    return tree->root > 1 && tree->root < pages && tree->depth > 0;
}

/* The two meta pages alternate, so their transaction numbers are neighbours, each at its place. In
 * a new file both are 0. */
static bool are_neighbours(const struct meta metas[2]) {
    uint64_t even = metas[0].transaction;
    uint64_t odd = metas[1].transaction;
    if (even == 0 && odd == 0)
        return true;
    return even % 2 == 0 && odd % 2 == 1 && (even + 1 == odd || odd + 1 == even);
}

static bool has_magic(struct bytes file, size_t offset) {
    uint32_t word = offset + 8 <= file.len ? u32_at(file.data + offset) : 0;
    return word == MAGIC || word == __builtin_bswap32(MAGIC);
}

/* Other versions, word sizes and byte orders of LMDB have other page heads. Corruption would not
 * move the magic number, or change the version, alike in both meta pages. */
static bool has_other_format(struct bytes file) {
    for (size_t at = 8; at <= 2 * STORE_PAGE_HEAD_BYTES; at += 4) {
        if (!has_magic(file, at))
            continue;
        uint64_t format = u64_at(file.data + at);
        if (at == STORE_PAGE_HEAD_BYTES && format == ((uint64_t)VERSION << 32 | MAGIC))
            return false;
        for (size_t page = PAGE_BYTES_MIN; page <= 2 * PAGE_BYTES_MAX; page *= 2)
            if (has_magic(file, page + at) && u64_at(file.data + page + at) == format)
                return true;
    }
    return false;
}

static enum status read_metas(struct bytes file, struct meta metas[2]) {
    if (file.len < META_BYTES)
        return STATUS_CORRUPT;
    if (has_other_format(file))
        return STATUS_UNSUPPORTED;
    enum status status = read_meta(file.data, 0, &metas[0]);
    if (status != STATUS_OK)
        return status;
    size_t page_bytes = metas[0].page_bytes;
    if (!is_page_size(page_bytes) || file.len < 2 * page_bytes)
        return STATUS_CORRUPT;
    status = read_meta(file.data + page_bytes, 1, &metas[1]);
    if (status != STATUS_OK || metas[0].version != metas[1].version)
        return STATUS_CORRUPT; /* if only one of them differs, it is damage, not another format */
    return metas[1].page_bytes == page_bytes && are_neighbours(metas) ? STATUS_OK : STATUS_CORRUPT;
}

static enum status take_meta(struct bytes file, const struct meta *meta,
                             struct store_pages *ret_pages) {
    if (meta->last_page < 1 || meta->last_page >= file.len / meta->page_bytes)
        return STATUS_CORRUPT;
    *ret_pages = (struct store_pages){
        .file = file,
        .page_bytes = meta->page_bytes,
        .count = meta->last_page + 1,
        .transaction = meta->transaction,
        .free = meta->free,
        .main = meta->main,
    };
    bool is_sound = is_tree(&meta->free, ret_pages->count, TREE_INTEGER_KEYS) &&
                    is_tree(&meta->main, ret_pages->count, 0);
    return is_sound ? STATUS_OK : STATUS_CORRUPT;
}

enum status store__pages_open(struct bytes file, struct store_pages *ret_pages) {
    struct meta metas[2];
    enum status status = read_metas(file, metas);
    size_t newest = status == STATUS_OK && metas[1].transaction > metas[0].transaction;
    return status == STATUS_OK ? take_meta(file, &metas[newest], ret_pages) : status;
}

bool store__pages_is_unwritten(struct bytes file, size_t page_bytes) {
    for (size_t number = 0; number < 2; number++) {
        size_t start = number * page_bytes, end = start + META_BYTES;
        struct meta meta;
        if (end <= file.len && read_meta(file.data + start, number, &meta) == STATUS_OK)
            return meta.transaction == 0 && store__is_zero(bytes_of(file.data, start)) &&
                   store__is_zero(bytes_of(file.data + end, file.len - end));
    }
    return store__is_zero(file);
}

enum status store__pages_open_at(struct bytes file, uint64_t transaction,
                                 struct store_pages *ret_pages) {
    struct meta metas[2];
    enum status status = read_metas(file, metas);
    const struct meta *meta = &metas[transaction % 2];
    if (status != STATUS_OK)
        return status;
    return meta->transaction == transaction ? take_meta(file, meta, ret_pages) : STATUS_CORRUPT;
}

/* ---- Pages --------------------------------------------------------------------------------- */

enum status store__page_open(const struct store_pages *pages, uint64_t number,
                             struct store_page *ret_page) {
    if (number < 2 || number >= pages->count)
        return STATUS_CORRUPT;
    const uint8_t *data = pages->file.data + number * pages->page_bytes;
    return u64_at(data) == number ? store__page_parse(pages, data, ret_page) : STATUS_CORRUPT;
}

enum status store__page_parse(const struct store_pages *pages, const uint8_t *data,
                              struct store_page *ret_page) {
    uint16_t flags = u16_at(data + 10);
    size_t lower = u16_at(data + 12);
    size_t upper = u16_at(data + 14);
    if (flags != PAGE_BRANCH && flags != PAGE_LEAF)
        return STATUS_CORRUPT;
    if (lower < STORE_PAGE_HEAD_BYTES || lower % 2 != 0 || lower > upper ||
        upper > pages->page_bytes)
        return STATUS_CORRUPT;
    *ret_page = (struct store_page){.data = data,
                                    .number = u64_at(data),
                                    .node_count = (lower - STORE_PAGE_HEAD_BYTES) / 2,
                                    .is_leaf = flags == PAGE_LEAF};
    return ret_page->node_count > 0 ? STATUS_OK : STATUS_CORRUPT;
}

/* A large value begins after the head of the first page of its run. */
static uint64_t run_pages(const struct store_pages *pages, size_t len) {
    return (STORE_PAGE_HEAD_BYTES - 1 + len) / pages->page_bytes + 1;
}

static enum status open_run(const struct store_pages *pages, size_t len, struct store_node *node) {
    uint64_t run = run_pages(pages, len);
    if (node->child < 2 || run > pages->count || node->child > pages->count - run)
        return STATUS_CORRUPT;
    const uint8_t *data = pages->file.data + node->child * pages->page_bytes;
    if (u64_at(data) != node->child || u16_at(data + 10) != PAGE_OVERFLOW ||
        u32_at(data + 12) != run)
        return STATUS_CORRUPT;
    node->run_pages = run;
    node->value = bytes_of(data + STORE_PAGE_HEAD_BYTES, len);
    return STATUS_OK;
}

static enum status open_value(const struct store_pages *pages, const uint8_t *place, size_t room,
                              struct store_node *node) {
    const uint8_t *value = place + STORE_NODE_HEAD_BYTES + node->key.len;
    size_t len = u32_at(place);
    unsigned flags = u16_at(place + 4);
    if (flags == NODE_BIG && room >= sizeof node->child) {
        node->child = u64_at(value);
        return open_run(pages, len, node);
    }
    if (flags != 0 || len > room)
        return STATUS_CORRUPT;
    node->value = bytes_of(value, len);
    return STATUS_OK;
}

enum status store__page_key(const struct store_pages *pages, const struct store_page *page,
                            size_t index, struct bytes *ret_key) {
    CHECK(index < page->node_count);
    size_t offset = u16_at(page->data + STORE_PAGE_HEAD_BYTES + 2 * index);
    size_t upper = u16_at(page->data + 14);
    if (offset < upper || offset % 2 != 0 || offset + STORE_NODE_HEAD_BYTES > pages->page_bytes)
        return STATUS_CORRUPT;
    const uint8_t *place = page->data + offset;
    size_t len = u16_at(place + 6);
    if (len > pages->page_bytes - offset - STORE_NODE_HEAD_BYTES)
        return STATUS_CORRUPT;
    *ret_key = bytes_of(place + STORE_NODE_HEAD_BYTES, len);
    return STATUS_OK;
}

enum status store__page_node(const struct store_pages *pages, const struct store_page *page,
                             size_t index, struct store_node *ret_node) {
    struct store_node node = {0};
    enum status status = store__page_key(pages, page, index, &node.key);
    if (status != STATUS_OK)
        return status;
    const uint8_t *place = node.key.data - STORE_NODE_HEAD_BYTES;
    size_t room = (size_t)(page->data + pages->page_bytes - node.key.data) - node.key.len;
    if (page->is_leaf)
        status = open_value(pages, place, room, &node);
    else
        node.child = (uint64_t)u32_at(place) | (uint64_t)u16_at(place + 4) << 32;
    if (status == STATUS_OK)
        *ret_node = node;
    return status;
}

uint64_t store__page_run(const struct store_pages *pages, const struct store_page *leaf,
                         size_t index, uint64_t *ret_first) {
    struct bytes key;
    if (store__page_key(pages, leaf, index, &key) != STATUS_OK)
        return 0;
    const uint8_t *place = key.data - STORE_NODE_HEAD_BYTES;
    size_t end = (size_t)(key.data - leaf->data) + key.len + sizeof *ret_first;
    if (u16_at(place + 4) != NODE_BIG || end > pages->page_bytes ||
        u64_at(key.data + key.len) > UINT32_MAX)
        return 0;
    *ret_first = u64_at(key.data + key.len);
    return run_pages(pages, u32_at(place));
}

enum status store__page_count_before(const struct store_pages *pages, const struct store_page *page,
                                     struct bytes key, bool is_included, size_t *ret_count) {
    size_t low = page->is_leaf ? 0 : 1;
    size_t high = page->node_count;
    struct bytes other;
    while (low < high) {
        size_t middle = (low + high) / 2;
        enum status status = store__page_key(pages, page, middle, &other);
        if (status != STATUS_OK)
            return status;
        int order = bytes_compare(other, key);
        if (order < 0 || (order == 0 && is_included))
            low = middle + 1;
        else
            high = middle;
    }
    *ret_count = low;
    return STATUS_OK;
}
