#include "store/lmdb/env.h"

#include "kv/record.h"

#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* LMDB's layout: a node's slot in the page, a page number. */
#define SLOT_BYTES ((size_t)2)
#define PAGE_NUMBER_BYTES ((size_t)8)

/* LMDB's database of free pages: for each transaction a record with a list of page numbers. */
#define FREE_DATABASE 0

/* Pages that every transaction may add: copies of the path from the root in both trees, and of
 * half-empty neighbours that are merged. */
#define PATH_PAGES ((uint64_t)16)

/* The file grows by a quarter, within these bounds. */
#define STEP_BYTES_MIN ((uint64_t)MIB)
#define STEP_BYTES_MAX ((uint64_t)16 * MIB)

uint64_t store__env_run_pages(const struct store_env *env, size_t key_len, size_t value_len,
                              size_t *leaf_bytes) {
    size_t node = STORE_NODE_HEAD_BYTES + key_len + value_len;
    bool is_large = node > env->node_bytes_max;
    if (is_large)
        node = STORE_NODE_HEAD_BYTES + key_len + PAGE_NUMBER_BYTES;
    *leaf_bytes += node + (node & 1) + SLOT_BYTES;
    if (!is_large)
        return 0;
    return (STORE_PAGE_HEAD_BYTES + value_len + env->page_bytes - 1) / env->page_bytes;
}

/* LMDB begins a new page when the next node does not fit. So any two neighbours hold more than one
 * page of bytes, and there are at most twice as many pages as the bytes would fill. A node in a
 * branch has a key of limited size, so at least seven fit a page. */
uint64_t store__env_leaf_pages(const struct store_env *env, size_t leaf_bytes) {
    uint64_t leaves = 2 * leaf_bytes / (env->page_bytes - STORE_PAGE_HEAD_BYTES) + 1;
    return leaves + leaves / 6 + 1;
}

/* A transaction writes the numbers of the pages that it freed, and of reusable ones that it read
 * and did not use. Together they are at most all pages of the file. A list longer than a page
 * becomes a run. */
static uint64_t list_pages(const struct store_env *env) {
    uint64_t numbers = env->page_bytes / PAGE_NUMBER_BYTES - 8; /* in a page, with its headers */
    return atomic_load(&env->used_pages) / numbers + 2;
}

/* ---- Reusable pages ------------------------------------------------------------------------ */

/* Parses a line of LMDB's reader table: process, thread, transaction (or a dash). */
static int oldest_of_line(const char *line, void *context) {
    size_t *oldest = context;
    int process;
    size_t thread;
    size_t txn;
    if (sscanf(line, "%d %zx %zu", &process, &thread, &txn) == 3 && txn < *oldest)
        *oldest = txn;
    return 0;
}

/* Page numbers, which are sorted at the end. */
struct numbers {
    size_t *numbers;
    size_t count;
    size_t capacity;
};

/* LMDB's format of a list: the count, then the page numbers. */
static enum status take_list(struct numbers *all, const MDB_val *list) {
    size_t count;
    memcpy(&count, list->mv_data, sizeof count);
    if (all->count + count > all->capacity) {
        size_t capacity = 2 * all->capacity + count;
        size_t *grown = realloc(all->numbers, capacity * sizeof *grown);
        if (!grown)
            return STATUS_NO_MEMORY;
        all->numbers = grown;
        all->capacity = capacity;
    }
    memcpy(all->numbers + all->count, (const uint8_t *)list->mv_data + sizeof count,
           count * sizeof *all->numbers);
    all->count += count;
    return STATUS_OK;
}

/* The pages that the next transaction may reuse: those freed before the oldest transaction that
 * somebody still reads. The caller's own read transaction is among the readers. `ret_held` counts
 * the pages that older readers hold back. The next transaction never reuses what the newest one
 * freed, so that does not count. */
static enum status list_free(struct store_reader *reader, struct numbers *all, uint64_t *ret_held) {
    size_t oldest = SIZE_MAX;
    size_t newest = mdb_txn_id(reader->txn);
    MDB_cursor *cursor;
    if (mdb_reader_list(reader->env->mdb, oldest_of_line, &oldest) < 0)
        return STATUS_IO;
    int result = mdb_cursor_open(reader->txn, FREE_DATABASE, &cursor);
    if (result != 0)
        return store__env_status(result);
    enum status status = STATUS_OK;
    MDB_val key, list;
    while (status == STATUS_OK && (result = mdb_cursor_get(cursor, &key, &list, MDB_NEXT)) == 0) {
        size_t freed_by, count;
        memcpy(&freed_by, key.mv_data, sizeof freed_by);
        memcpy(&count, list.mv_data, sizeof count);
        if (oldest != SIZE_MAX && freed_by < oldest)
            status = take_list(all, &list);
        else if (freed_by < newest)
            *ret_held += count;
    }
    mdb_cursor_close(cursor);
    if (status == STATUS_OK && result != MDB_NOTFOUND)
        status = store__env_status(result);
    return status;
}

static int by_number(const void *a, const void *b) {
    size_t left = *(const size_t *)a;
    size_t right = *(const size_t *)b;
    return (left > right) - (left < right);
}

/* Count the pages in runs that are long enough for the largest usual record. */
static uint64_t count_runs(const struct numbers *all, uint64_t run_pages) {
    uint64_t pages = 0;
    uint64_t side_by_side = 0;
    for (size_t i = 0; i < all->count; i++) {
        bool goes_on = i > 0 && all->numbers[i] == all->numbers[i - 1] + 1;
        side_by_side = goes_on ? side_by_side + 1 : 1;
        if (side_by_side % run_pages == 0)
            pages += run_pages;
    }
    return pages;
}

/* Free pages inside the file. */
struct reusable {
    uint64_t pages;
    uint64_t run_pages; /* in runs that are long enough for the largest usual record */
};

/* In ascending order. The caller frees the numbers, also after a failure. */
static enum status list_reusable(struct store_env *env, struct numbers *all) {
    struct store_reader reader;
    uint64_t held = 0;
    enum status status = store__reader_open(env, &reader);
    if (status != STATUS_OK)
        return status;
    status = list_free(&reader, all, &held);
    store__reader_close(&reader);
    atomic_store(&env->held_pages, held);
    if (status == STATUS_OK && all->count > 0)
        qsort(all->numbers, all->count, sizeof *all->numbers, by_number);
    return status;
}

static enum status find_reusable(struct store_env *env, struct reusable *ret_reusable) {
    struct numbers all = {0};
    enum status status = list_reusable(env, &all);
    if (status == STATUS_OK && all.count > 0) {
        *ret_reusable = (struct reusable){
            .pages = all.count,
            .run_pages = count_runs(&all, KV_USUAL_RECORD_BYTES_MAX / env->page_bytes + 1)};
    }
    free(all.numbers);
    return status;
}

/* ---- Lending space to a second copy -------------------------------------------------------- */

uint64_t store__env_disk_bytes(const struct store_env *env) {
    return store__env_file_bytes(env) + store__env_free_bytes(env);
}

uint64_t store__env_live_bytes(const struct store_env *env) {
    return atomic_load(&env->live_pages) * env->page_bytes;
}

static uint64_t reserve_in_effect(const struct store_env *env) {
    return env->promised_bytes > 0 ? 0 : env->reserve_bytes;
}

static void fill_holes(struct store_env *env) {
    struct store_reserve filled;
    if (!env->has_holes || env->is_lending)
        return;
    uint64_t len = store__env_file_len(env);
    if (len == 0 || store__env_disk_bytes(env) < len ||
        store__reserve_open(&filled, env->reserve.fd, 0, len) != STATUS_OK)
        return;
    env->reserve.can_allocate = filled.can_allocate;
    atomic_store(&env->reserve.allocated, atomic_load(&filled.allocated));
    env->has_holes = false;
}

static bool drop_reserve(struct store_env *env) {
    env->reserve.can_allocate = false;
    atomic_store(&env->reserve.allocated, 0);
    return ftruncate(env->reserve.fd, (off_t)(atomic_load(&env->used_pages) * env->page_bytes)) ==
           0;
}

static bool punch_holes(const struct store_env *env, const struct numbers *all) {
    size_t first = 0;
    for (size_t end = 1; end <= all->count; end++) {
        if (end < all->count && all->numbers[end] == all->numbers[end - 1] + 1)
            continue;
        if (fallocate(env->reserve.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                      (off_t)(all->numbers[first] * env->page_bytes),
                      (off_t)((end - first) * env->page_bytes)) != 0)
            return false;
        first = end;
    }
    return true;
}

/* A damaged list of free pages could name pages that are in use. */
static enum status prove_pages(struct store_env *env) {
    struct store_reader reader;
    struct store_proof proof;
    enum status status = store__reader_open(env, &reader);
    if (status != STATUS_OK)
        return status;
    const uint8_t *map = store__env_map(&reader);
    size_t len = store__env_file_len(env);
    if (map)
        status = len > 0 ? store__pages_prove(bytes_of(map, len), NULL, NULL, &proof) : STATUS_IO;
    store__reader_close(&reader);
    store__env_drop_pages(env);
    return status;
}

enum status store__env_lend_space(struct store_env *env, uint64_t bytes_min) {
    struct numbers all = {0};
    enum status status = list_reusable(env, &all);
    uint64_t kept_bytes = (atomic_load(&env->used_pages) - all.count) * env->page_bytes;
    if (status == STATUS_OK && store__env_file_bytes(env) < kept_bytes + bytes_min)
        status = STATUS_DISK_FULL;
    if (status == STATUS_OK)
        status = prove_pages(env);
    if (status == STATUS_OK) {
        env->is_lending = true;
        env->has_holes = true;
        if (!drop_reserve(env) || !punch_holes(env, &all))
            status = STATUS_DISK_FULL;
        else if (fsync(env->reserve.fd) != 0) /* a journaling file system frees the blocks now */
            status = STATUS_IO;
    }
    free(all.numbers);
    return status;
}

/* If this fails, the next check for space tries again. */
static enum status allocate_reserve(struct store_env *env) {
    return store__env_make_room(env, &(struct store_demand){0}, false);
}

void store__env_reclaim_space(struct store_env *env) {
    env->is_lending = false;
    env->promised_bytes = 0;
    (void)allocate_reserve(env);
}

void store__env_pass_reserve(struct store_env *from, struct store_env *to) {
    (void)drop_reserve(from); /* else it is freed with the file */
    /* While puts go on, the log needs the last free space until the old file is gone. */
    if (from->promised_bytes == 0 || store__env_free_bytes(to) >= 2 * to->reserve_bytes)
        (void)allocate_reserve(to);
}

/* ---- Allocating space ---------------------------------------------------------------------- */

/* The end of the map is like the end of the disk: the reserve lies before it. */
static enum status extend(struct store_env *env, uint64_t pages, uint64_t step) {
    uint64_t bytes = (pages * env->page_bytes + step - 1) / step * step;
    uint64_t used = atomic_load(&env->used_pages) * env->page_bytes;
    if (bytes > store__env_map_bytes(env))
        return STATUS_DISK_FULL;
    return store__reserve_extend(&env->reserve, bytes, used);
}

static uint64_t step_bytes(const struct store_env *env) {
    uint64_t quarter = atomic_load(&env->used_pages) * env->page_bytes / 4 / MIB * MIB;
    if (quarter < STEP_BYTES_MIN)
        return STEP_BYTES_MIN;
    return quarter < STEP_BYTES_MAX ? quarter : STEP_BYTES_MAX;
}

/* Allocate space for more pages: a whole step if the disk has it, else exactly, else after
 * subtracting the free pages inside the file. Counting those reads LMDB's list of them, so it comes
 * last. LMDB may still not find a run that was counted here; store__writer_place() notices that. */
static enum status make_room(struct store_env *env, uint64_t single_pages, uint64_t run_pages) {
    uint64_t used = atomic_load(&env->used_pages);
    uint64_t pages = used + single_pages + run_pages;
    atomic_store(&env->held_pages, 0);
    fill_holes(env);
    if (pages * env->page_bytes <= atomic_load(&env->reserve.allocated))
        return STATUS_OK;
    enum status status = extend(env, pages, step_bytes(env));
    if (status == STATUS_DISK_FULL)
        status = extend(env, pages, env->page_bytes);
    if (status != STATUS_DISK_FULL || env->has_holes)
        return status;
    struct reusable reusable = {0};
    status = find_reusable(env, &reusable);
    if (status != STATUS_OK)
        return status;
    uint64_t runs = least(reusable.run_pages, run_pages);
    pages -= runs + least(reusable.pages - runs, single_pages);
    return extend(env, pages, env->page_bytes);
}

enum status store__env_make_room(struct store_env *env, const struct store_demand *demand,
                                 bool is_essential) {
    uint64_t single_pages = demand->single_pages + PATH_PAGES;
    uint64_t run_pages = demand->run_pages + list_pages(env);
    uint64_t reserve_pages = reserve_in_effect(env) / env->page_bytes;
    if (is_essential)
        return make_room(env, single_pages, run_pages);
    return make_room(env, single_pages + reserve_pages, run_pages);
}

/* ---- How much is left ---------------------------------------------------------------------- */

/* With this much free on the disk, nobody needs to count. */
#define PLENTY_BYTES ((uint64_t)512 * MIB)

/* The free space on the disk; half of it, as the log needs space too. */
static uint64_t disk_bytes(const struct store_env *env) {
    struct statvfs info;
    if (fstatvfs(env->reserve.fd, &info) != 0)
        return 0;
    return ((uint64_t)info.f_bavail * info.f_frsize + env->promised_bytes) / 2;
}

/* A record may waste as much of its page as it uses, so only half counts. */
static uint64_t half_beyond(uint64_t bytes, uint64_t reserve_bytes) {
    return bytes > reserve_bytes + 1 ? (bytes - reserve_bytes) / 2 : 1;
}

struct kv_room store__env_room(struct store_env *env) {
    struct reusable reusable = {0};
    uint64_t used = atomic_load(&env->used_pages) * env->page_bytes;
    uint64_t allocated = atomic_load(&env->reserve.allocated);
    uint64_t behind = disk_bytes(env) + (allocated > used ? allocated - used : 0);
    uint64_t reserve = reserve_in_effect(env);
    if (behind >= reserve + PLENTY_BYTES)
        return (struct kv_room){0};
    if (!env->has_holes && find_reusable(env, &reusable) != STATUS_OK)
        return (struct kv_room){.bytes = 1, .large_bytes = 1, .contiguous_bytes = 1};
    return (struct kv_room){
        .contiguous_bytes = half_beyond(behind, reserve),
        .bytes = half_beyond(behind + reusable.pages * env->page_bytes, reserve),
        .large_bytes = half_beyond(behind + reusable.run_pages * env->page_bytes, reserve),
    };
}
