/* The files of one stopped etcd member, or a database file alone. */
#ifndef PHALANX_RECOVERY_ETCD_MEMBER_H
#define PHALANX_RECOVERY_ETCD_MEMBER_H

#include "etcd_data/wal.h"
#include "os/mapped_file.h"
#include "recovery/internal.h"

#define RECOVERY_ETCD_WAY_OUT "Start etcd and use `etcdctl snapshot save`"

struct etcd_member {
    const char *path;
    bool may_be_running;         /* set by the caller: take no lock, and pin what etcd overwrites */
    struct mapped_file file;     /* locked against etcd */
    struct mapped_file received; /* a newer database from the leader, not yet moved into place */
    struct etcd_database database;
    struct mapped_file *wal_files;
    size_t wal_file_count;
    struct etcd_wal wal; /* the entries continue from database.applied_index without a gap */
    uint64_t written_at_ms;
    bool has_v2_keys;
};

/* `member` must be zeroed. The caller closes it, even after a failure. */
enum status recovery__etcd_open(struct recovery *r, const char *path, struct etcd_member *member);
void recovery__etcd_close(struct etcd_member *member);

/* Load one opened member into r->restore (etcd.c). */
enum status recovery__etcd_convert(struct recovery *r, const struct etcd_member *member);

/* STATUS_PRECONDITION, STATUS_DISK_FULL: a server would refuse puts on the state that was loaded
 * for r->target_path (etcd_check.c). */
enum status recovery__check_capacity(struct recovery *r);

#endif
