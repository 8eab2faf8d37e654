#include "base/excess.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/memory.h"
#include "store/defragment.h"
#include "store/internal.h"
#include "store/lmdb/ahead.h"
#include "store/state/fragmentation.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- The meta record ----------------------------------------------------------------------- */

struct bytes store__state_meta_key(void) {
    static const uint8_t key[] = {KV_TABLE_META};
    return bytes_of(key, sizeof key);
}

struct bytes store__state_meta_record(const struct kv_meta *meta,
                                      uint8_t memory[STORE_META_RECORD_BYTES]) {
    kv__meta_encode(meta, memory + KV_SEAL_BYTES);
    kv__record_seal(store__state_meta_key(), memory, STORE_META_RECORD_BYTES);
    return bytes_of(memory, STORE_META_RECORD_BYTES);
}

enum status store__state_meta_read(struct store_reader *reader, struct kv_meta *ret_meta) {
    struct bytes record, body;
    enum status status = store__reader_get(reader, store__state_meta_key(), &record);
    if (status == STATUS_OK)
        status = kv__record_open(store__state_meta_key(), record, &body);
    if (status == STATUS_OK)
        status = kv__meta_decode(body, ret_meta);
    return status;
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* Counted while the file is checked, then compared with the meta record. */
struct content {
    uint64_t records; /* without the meta record itself */
    uint64_t hash;
};

static enum status count_record(void *context, struct bytes key, struct bytes record) {
    struct content *content = context;
    struct bytes body;
    if (key.data[0] < KV_TABLE_META)
        return STATUS_CORRUPT;
    enum status status = kv__record_open(key, record, &body);
    if (status != STATUS_OK || key.data[0] == KV_TABLE_META)
        return status;
    if (key.data[0] > KV_TABLE_LAST)
        return STATUS_UNSUPPORTED; /* its checksum is valid */
    content->records++;
    content->hash += kv__record_hash(record);
    return STATUS_OK;
}

/* A partly written flush was finished since, so count again. */
static enum status count_again(struct store_reader *reader, struct content *ret_content) {
    struct bytes key, record;
    struct content content = {0};
    struct store_ahead ahead;
    store__ahead_begin(&ahead, reader, (struct bytes){0});
    enum status status = store__reader_seek(reader, (struct bytes){0}, &key, &record);
    while (status == STATUS_OK) {
        store__ahead_follow(&ahead, key, record);
        status = count_record(&content, key, record);
        if (status == STATUS_OK)
            status = store__reader_next(reader, &key, &record);
    }
    *ret_content = content;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status compare(struct store_directory *directory, const struct content *content,
                           const struct kv_meta *meta) {
    if (meta->record_count != content->records)
        return store__directory_problem(directory, STATUS_CORRUPT,
                                        "state: it should have %" PRIu64
                                        " records and has %" PRIu64,
                                        meta->record_count, content->records);
    if (meta->hash != content->hash)
        return store__directory_problem(
            directory, STATUS_CORRUPT,
            "state: each record is intact, but their hash is not the expected one");
    return STATUS_OK;
}

/* Without a meta record there must be no other record, because no flush was ever finished.
 * `content` NULL: the records were not read. */
static enum status load(struct store_directory *directory, struct store_reader *reader,
                        const struct content *content, struct kv_meta *ret_meta) {
    *ret_meta = (struct kv_meta){0};
    if (store__reader_count(reader) == 0)
        return STATUS_OK;
    enum status status = store__state_meta_read(reader, ret_meta);
    if (status == STATUS_NOT_FOUND)
        status = STATUS_CORRUPT;
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "state: its meta record: %s",
                                        status_text(status));
    return content ? compare(directory, content, ret_meta) : STATUS_OK;
}

/* What an opening is about. */
struct opening {
    struct store_directory *directory;
    const struct store_state_options *options;
    char name[STORE_STATE_NAME_BYTES];
    char path[PATH_MAX];
    bool is_known;          /* the file's pages are compared as they are read (known_bytes) */
    struct content content; /* of the whole file, unless it is known */
};

static enum status check_current(struct opening *o, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    uint64_t current;
    enum status status = store__state_current(o->directory, generation, &current);
    if (status != STATUS_OK || current == generation)
        return status;
    store__state_name(current, name);
    return store__directory_problem(o->directory, STATUS_STALE,
                                    "the log belongs to %s, which %s has replaced", o->name, name);
}

/* An installed state was complete before the log named it, so it must exist. */
static enum status find_path(struct opening *o, uint64_t generation) {
    store__state_name(generation, o->name);
    enum status status = store__directory_join(o->directory, o->name, o->path);
    if (status != STATUS_OK || !store__path_is_missing(o->path))
        return status;
    status = check_current(o, generation);
    if (status != STATUS_OK || generation == 0)
        return status;
    return store__directory_problem(o->directory, STATUS_CORRUPT, "%s: missing", o->name);
}

static bool is_known(const struct opening *o, const struct store_sums *sums) {
    char file[PATH_MAX];
    int len = snprintf(file, sizeof file, "%s/data.mdb", o->path);
    return len > 0 && (size_t)len < sizeof file &&
           store__env_is_known(file, sums, o->options->known_bytes);
}

static enum status open_env(struct opening *o, struct store_state *state) {
    struct store_sums sums = {.fd = -1};
    struct store_env_options options = {.reserve_bytes = o->options->reserve_bytes,
                                        .is_random = true,
                                        .visit = count_record,
                                        .context = &o->content};
    enum status status = store__store_make(o->path);
    if (status != STATUS_OK)
        return status;
    if (o->options->known_bytes > 0)
        store__sums_open(o->path, &sums);
    o->is_known = o->is_known && is_known(o, &sums);
    if (!o->is_known)
        store__sums_clear(&sums); /* also if this start is cut short, the next one reads all */
    options.is_known = o->is_known;
    status = store__env_open(o->directory, o->name, &options, &state->env);
    if (status == STATUS_OK)
        return store__guard_new(state->env, &sums, o->is_known, &state->guard);
    store__sums_close(&sums);
    return status;
}

/* LMDB does not compare the pages that lead to the mark. If one is damaged, a partly written flush
 * would look finished. */
static enum status check_mark(struct store_state *state) {
    struct bytes record;
    enum status status = store__guard_look(state->guard, &state->view);
    if (status == STATUS_OK)
        status = store__lookup_get(store__guard_lookup(state->guard), store__mark_key(), &record);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* Finish what a crash interrupted, and count again if that changed anything. */
static enum status settle(struct opening *o, struct store_state *state) {
    bool is_mixed = false;
    enum status status = check_mark(state);
    if (status == STATUS_OK)
        status = store__state_is_mixed(&state->view, &is_mixed);
    if (status == STATUS_OK)
        status = store__state_flush_finish(state);
    return status == STATUS_OK && is_mixed && !o->is_known ? count_again(&state->view, &o->content)
                                                           : status;
}

/* A quarter of the map stays free for deletes, and for the pages that readers hold back. */
static uint64_t quota_in_effect(const struct store_env *env, uint64_t wanted) {
    uint64_t spare = env->map_bytes - least(env->map_bytes, env->reserve_bytes);
    uint64_t most = (spare > STORE_MAP_BYTES_MIN ? spare : STORE_MAP_BYTES_MIN) / 4 * 3;
    if (wanted > most)
        log_warn("the storage quota is lower than STATE_MAX_MB, because address space is limited: "
                 "raise `ulimit -v`",
                 log_u64("state_max_bytes", most));
    return wanted > 0 ? least(wanted, most) : most;
}

static enum status open_files(struct opening *o, struct store_state *state) {
    enum status status = open_env(o, state);
    if (status != STATUS_OK)
        return status;
    state->bytes_max = quota_in_effect(state->env, o->options->bytes_max);
    state->slice_pages =
        o->options->slice_bytes > 0 ? o->options->slice_bytes / state->env->page_bytes : UINT32_MAX;
    status = store__journal_open(o->path, o->options->journal_bytes, &state->journal);
    if (status == STATUS_OK)
        status = store__reader_open(state->env, &state->view);
    if (status == STATUS_OK)
        status = settle(o, state);
    return status == STATUS_OK ? status
                               : store__directory_problem(o->directory, status, "%s: %s", o->name,
                                                          status_text(status));
}

struct store_state *store__state_new(void) {
    struct store_state *state = calloc(1, sizeof *state);
    if (!state)
        return NULL;
    CHECK(pthread_mutex_init(&state->mutex, NULL) == 0);
    clock_cond_init(&state->settled);
    state->is_settled = true;
    state->cache_bytes = memory_limit_bytes("") / 2;
    return state;
}

static enum status try_open(struct opening *o, struct store_state **ret_state,
                            struct kv_meta *ret_meta) {
    struct store_state *state = store__state_new();
    if (!state)
        return STATUS_NO_MEMORY;
    o->content = (struct content){0};
    uint64_t complaints = store__library_complaints();
    enum status status = open_files(o, state);
    if (status == STATUS_OK)
        status = load(o->directory, &state->view, o->is_known ? NULL : &o->content, ret_meta);
    state->is_settled = status == STATUS_OK && !ret_meta->is_partial;
    if (status == STATUS_OK)
        status = store__guard_look(state->guard, &state->view);
    if (status == STATUS_OK)
        *ret_state = state;
    else
        store_state_close(state);
    return o->is_known ? status : store__library_verdict(o->directory, status, complaints);
}

static enum status remove_others(struct store_directory *directory, uint64_t generation) {
    bool has_removed = false;
    enum status status = store__state_remove_others(directory, generation, &has_removed);
    if (status == STATUS_OK && has_removed)
        return store__directory_problem(
            directory, status, "a state that an installation left unfinished, or replaced");
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "state: removing an old one: %s",
                                        strerror(errno));
    return STATUS_OK;
}

enum status store_state_open(struct store_directory *directory, uint64_t generation,
                             const struct store_state_options *options,
                             struct store_state **ret_state, struct kv_meta *ret_meta) {
    struct opening o = {.directory = directory,
                        .options = options,
                        .is_known = !options->is_doubted};
    struct store_state *state;
    enum status status = find_path(&o, generation);
    if (status != STATUS_OK)
        return status;
    status = try_open(&o, &state, ret_meta);
    if (status == STATUS_CORRUPT && o.is_known) {
        o.is_known = false; /* the state is damaged, or only what was known of it */
        status = try_open(&o, &state, ret_meta);
    }
    if (status != STATUS_OK)
        return status;
    status = remove_others(directory, generation);
    if (status == STATUS_OK)
        *ret_state = state;
    else
        store_state_close(state);
    return status;
}

void store_state_close(struct store_state *state) {
    if (!state)
        return;
    if (state->view.txn)
        store__reader_close(&state->view);
    store__guard_free(state->guard);
    store__journal_close(&state->journal);
    store__env_close(state->env);
    CHECK(pthread_cond_destroy(&state->settled) == 0);
    CHECK(pthread_mutex_destroy(&state->mutex) == 0);
    free(state);
}

/* ---- Disk space ---------------------------------------------------------------------------- */

bool store_state_has_room(struct store_state *state) {
    struct store_demand demand = {0};
    return store__env_make_room(state->env, &demand, false) == STATUS_OK &&
           store__journal_has_room(&state->journal);
}

/* The state's reserve holds two flushes, and the journal one. Neither file shrinks. */
static void size_reserves(struct store_state *state, size_t growth_bytes) {
    uint64_t change = (uint64_t)growth_bytes - state->growth_bytes; /* wraps if negative */
    state->env->reserve_bytes += 2 * change;
    state->journal.reserve_bytes += change;
    state->growth_bytes = growth_bytes;
}

size_t store_state_grow_reserves(struct store_state *state, size_t bytes) {
    size_reserves(state, bytes);
    if (bytes > 0 && (store__env_room(state->env).bytes > 0 || !store_state_has_room(state)))
        size_reserves(state, 0);
    return state->growth_bytes;
}

struct kv_room store_state_room(struct store_state *state) {
    struct kv_room room = store__env_room(state->env);
    uint64_t page_bytes;
    store_state_size(state, &page_bytes, &room.used_bytes);
    room.free_page_bytes = page_bytes - room.used_bytes;
    room.quota_bytes = state->bytes_max;
    room.disk_bytes = store__env_disk_bytes(state->env);
    room.reserve_bytes = state->env->reserve_bytes;
    uint64_t usable_bytes = excess(room.disk_bytes, room.reserve_bytes);
    if (room.used_bytes >= room.quota_bytes / 100 * KV_ROOM_NEAR_QUOTA_PERCENT ||
        room.used_bytes >= usable_bytes / 100 * KV_ROOM_NEAR_DISK_PERCENT)
        room.fragmented_bytes = least(store__fragmented_bytes(state), room.used_bytes);
    else
        state->fragmented_bytes = state->estimate_at_pages = 0;
    room.has_space_for_copy = store_defragment_fits(state);
    return room;
}

void store_state_lend_space(struct store_state *state) {
    enum status status = store__env_lend_space(state->env, 0);
    if (status != STATUS_OK)
        log_warn("cannot release the free pages of the state file", log_status("status", status));
}

void store_state_reclaim_space(struct store_state *state) {
    store__env_reclaim_space(state->env);
}

uint64_t store_state_growth_bytes(struct store_state *state) {
    uint64_t bytes = store__env_free_bytes(state->env) / 2;
    return bytes > 0 ? bytes : 1;
}

uint64_t store_state_file_bytes(struct store_state *state) {
    return store__env_file_bytes(state->env);
}
