/* Reads etcd's write-ahead log and applies it. No I/O, and the files are not trusted.
 *
 * etcd commits its database every 100 ms and does not sync a mere change of the commit index. So
 * acknowledged writes may lie beyond both, and every entry of the log counts.
 *
 * Statuses and `failure` as in database.h. */
#ifndef PHALANX_ETCD_DATA_WAL_H
#define PHALANX_ETCD_DATA_WAL_H

#include "etcd_data/database.h"

struct etcd_entry {
    raft_index index;
    raft_term term;
    bool is_member_change;
    struct bytes data; /* borrowed from its file */
};

/* Zero-initialize this struct, then set `first_wanted`. */
struct etcd_wal {
    raft_index first_wanted;    /* of earlier entries, only member changes are kept */
    struct etcd_entry *entries; /* in order, with a gap where a snapshot was received */
    size_t count;
    size_t capacity;
    uint64_t member_id;
    uint64_t cluster_id;
    raft_index last_index;
    raft_term last_term;
    raft_index commit_index;
    struct etcd_entry snapshot;      /* index and term of the newest committed snapshot */
    struct etcd_entry next_snapshot; /* the last snapshot read, which may not be committed yet */
    struct node_conversion snapshot_members, next_members; /* of these two; empty before 3.5 */
    bool has_requests; /* the log has more than a new directory's member changes */
    bool has_v2_keys;
    bool is_torn; /* the last write was interrupted, so it was never acknowledged */
    uint32_t crc; /* over the data of all records */
};

/* Read the next file, which is borrowed until the WAL is closed. Only the last one may end in an
 * interrupted write. After STATUS_CORRUPT the WAL has what came before the corruption. */
enum status etcd_wal_read(struct etcd_wal *wal, struct bytes file, bool is_last,
                          struct failure *failure);
void etcd_wal_close(struct etcd_wal *wal);

/* Replace the database's members with Raft's: those of the last snapshot, updated by the applied
 * changes since. The database's own list can hold members that a restore or --force-new-cluster has
 * dropped. etcd 3.4 keeps a snapshot's members only in the .snap file of that snapshot, given as
 * `snapshot_file`. If that file is needed but missing or invalid, the database's list stays. */
void etcd_wal_correct_members(const struct etcd_wal *wal, struct bytes snapshot_file,
                              struct etcd_database *database);

/* Returns the database's members, updated by the WAL's unapplied membership changes. */
struct node_conversion etcd_wal_members(const struct etcd_wal *wal,
                                        const struct etcd_database *database);

/* Give the entry the effect that it has in etcd. Requests that etcd denied are in the log too, and
 * have none. STATUS_UNSUPPORTED: the effect cannot be reproduced exactly. */
enum status etcd_entry_apply(const struct etcd_entry *entry, const struct etcd_target *target,
                             struct failure *failure);

#endif
