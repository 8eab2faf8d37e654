#include "store/lmdb/lookup.h"

#include "kv/record.h"

#include <time.h>

/* An extent is requested at most this often. That is cheap if it is in the page cache. Point reads
 * never end, so they get the longer interval, in case the cache does not keep the extent. */
#define FETCH_S 3
#define POINT_FETCH_S 120

#define CACHE_LINE_BYTES 64
#define PREFETCH_BYTES_MAX (4 * KIB)

uint32_t store__page_sum(struct bytes page) {
    uint32_t sum = kv__crc32c(0, page);
    return sum == STORE_SUM_NONE ? 1 : sum;
}

static uint32_t load(const uint32_t *shared) {
    return __atomic_load_n(shared, __ATOMIC_RELAXED);
}

/* The time to a few milliseconds, very cheaply. Never 0. */
static uint64_t tick_ms(void) {
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now); /* exists on every Linux */
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 + 1;
}

/* With a cold page cache, one request for an extent costs far less than a fault for each page. */
static void fetch_around(struct store_lookup *lookup, uint64_t page, bool is_sequential) {
    uint32_t interval_s = lookup->is_pinned || is_sequential ? FETCH_S : POINT_FETCH_S;
    uint64_t extent = page / STORE_EXTENT_PAGES;
    uint32_t second = (uint32_t)(tick_ms() / 1000) + POINT_FETCH_S;
    if (load(&lookup->fetched_seconds[extent]) + interval_s > second)
        return;
    __atomic_store_n(&lookup->fetched_seconds[extent], second, __ATOMIC_RELAXED);
    store__env_expect(lookup->env, extent * STORE_EXTENT_PAGES, STORE_EXTENT_PAGES);
}

/* The checksum reads its input in three short streams, for which the CPU does not fetch ahead. */
static void prefetch(struct bytes bytes) {
    for (size_t at = 0; at < least(bytes.len, PREFETCH_BYTES_MAX); at += CACHE_LINE_BYTES)
        __builtin_prefetch(bytes.data + at);
}

/* A pinned lookup sees pages that later commits have replaced. The guard verified them at the
 * commit and dropped their checksums. LMDB does not reuse them while the transaction is open. */
static bool is_valid(const struct store_lookup *lookup, const struct store_page *page) {
    uint32_t sum = load(&lookup->sums[page->number]);
    if (sum == STORE_SUM_NONE)
        return lookup->is_pinned;
    struct bytes bytes = bytes_of(page->data, lookup->shown.page_bytes);
    prefetch(bytes);
    return sum == store__page_sum(bytes);
}

/* A record that was found has its own checksum, so a page that was verified within the same second
 * is not verified again. Nothing proves that a key is absent, so `is_strict` then verifies every
 * page on the way. */
static enum status open_page(struct store_lookup *lookup, uint64_t number, bool is_strict,
                             struct store_page *ret_page) {
    uint32_t second = (uint32_t)(tick_ms() / 1000) + 1;
    enum status status = store__page_open(&lookup->shown, number, ret_page);
    if (status != STATUS_OK || (!is_strict && load(&lookup->seen_seconds[number]) == second))
        return status;
    if (lookup->fits_cache)
        fetch_around(lookup, number, false);
    if (!is_valid(lookup, ret_page))
        return STATUS_CORRUPT;
    __atomic_store_n(&lookup->seen_seconds[number], second, __ATOMIC_RELAXED);
    return STATUS_OK;
}

/* The position of a lookup. */
struct way {
    bool is_strict;
    uint64_t page;
    uint64_t next; /* root of the subtree that follows `page`; STORE_PAGE_NONE: there is none */
};

static enum status step_down(const struct store_lookup *lookup, const struct store_page *page,
                             struct bytes key, struct way *way) {
    size_t count;
    struct store_node node;
    enum status status = store__page_count_before(&lookup->shown, page, key, true, &count);
    if (status == STATUS_OK && count < page->node_count) {
        status = store__page_node(&lookup->shown, page, count, &node);
        way->next = node.child;
    }
    if (status == STATUS_OK)
        status = store__page_node(&lookup->shown, page, count - 1, &node);
    if (status == STATUS_OK)
        way->page = node.child;
    return status;
}

/* Descends from the page in `way` to the leaf where `key` belongs. */
static enum status find_leaf(struct store_lookup *lookup, struct bytes key, struct way *way,
                             struct store_page *ret_leaf) {
    struct store_page page = {0};
    enum status status = STATUS_OK;
    for (unsigned depth = 0; status == STATUS_OK && !page.is_leaf; depth++) {
        status = depth < STORE_PAGES_DEPTH_MAX ? open_page(lookup, way->page, way->is_strict, &page)
                                               : STATUS_CORRUPT;
        if (status == STATUS_OK && !page.is_leaf)
            status = step_down(lookup, &page, key, way);
    }
    if (status == STATUS_OK)
        *ret_leaf = page;
    return status;
}

/* A large value has pages of its own: the disk begins to read them all at once. Their neighbors
 * follow if values are read in the order of the file, as by a compaction or a lagging watcher, and
 * in a large read unless they would be evicted before they are used. */
static struct bytes value_of(struct store_lookup *lookup, const struct store_node *node,
                             uint64_t *last_run) {
    if (node->run_pages == 0)
        return node->value;
    bool is_sequential =
        node->child > *last_run && node->child - *last_run < STORE_EXTENT_PAGES / 4;
    *last_run = node->child;
    prefetch(node->value);
    if ((lookup->fits_cache || is_sequential) && node->run_pages <= STORE_EXTENT_PAGES) {
        fetch_around(lookup, node->child, is_sequential);
        uint64_t ahead = node->child + (is_sequential ? STORE_EXTENT_PAGES : node->run_pages - 1);
        if (ahead > node->child && ahead < lookup->shown.count)
            fetch_around(lookup, ahead, is_sequential);
    } else if (node->run_pages > 1) {
        store__env_expect(lookup->env, node->child, node->run_pages);
    }
    return node->value;
}

/* Returns the leaf that store__lookup_expect() found, or the root. After a hash collision the leaf
 * may lack the record, and the strict lookup from the root follows. */
static uint64_t first_page(const struct store_lookup *lookup, struct bytes key) {
    uint32_t hash = kv__crc32c(0, key);
    const struct store_expected *expected = &lookup->expected[hash % STORE_EXPECTED_MAX];
    return expected->leaf > 0 && expected->hash == hash ? expected->leaf : lookup->shown.main.root;
}

static enum status get(struct store_lookup *lookup, struct bytes key, struct way *way,
                       struct bytes *ret_record) {
    struct store_page leaf;
    struct store_node node;
    struct bytes found;
    size_t index;
    enum status status = find_leaf(lookup, key, way, &leaf);
    if (status == STATUS_OK)
        status = store__page_count_before(&lookup->shown, &leaf, key, false, &index);
    if (status == STATUS_OK && index == leaf.node_count)
        status = STATUS_NOT_FOUND;
    if (status == STATUS_OK)
        status = store__page_key(&lookup->shown, &leaf, index, &found);
    if (status == STATUS_OK && !bytes_equal(found, key))
        status = STATUS_NOT_FOUND;
    if (status == STATUS_OK)
        status = store__page_node(&lookup->shown, &leaf, index, &node);
    if (status == STATUS_OK)
        *ret_record = value_of(lookup, &node, &lookup->got_run);
    return status;
}

enum status store__lookup_get(struct store_lookup *lookup, struct bytes key,
                              struct bytes *ret_record) {
    if (lookup->shown.main.root == STORE_PAGE_NONE)
        return STATUS_NOT_FOUND;
    struct way quick = {.page = first_page(lookup, key)};
    struct way strict = {.is_strict = true, .page = lookup->shown.main.root};
    enum status status = get(lookup, key, &quick, ret_record);
    return status == STATUS_NOT_FOUND ? get(lookup, key, &strict, ret_record) : status;
}

/* A page that was used within this time is assumed to be in the page cache. */
#define WARM_S 30

static void expect_value(struct store_lookup *lookup, uint64_t leaf_number, struct bytes key) {
    struct store_page leaf;
    size_t index;
    uint64_t first;
    if (store__page_open(&lookup->shown, leaf_number, &leaf) != STATUS_OK ||
        store__page_count_before(&lookup->shown, &leaf, key, false, &index) != STATUS_OK ||
        index == leaf.node_count)
        return;
    uint64_t count = store__page_run(&lookup->shown, &leaf, index, &first);
    if (count > 0)
        store__env_expect(lookup->env, first, count);
}

/* Branch pages are few, and nearly always in memory. */
void store__lookup_expect(struct store_lookup *lookup, struct bytes key) {
    struct way way = {.page = lookup->shown.main.root, .next = STORE_PAGE_NONE};
    struct store_page page;
    if (way.page == STORE_PAGE_NONE)
        return;
    for (unsigned depth = 1; depth < lookup->shown.main.depth; depth++)
        if (open_page(lookup, way.page, false, &page) != STATUS_OK || page.is_leaf ||
            step_down(lookup, &page, key, &way) != STATUS_OK)
            return; /* the lookup itself reports the corruption */
    if (way.page >= lookup->shown.count)
        return;
    uint32_t hash = kv__crc32c(0, key);
    lookup->expected[hash % STORE_EXPECTED_MAX] = (struct store_expected){hash, (uint32_t)way.page};
    __builtin_prefetch(lookup->shown.file.data + way.page * lookup->shown.page_bytes);
    if (tick_ms() / 1000 > load(&lookup->seen_seconds[way.page]) + WARM_S)
        store__env_expect(lookup->env, way.page, 1);
    else if (key.data[0] == KV_TABLE_VERSION &&
             lookup->shown.main.overflow_pages > lookup->shown.main.leaf_pages)
        expect_value(lookup, way.page, key);
}

/* ---- Scans --------------------------------------------------------------------------------- */

/* The leaf of the previous record need not be compared again if
 * the next key is between its first and its last. */
static bool is_in_last_leaf(const struct store_lookup *lookup, struct bytes key) {
    struct bytes first, last;
    const struct store_page *leaf = &lookup->leaf;
    return lookup->leaf_ms == tick_ms() &&
           store__page_key(&lookup->shown, leaf, 0, &first) == STATUS_OK &&
           store__page_key(&lookup->shown, leaf, leaf->node_count - 1, &last) == STATUS_OK &&
           bytes_compare(first, key) <= 0 && bytes_compare(key, last) <= 0;
}

/* The leaf with the first record at or after `key`, and the record's position in it. */
static enum status seek(struct store_lookup *lookup, struct bytes key, size_t *ret_index) {
    struct way way = {.is_strict = true, .page = lookup->shown.main.root, .next = STORE_PAGE_NONE};
    if (way.page == STORE_PAGE_NONE)
        return STATUS_NOT_FOUND;
    enum status status = find_leaf(lookup, key, &way, &lookup->leaf);
    if (status == STATUS_OK)
        status = store__page_count_before(&lookup->shown, &lookup->leaf, key, false, ret_index);
    if (status != STATUS_OK || *ret_index < lookup->leaf.node_count)
        return status;
    if (way.next == STORE_PAGE_NONE)
        return STATUS_NOT_FOUND;
    *ret_index = 0;
    way.page = way.next;
    return find_leaf(lookup, (struct bytes){0}, &way, &lookup->leaf);
}

static struct store_scan *scan_of(struct store_lookup *lookup, struct bytes key) {
    return &lookup->scans[key.len > 0 ? key.data[0] % STORE_SCANS_MAX : 0];
}

enum status store__lookup_seek(struct store_lookup *lookup, struct bytes key, struct bytes *ret_key,
                               struct bytes *ret_record) {
    struct store_node node;
    size_t index;
    enum status status;
    if (is_in_last_leaf(lookup, key)) {
        status = store__page_count_before(&lookup->shown, &lookup->leaf, key, false, &index);
    } else {
        status = seek(lookup, key, &index);
        lookup->leaf_ms = status == STATUS_OK ? tick_ms() : 0;
    }
    if (status == STATUS_OK)
        status = store__page_node(&lookup->shown, &lookup->leaf, index, &node);
    if (status != STATUS_OK)
        return status;
    *scan_of(lookup, node.key) = (struct store_scan){node.key.data, lookup->leaf, index};
    *ret_key = node.key;
    *ret_record = value_of(lookup, &node, &lookup->scanned_run);
    return STATUS_OK;
}

bool store__lookup_next(struct store_lookup *lookup, struct bytes *key, struct bytes *record) {
    struct store_scan *scan = scan_of(lookup, *key);
    struct store_node node;
    if (scan->key != key->data || scan->index + 1 >= scan->leaf.node_count ||
        store__page_node(&lookup->shown, &scan->leaf, scan->index + 1, &node) != STATUS_OK)
        return false;
    scan->index++;
    scan->key = node.key.data;
    *key = node.key;
    *record = value_of(lookup, &node, &lookup->scanned_run);
    return true;
}
