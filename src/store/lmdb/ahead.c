#include "store/lmdb/ahead.h"

#include <lmdb.h>

/* Leaf pages that the disk reads at once. */
#define LEAVES_AHEAD 64

/* Pages read at once while large values follow each other in the file, with at most this gap. */
#define WINDOW_PAGES 256
#define GAP_PAGES 16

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

static void expect_next_leaf(struct store_ahead *ahead) {
    struct store_node node;
    while (ahead->depth > 0) {
        const struct store_page *page = &ahead->way[ahead->depth - 1].page;
        size_t *next = &ahead->way[ahead->depth - 1].next;
        if (*next == page->node_count) {
            ahead->depth--;
        } else if (store__page_node(&ahead->pages, page, (*next)++, &node) != STATUS_OK) {
            ahead->depth = 0;
        } else if (ahead->depth + 1 == ahead->pages.main.depth) {
            store__env_expect(ahead->env, node.child, 1);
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

void store__ahead_begin(struct store_ahead *ahead, struct store_reader *reader, struct bytes key) {
    *ahead = (struct store_ahead){.env = reader->env};
    const uint8_t *map = store__env_map(reader);
    struct bytes file = bytes_of(map, store__env_file_len(reader->env));
    if (!map || store__pages_open_at(file, mdb_txn_id(reader->txn), &ahead->pages) != STATUS_OK)
        return;
    seek(ahead, key);
    for (int i = 0; i < LEAVES_AHEAD; i++)
        expect_next_leaf(ahead);
}

/* Versions are written in key order, so their values mostly lie side by side. */
static void expect_values(struct store_ahead *ahead, struct bytes key, struct bytes record) {
    size_t leaf_bytes = 0;
    uint64_t first;
    uint64_t pages = store__env_run_pages(ahead->env, key.len, record.len, &leaf_bytes);
    if (pages == 0)
        return;
    memcpy(&first, record.data - STORE_PAGE_HEAD_BYTES, sizeof first);
    bool is_sequential = first >= ahead->run_end && first - ahead->run_end <= GAP_PAGES;
    ahead->run_end = first + pages;
    if (!is_sequential) {
        store__env_expect_record(ahead->env, key, record);
    } else if (ahead->run_end >= ahead->window_end ||
               ahead->run_end + WINDOW_PAGES < ahead->window_end) {
        store__env_expect(ahead->env, first, pages + WINDOW_PAGES);
        ahead->window_end = ahead->run_end + WINDOW_PAGES;
    }
}

void store__ahead_follow(struct store_ahead *ahead, struct bytes key, struct bytes record) {
    const uint8_t *leaf = key.data - (uintptr_t)key.data % ahead->env->page_bytes;
    if (leaf != ahead->leaf)
        expect_next_leaf(ahead);
    ahead->leaf = leaf;
    expect_values(ahead, key, record);
}
