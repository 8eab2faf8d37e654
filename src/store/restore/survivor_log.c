/* The log of a survivor. Its meta records are read without LMDB, which would write a lock file. */
#include "base/sha256.h"
#include "base/wire.h"
#include "store/restore.h"
#include "store/restore/survivor.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

struct head_reading {
    struct store_log_head head;
    unsigned found; /* a bit for each enum store_log_meta */
    bool is_version_1;
    uint64_t family;
};

static enum status decode_meta(unsigned meta, struct bytes record, struct store_log_head *head) {
    switch (meta) {
    case STORE_LOG_IDENTITY: return store__log_identity_decode(record, &head->identity);
    case STORE_LOG_CUT: return store__log_cut_decode(record, &head->cut);
    case STORE_LOG_STATE: return store__log_state_decode(record, &head->state_generation);
    case STORE_LOG_SEGMENTS: return store__log_segments_decode(record, &head->segments);
    default: return STATUS_OK; /* votes and starts mean nothing to a new cluster */
    }
}

/* 0: the record is not a valid STORE_RELATED_NOTE, or it describes a conversion. */
static uint64_t family_in(struct bytes key, struct bytes record) {
    uint8_t memory[STORE_LOG_NOTE_KEY_BYTES_MAX];
    struct bytes value;
    if (!bytes_equal(key, store__log_note_key(bytes_of_text(STORE_RELATED_NOTE), memory)) ||
        store__log_value_decode(key, record, &value) != STATUS_OK)
        return 0;
    struct wire_reader r = wire_reader_of(value);
    (void)wire_get(&r, SHA256_BYTES);
    uint64_t family = wire_get_u64(&r);
    (void)wire_get(&r, 2 * sizeof(uint64_t)); /* the term and the index */
    return node_conversion_get(&r).count == 0 ? family : 0;
}

static enum status take_meta(void *context, struct bytes key, struct bytes record) {
    struct head_reading *reading = context;
    uint8_t key_memory[STORE_LOG_META_KEY_BYTES];
    uint8_t memory[STORE_LOG_META_BYTES_MAX];
    for (unsigned meta = STORE_LOG_IDENTITY; meta <= STORE_LOG_SEGMENTS; meta++) {
        if (!bytes_equal(key, store__log_meta_key(meta, key_memory)))
            continue;
        reading->found |= 1U << meta;
        reading->is_version_1 |= store__log_record_upgrade(key, &record, memory);
        return decode_meta(meta, record, &reading->head);
    }
    if (reading->family == 0)
        reading->family = family_in(key, record);
    return STATUS_OK;
}

static enum status read_head(struct store_directory *directory, struct head_reading *reading) {
    const unsigned needed = 1U << STORE_LOG_IDENTITY | 1U << STORE_LOG_CUT | 1U << STORE_LOG_STATE |
                            1U << STORE_LOG_SEGMENTS;
    enum status status = store__survivor_walk(directory, "log", take_meta, reading);
    if (status == STATUS_UNSUPPORTED)
        return store__directory_problem(directory, status, "log: a newer version wrote it");
    if (status == STATUS_OK && reading->found != needed)
        return store__directory_problem(directory, STATUS_CORRUPT,
                                        "log/data.mdb: a meta record is missing");
    return status;
}

enum store_format store_directory_format(struct store_directory *directory) {
    struct head_reading reading = {0};
    enum status status = read_head(directory, &reading);
    (void)store__directory_problem(directory, STATUS_OK, "%s", "");
    if (status == STATUS_NOT_FOUND)
        return STORE_FORMAT_NONE;
    if (reading.is_version_1)
        return STORE_FORMAT_1;
    bool is_newer = status == STATUS_UNSUPPORTED && reading.found != 0;
    return is_newer ? STORE_FORMAT_UNKNOWN : STORE_FORMAT_CURRENT;
}

static enum status describe(struct store_log *log, struct store_survivor_info *info) {
    const struct store_log_head *head = &log->head;
    struct store_log_configurations configurations;
    struct stat file;
    info->id = head->identity.id;
    info->cluster_id = head->identity.cluster_id;
    memcpy(info->name, head->identity.name, sizeof info->name);
    info->first_index = log->index.first;
    info->last_index = store__log_index_last(&log->index);
    info->last_term = log->index.count > 0 ? store__log_index_term(&log->index, info->last_index)
                                           : head->cut.term;
    if (log->segment_count > 0 && fstat(store__log_newest(log)->fd, &file) == 0)
        info->written_at_ms = (uint64_t)file.st_mtime * 1000;
    enum status status =
        store__log_configurations(log, &head->cut, info->last_index, &configurations);
    info->configuration = configurations.newest;
    return status;
}

static enum status open_log(struct store_survivor *survivor) {
    struct head_reading reading = {0};
    enum status status = read_head(survivor->directory, &reading);
    if (status != STATUS_OK)
        return status;
    struct store_log *log = survivor->log = calloc(1, sizeof *log);
    if (!log)
        return STATUS_NO_MEMORY;
    CHECK(pthread_mutex_init(&log->mutex, NULL) == 0);
    log->head = reading.head;
    log->is_read_only = true;
    status = store__directory_join(survivor->directory, "log", log->folder);
    if (status == STATUS_OK)
        status = store__log_segments_open(log, survivor->directory);
    survivor->family = reading.family;
    survivor->info.is_version_1 = reading.is_version_1;
    survivor->info.is_log_corrupt = status == STATUS_CORRUPT;
    return status == STATUS_OK || status == STATUS_CORRUPT ? describe(log, &survivor->info)
                                                           : status;
}

enum status store_survivor_open(const char *path, bool is_locked,
                                struct store_survivor **ret_survivor) {
    struct store_survivor *survivor = *ret_survivor = calloc(1, sizeof *survivor);
    CHECK(survivor != NULL);
    enum status status = store__directory_open_existing(path, is_locked, &survivor->directory);
    return status == STATUS_OK ? open_log(survivor) : status;
}

void store_survivor_close(struct store_survivor *survivor) {
    if (!survivor)
        return;
    store_log_close(survivor->log);
    store_directory_close(survivor->directory);
    free(survivor);
}

const struct store_survivor_info *store_survivor_info(const struct store_survivor *survivor) {
    return &survivor->info;
}

const char *store_survivor_problem(const struct store_survivor *survivor) {
    return survivor->directory ? store_directory_problem(survivor->directory) : strerror(errno);
}

enum status store_survivor_entries(struct store_survivor *survivor, raft_index first,
                                   kv_entry_visit *visit, void *context) {
    return store_log_read(survivor->log, first, survivor->info.last_index, visit, context);
}
