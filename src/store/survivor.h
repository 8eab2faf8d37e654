/* Reads the data directory of a stopped node, of any version since 1.0, without changing a byte.
 * The node may have been killed at any moment, and the file system may be read-only. */
#ifndef PHALANX_STORE_SURVIVOR_H
#define PHALANX_STORE_SURVIVOR_H

#include "store/store.h"

struct store_survivor;

struct store_survivor_info {
    bool is_version_1;
    uint64_t id;
    uint64_t cluster_id; /* 0: the node never belonged to a cluster */
    char name[NAME_BYTES_MAX];
    struct raft_configuration configuration; /* the newest in its log */
    raft_index first_index;
    raft_index last_index;
    raft_term last_term;
    bool is_log_corrupt;    /* beyond last_index; store_survivor_problem() says where */
    uint64_t written_at_ms; /* wall-clock time of the last write to the log */
};

/* `is_locked`: this process holds the directory's lock. Otherwise servers are locked out until the
 * survivor is closed. Close it after a failure too; store_survivor_problem() says more.
 *
 * STATUS_BUSY         a server has it open.
 * STATUS_NOT_FOUND    it has no log.
 * STATUS_CORRUPT      the log's meta records are corrupt.
 * STATUS_UNSUPPORTED  a newer version wrote it. */
enum status store_survivor_open(const char *path, bool is_locked,
                                struct store_survivor **ret_survivor);
void store_survivor_close(struct store_survivor *survivor);

const struct store_survivor_info *store_survivor_info(const struct store_survivor *survivor);
const char *store_survivor_problem(const struct store_survivor *survivor);

/* Read and check the whole state. `ret_bytes` is the size of its records. STATUS_CORRUPT. */
enum status store_survivor_check(struct store_survivor *survivor, struct kv_meta *ret_meta,
                                 uint64_t *ret_bytes);

/* The revision of the last flush, even if the rest of the state is corrupt. STATUS_CORRUPT. */
enum status store_survivor_revision(struct store_survivor *survivor, int64_t *ret_revision);

/* Treat the state as empty from now on, for a log that begins with entry 1. */
void store_survivor_ignore_state(struct store_survivor *survivor);

/* store_log_read() from `first` to the last entry, committed or not. */
enum status store_survivor_entries(struct store_survivor *survivor, raft_index first,
                                   kv_entry_visit *visit, void *context);

/* Which version wrote a directory. Changes nothing, unlike store_log_open(). */
enum store_format {
    STORE_FORMAT_NONE,    /* it has no log */
    STORE_FORMAT_CURRENT, /* or corrupt, which store_log_open() handles */
    STORE_FORMAT_1,
    STORE_FORMAT_UNKNOWN,
};
enum store_format store_directory_format(struct store_directory *directory);

#endif
