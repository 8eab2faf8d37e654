#include "store/lmdb/guard.h"

#include "store/lmdb/ahead.h"

#include <lmdb.h>
#include <stdlib.h>
#include <sys/mman.h>

/* LMDB's database of free pages: for each transaction a record with a list of page numbers. */
#define FREE_DATABASE 0

struct guard_list {
    uint64_t *numbers;
    size_t count;
};

struct store_guard {
    struct store_env *env;
    const uint8_t *map; /* of the file; NULL: it has no record yet */
    size_t page_count;
    uint32_t *memory;           /* the lookups' tables; the kernel allocates it as it is touched */
    struct guard_list freed;    /* by the last commit; readers may still see them */
    struct store_sums sums;     /* the start of `memory`, and a file of it */
    struct store_lookup lookup; /* belongs to the thread that reads */
};

static uint32_t sum_of(const struct store_guard *guard, uint64_t page) {
    size_t len = guard->env->page_bytes;
    return store__page_sum(bytes_of(guard->map + page * len, len));
}

/* The trees as the reader's transaction sees them. */
static enum status open_pages(struct store_guard *guard, struct store_reader *reader,
                              struct store_pages *ret_pages) {
    *ret_pages = (struct store_pages){.main.root = STORE_PAGE_NONE, .free.root = STORE_PAGE_NONE};
    if (!guard->map)
        guard->map = store__env_map(reader);
    if (!guard->map)
        return STATUS_OK;
    /* The file may have blocks beyond the map. */
    size_t len = least(store__env_file_len(guard->env), guard->page_count * guard->env->page_bytes);
    if (len == 0)
        return STATUS_IO;
    return store__pages_open_at(bytes_of(guard->map, len), mdb_txn_id(reader->txn), ret_pages);
}

/* ---- Following a commit -------------------------------------------------------------------- */

/* LMDB's format of a list: the count, then the page numbers. */
static enum status copy_list(const MDB_val *list, struct guard_list *ret_list) {
    uint64_t count = 0;
    CHECK(list->mv_size >= sizeof count);
    memcpy(&count, list->mv_data, sizeof count);
    if (count > list->mv_size / sizeof count - 1)
        return STATUS_CORRUPT;
    uint64_t *numbers = calloc((size_t)count + 1, sizeof *numbers);
    if (!numbers)
        return STATUS_NO_MEMORY;
    memcpy(numbers, (const uint8_t *)list->mv_data + sizeof count, (size_t)count * sizeof count);
    *ret_list = (struct guard_list){.numbers = numbers, .count = (size_t)count};
    return STATUS_OK;
}

/* The pages that one of the last two transactions freed. */
static enum status read_freed(struct store_reader *reader, size_t transaction,
                              struct guard_list *ret_freed) {
    MDB_val key = {.mv_size = sizeof transaction, .mv_data = &transaction};
    MDB_val list;
    MDB_cursor *cursor;
    *ret_freed = (struct guard_list){0};
    int result = mdb_cursor_open(reader->txn, FREE_DATABASE, &cursor);
    if (result != 0)
        return store__env_status(result);
    result = mdb_cursor_get(cursor, &key, &list, MDB_SET);
    enum status status = result == 0 ? copy_list(&list, ret_freed) : store__env_status(result);
    mdb_cursor_close(cursor);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The pages that the previous commit freed are not visible to anybody any more, and the next commit
 * may reuse them. The pages that this commit freed were copied, so they must match their
 * checksums. */
static enum status take_freed(struct store_guard *guard, struct store_reader *reader) {
    struct guard_list freed;
    enum status status = read_freed(reader, mdb_txn_id(reader->txn), &freed);
    if (status != STATUS_OK)
        return status;
    for (size_t i = 0; i < guard->freed.count; i++)
        if (guard->freed.numbers[i] < guard->page_count)
            store__sums_set(&guard->sums, guard->freed.numbers[i], STORE_SUM_NONE);
    for (size_t i = 0; i < freed.count; i++) {
        uint64_t page = freed.numbers[i];
        if (page >= guard->page_count || (guard->sums.values[page] != STORE_SUM_NONE &&
                                          guard->sums.values[page] != sum_of(guard, page)))
            status = STATUS_CORRUPT;
    }
    free(guard->freed.numbers);
    guard->freed = freed;
    return status;
}

/* If a page is known, all pages below it are known too, also when this was cut short. */
static enum status follow_page(struct store_guard *guard, const struct store_pages *pages,
                               struct store_ahead *ahead, uint64_t number, unsigned depth) {
    struct store_page page;
    struct store_node node;
    if (number < pages->count && guard->sums.values[number] != STORE_SUM_NONE)
        return STATUS_OK;
    enum status status = store__page_open(pages, number, &page);
    if (status != STATUS_OK || depth > STORE_PAGES_DEPTH_MAX)
        return STATUS_CORRUPT;
    if (page.is_leaf)
        store__ahead_next_leaf(ahead);
    for (size_t i = 0; !page.is_leaf && i < page.node_count && status == STATUS_OK; i++) {
        status = store__page_node(pages, &page, i, &node);
        if (status == STATUS_OK)
            status = follow_page(guard, pages, ahead, node.child, depth + 1);
    }
    if (status == STATUS_OK)
        store__sums_set(&guard->sums, number, sum_of(guard, number));
    return status;
}

/* `is_whole`: no page is known yet, so all leaves are read. */
static enum status follow(struct store_guard *guard, bool is_whole) {
    struct store_ahead ahead = store__ahead_of(guard->env);
    struct store_reader reader;
    struct store_pages pages;
    enum status status = store__reader_open(guard->env, &reader);
    if (status != STATUS_OK)
        return status;
    store__store_enter();
    status = open_pages(guard, &reader, &pages);
    if (status == STATUS_OK && guard->map)
        status = take_freed(guard, &reader);
    if (status == STATUS_OK && is_whole)
        store__ahead_begin(&ahead, &reader, (struct bytes){0});
    if (status == STATUS_OK && pages.main.root != STORE_PAGE_NONE)
        status = follow_page(guard, &pages, &ahead, pages.main.root, 1);
    if (status == STATUS_OK)
        store__sums_end(&guard->sums, mdb_txn_id(reader.txn));
    store__store_leave();
    store__reader_close(&reader);
    return status;
}

enum status store__guard_follow(struct store_guard *guard) {
    return follow(guard, false);
}

struct store_sums *store__guard_sums(struct store_guard *guard) {
    return &guard->sums;
}

/* ---- Looking up ---------------------------------------------------------------------------- */

enum status store__guard_look(struct store_guard *guard, struct store_reader *reader) {
    uint32_t *memory = guard->memory;
    guard->lookup = (struct store_lookup){.env = guard->env,
                                          .sums = memory,
                                          .seen_seconds = memory + guard->page_count,
                                          .fetched_seconds = memory + 2 * guard->page_count};
    return open_pages(guard, reader, &guard->lookup.shown);
}

struct store_lookup *store__guard_lookup(struct store_guard *guard) {
    return &guard->lookup;
}

/* ---- Creating and freeing ------------------------------------------------------------------ */

/* LMDB overwrites the pages that older transactions freed. So none of them may be known as a page
 * of the tree. */
static enum status check_free_list(const struct store_guard *guard, const MDB_val *list) {
    struct guard_list freed;
    enum status status = copy_list(list, &freed);
    if (status != STATUS_OK)
        return status;
    for (size_t i = 0; i < freed.count; i++)
        if (freed.numbers[i] >= guard->page_count ||
            guard->sums.values[freed.numbers[i]] != STORE_SUM_NONE)
            status = STATUS_CORRUPT;
    free(freed.numbers);
    return status;
}

static enum status check_free_pages(const struct store_guard *guard, struct store_reader *reader,
                                    uint64_t known) {
    uint64_t transaction = 0;
    MDB_val key, list;
    MDB_cursor *cursor;
    int result = mdb_cursor_open(reader->txn, FREE_DATABASE, &cursor);
    if (result != 0)
        return store__env_status(result);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && transaction < known) {
        status = store__env_status(mdb_cursor_get(cursor, &key, &list, MDB_NEXT));
        if (status == STATUS_OK)
            memcpy(&transaction, key.mv_data, sizeof transaction);
        if (status == STATUS_OK && transaction < known)
            status = check_free_list(guard, &list);
    }
    mdb_cursor_close(cursor);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* Take over what the former process knew. It may not have followed its last commit. */
static enum status go_on(struct store_guard *guard) {
    struct store_reader reader;
    uint64_t known = guard->sums.transaction;
    enum status status = store__reader_open(guard->env, &reader);
    if (status != STATUS_OK)
        return status;
    bool is_behind = mdb_txn_id(reader.txn) != known;
    if (!store__sums_fit(&guard->sums, mdb_txn_id(reader.txn)))
        status = STATUS_CORRUPT;
    if (status == STATUS_OK)
        status = check_free_pages(guard, &reader, known);
    if (status == STATUS_OK)
        status = read_freed(&reader, known, &guard->freed);
    store__reader_close(&reader);
    return status == STATUS_OK && is_behind ? store__guard_follow(guard) : status;
}

static size_t memory_bytes(const struct store_guard *guard) {
    size_t extents = guard->page_count / STORE_EXTENT_PAGES + 1;
    return (2 * guard->page_count + extents) * sizeof *guard->memory;
}

/* Huge pages would fill more memory than the file has pages. */
static enum status map_memory(struct store_guard *guard) {
    size_t len = memory_bytes(guard);
    void *memory =
        mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        return STATUS_NO_MEMORY;
    (void)madvise(memory, len, MADV_NOHUGEPAGE); /* advice */
    guard->memory = memory;
    return store__sums_load(&guard->sums, guard->memory, guard->page_count);
}

enum status store__guard_new(struct store_env *env, struct store_sums *sums, bool is_known,
                             struct store_guard **ret_guard) {
    struct store_guard *guard = calloc(1, sizeof *guard);
    if (!guard) {
        store__sums_close(sums);
        return STATUS_NO_MEMORY;
    }
    guard->env = env;
    guard->sums = *sums;
    guard->page_count = store__env_map_bytes(env) / env->page_bytes;
    enum status status = map_memory(guard);
    if (status == STATUS_OK)
        status = is_known ? go_on(guard) : follow(guard, true);
    if (status == STATUS_OK)
        *ret_guard = guard;
    else
        store__guard_free(guard);
    return status;
}

void store__guard_free(struct store_guard *guard) {
    if (!guard)
        return;
    store__sums_close(&guard->sums);
    if (guard->memory) /* as it was mapped */
        (void)munmap(guard->memory, memory_bytes(guard));
    free(guard->freed.numbers);
    free(guard);
}
