/* Reads a survivor's state. A normal start repairs an interrupted flush in the file
 * (state/flush.c). Here the repair applies to the records as they are read: versions that are ahead
 * are left out, or the redo journal is merged in. */
#include "os/mapped_file.h"
#include "store/restore/survivor.h"
#include "store/snapshot/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct walk {
    struct store_survivor *survivor;
    char name[STORE_STATE_NAME_BYTES];
    kv_record_visit *visit; /* NULL: only check */
    void *context;
    bool has_versions_ahead;
    uint8_t first_ahead[KV_VERSIONS_KEY_BYTES];
    uint8_t *journal;
    struct wire_reader unmerged; /* the rest of the journal */
};

static enum status path_of(const struct store_directory *directory, const char *folder,
                           const char *file, char ret_path[PATH_MAX]) {
    char name[2 * STORE_STATE_NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s/%s", folder, file);
    return store__directory_join(directory, name, ret_path);
}

enum status store__survivor_walk(struct store_directory *directory, const char *name,
                                 store_proof_visit *visit, void *context) {
    char path[PATH_MAX];
    struct mapped_file file;
    struct store_proof proof = {.problem = "the disk cannot read it"};
    enum status status = path_of(directory, name, "data.mdb", path);
    if (status == STATUS_OK)
        status = mapped_file_open(path, &file);
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "%s/data.mdb: %s", name,
                                        strerror(errno));
    status = mapped_file_load(&file) ? store__pages_prove(file.bytes, visit, context, &proof)
                                     : STATUS_CORRUPT;
    mapped_file_close(&file);
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "%s/data.mdb: %s", name, proof.problem);
    return STATUS_OK;
}

/* ---- An interrupted flush ------------------------------------------------------------------ */

static enum status read_journal(struct walk *walk, raft_index index) {
    struct store_survivor *survivor = walk->survivor;
    struct store_journal journal = {.is_version_1 = survivor->info.is_version_1};
    char path[PATH_MAX];
    size_t len = 0;
    enum status status = path_of(survivor->directory, walk->name, "flush.journal", path);
    if (status != STATUS_OK || (journal.fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
        return STATUS_CORRUPT;
    status = store__journal_read(&journal, &survivor->state.meta, &walk->journal, &len);
    store__journal_close(&journal);
    walk->unmerged = wire_reader_of(bytes_of(walk->journal, len));
    bool is_other = status == STATUS_OK && survivor->state.meta.applied_index != index;
    return is_other || status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

static enum status take_mark(struct walk *walk, struct bytes body) {
    struct wire_reader r = wire_reader_of(body);
    raft_index mark = wire_get_u64(&r);
    if (mark != STORE_VERSIONS_AHEAD)
        return read_journal(walk, mark);
    walk->has_versions_ahead = true;
    kv__versions_key(kv__stored_revision(&walk->survivor->state.meta), walk->first_ahead);
    return STATUS_OK;
}

static bool is_ahead(const struct walk *walk, struct bytes key) {
    return walk->has_versions_ahead && key.data[0] == KV_TABLE_VERSION &&
           bytes_compare(key, bytes_of(walk->first_ahead, sizeof walk->first_ahead)) >= 0;
}

/* ---- Records ------------------------------------------------------------------------------- */

static enum status pass_on(struct walk *walk, struct bytes key, struct bytes record) {
    struct store_snapshot_info *state = &walk->survivor->state;
    if (key.data[0] != KV_TABLE_META) {
        state->records++;
        state->hash += kv__record_hash(record);
    }
    state->bytes += record.len;
    return walk->visit ? walk->visit(walk->context, key, record) : STATUS_OK;
}

/* Pass on the journal's records up to and including `until`; NULL: all. STATUS_EXISTS: the journal
 * replaces or deletes that key. */
static enum status merge_journal(struct walk *walk, const struct bytes *until) {
    while (walk->unmerged.len > 0) {
        struct wire_reader rest = walk->unmerged;
        struct bytes key, record;
        enum status status = store__journal_next(&rest, &key, &record);
        if (status != STATUS_OK || (until && bytes_compare(key, *until) > 0))
            return status;
        walk->unmerged = rest;
        status = record.data ? pass_on(walk, key, record) : STATUS_OK;
        if (status != STATUS_OK)
            return status;
        if (until && bytes_equal(key, *until))
            return STATUS_EXISTS;
    }
    return STATUS_OK;
}

/* The meta record and the mark sort before all others. */
static enum status take_record(void *context, struct bytes key, struct bytes record) {
    struct walk *walk = context;
    struct kv_meta *meta = &walk->survivor->state.meta;
    struct bytes body;
    enum status status = kv__record_open(key, record, &body);
    if (status != STATUS_OK || is_ahead(walk, key))
        return status;
    if (bytes_equal(key, store__state_meta_key()))
        return walk->survivor->info.is_version_1 ? kv__meta_decode_1(body, meta)
                                                 : kv__meta_decode(body, meta);
    if (bytes_equal(key, store__mark_key()))
        return take_mark(walk, body);
    status = merge_journal(walk, &key);
    if (status == STATUS_EXISTS)
        return STATUS_OK;
    return status == STATUS_OK ? pass_on(walk, key, record) : status;
}

enum status store__survivor_records(struct store_survivor *survivor, kv_record_visit *visit,
                                    void *context) {
    struct walk walk = {.survivor = survivor, .visit = visit, .context = context};
    struct store_snapshot_info *state = &survivor->state;
    *state = (struct store_snapshot_info){
        .version = survivor->info.is_version_1 ? STORE_STREAM_VERSION_1 : STORE_STREAM_VERSION};
    if (survivor->is_state_ignored)
        return STATUS_OK;
    uint64_t generation = survivor->log->head.state_generation;
    enum status status = store__state_current(survivor->directory, generation, &generation);
    store__state_name(generation, walk.name);
    if (status == STATUS_OK)
        status = store__survivor_walk(survivor->directory, walk.name, take_record, &walk);
    if (status == STATUS_OK)
        status = merge_journal(&walk, NULL);
    free(walk.journal);
    if (status == STATUS_OK &&
        (state->records != state->meta.record_count || state->hash != state->meta.hash))
        return store__directory_problem(survivor->directory, STATUS_CORRUPT,
                                        "%s: its records do not match their hash", walk.name);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

enum status store_survivor_check(struct store_survivor *survivor, struct kv_meta *ret_meta,
                                 uint64_t *ret_bytes) {
    enum status status = store__survivor_records(survivor, NULL, NULL);
    if (status == STATUS_OK) {
        *ret_meta = survivor->state.meta;
        *ret_bytes = survivor->state.bytes;
    }
    return status;
}

static enum status stop_walk(void *context, struct bytes key, struct bytes record) {
    (void)context;
    (void)key;
    (void)record;
    return STATUS_STALE;
}

enum status store_survivor_revision(struct store_survivor *survivor, int64_t *ret_revision) {
    enum status status = store__survivor_records(survivor, stop_walk, NULL);
    if (status != STATUS_OK && survivor->state.meta.revision == 0)
        return status;
    *ret_revision = survivor->state.meta.revision;
    return STATUS_OK;
}

void store_survivor_ignore_state(struct store_survivor *survivor) {
    survivor->is_state_ignored = true;
}
