/* Examines the data directory of an etcd member without changing it. */
#ifndef PHALANX_RECOVERY_ETCD_CHECK_H
#define PHALANX_RECOVERY_ETCD_CHECK_H

#include "recovery/recovery.h"

/* The members in a stopped member's Raft log. `wal_dir` may be NULL. Returns false, and leaves
 * `ret_members` unchanged, if the files cannot be read. */
bool recovery_etcd_members(const char *directory, const char *wal_dir,
                           struct node_conversion *ret_members);

#endif
