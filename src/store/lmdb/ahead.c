#include "store/lmdb/ahead.h"

#include <fcntl.h>
#include <lmdb.h>

/* Leaf pages are requested in batches, one batch before the scan needs them. */
#define BATCH_LEAVES 32

/* Bounds the pages of large values that are requested at once. */
#define BATCH_VALUE_PAGES 1024

/* Nearby pages are joined into one request. The kernel may truncate one above 128 KiB. */
#define GAP_PAGES 2
#define REQUEST_PAGES 32

struct request {
    uint64_t first;
    uint64_t end;
};

static void submit(const struct store_ahead *ahead, const struct request *request) {
    size_t page_bytes = ahead->pages.page_bytes;
    for (uint64_t page = request->first; page < request->end; page += REQUEST_PAGES)
        (void)posix_fadvise(ahead->fd, (off_t)(page * page_bytes),
                            (off_t)(least(request->end - page, REQUEST_PAGES) * page_bytes),
                            POSIX_FADV_WILLNEED); /* advice */
}

static void add(const struct store_ahead *ahead, struct request *request, uint64_t first,
                uint64_t count) {
    if (first < request->end || first - request->end > GAP_PAGES) {
        submit(ahead, request);
        request->first = first;
    }
    request->end = first + count;
}

static void descend(struct store_ahead *ahead, uint64_t number) {
    struct store_page page;
    if (ahead->depth == STORE_PAGES_DEPTH_MAX ||
        store__page_open(&ahead->pages, number, &page) != STATUS_OK || page.is_leaf) {
        ahead->depth = 0; /* the scan itself finds out what is wrong */
        return;
    }
    ahead->way[ahead->depth].page = page;
    ahead->way[ahead->depth].next = 0;
    ahead->depth++;
}

static void add_next_leaf(struct store_ahead *ahead, struct request *request) {
    struct store_node node;
    while (ahead->depth > 0) {
        const struct store_page *page = &ahead->way[ahead->depth - 1].page;
        size_t *next = &ahead->way[ahead->depth - 1].next;
        if (*next == page->node_count) {
            ahead->depth--;
        } else if (store__page_node(&ahead->pages, page, (*next)++, &node) != STATUS_OK) {
            ahead->depth = 0;
        } else if (ahead->depth + 1 == ahead->pages.main.depth) {
            add(ahead, request, node.child, 1);
            return;
        } else {
            descend(ahead, node.child);
        }
    }
}

/* Descends to the leaf where `key` belongs. The scan reads that one itself. */
static void seek(struct store_ahead *ahead, struct bytes key) {
    struct store_node node = {.child = ahead->pages.main.root};
    while (ahead->depth + 1 < ahead->pages.main.depth) {
        descend(ahead, node.child);
        if (ahead->depth == 0)
            return;
        const struct store_page *page = &ahead->way[ahead->depth - 1].page;
        size_t *next = &ahead->way[ahead->depth - 1].next;
        if (store__page_count_before(&ahead->pages, page, key, true, next) != STATUS_OK ||
            store__page_node(&ahead->pages, page, *next - 1, &node) != STATUS_OK) {
            ahead->depth = 0;
            return;
        }
    }
}

struct store_ahead store__ahead_of(const struct store_env *env) {
    return (struct store_ahead){.fd = env->reserve.fd, .pages.page_bytes = env->page_bytes};
}

void store__ahead_begin_in(struct store_ahead *ahead, int fd, const struct store_pages *pages,
                           struct bytes key) {
    *ahead = (struct store_ahead){.fd = fd, .pages = *pages};
    seek(ahead, key);
}

void store__ahead_begin(struct store_ahead *ahead, struct store_reader *reader, struct bytes key) {
    *ahead = store__ahead_of(reader->env);
    const uint8_t *map = store__env_map(reader);
    struct bytes file = bytes_of(map, store__env_file_len(reader->env));
    if (map && store__pages_open_at(file, mdb_txn_id(reader->txn), &ahead->pages) == STATUS_OK)
        seek(ahead, key);
}

void store__ahead_next_leaf(struct store_ahead *ahead) {
    struct request request = {0};
    if (ahead->leaves_left <= BATCH_LEAVES)
        for (; ahead->leaves_left < 2 * BATCH_LEAVES; ahead->leaves_left++)
            add_next_leaf(ahead, &request);
    submit(ahead, &request);
    ahead->leaves_left--;
}

/* Requests the large values of the current leaf, from `key` on. */
static void expect_values(struct store_ahead *ahead, struct bytes key) {
    struct request request = {0};
    struct store_page leaf;
    size_t index;
    if (store__page_parse(&ahead->pages, ahead->leaf, &leaf) != STATUS_OK ||
        store__page_count_before(&ahead->pages, &leaf, key, false, &index) != STATUS_OK)
        return;
    for (uint64_t first, total = 0; index < leaf.node_count && total < BATCH_VALUE_PAGES; index++) {
        uint64_t count = store__page_run(&ahead->pages, &leaf, index, &first);
        if (count == 0)
            continue;
        add(ahead, &request, first, count);
        total += count;
        ahead->values_left++;
    }
    submit(ahead, &request);
}

void store__ahead_follow(struct store_ahead *ahead, struct bytes key, struct bytes record) {
    uintptr_t offset = (uintptr_t)key.data - (uintptr_t)ahead->pages.file.data;
    const uint8_t *leaf = key.data - offset % ahead->pages.page_bytes;
    if (leaf != ahead->leaf) {
        ahead->leaf = leaf;
        ahead->values_left = 0;
        store__ahead_next_leaf(ahead);
    }
    if (record.data == key.data + key.len) /* a small value follows its key */
        return;
    if (ahead->values_left == 0)
        expect_values(ahead, key);
    ahead->values_left -= ahead->values_left > 0;
}
