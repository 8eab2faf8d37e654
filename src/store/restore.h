/* The offline builder: makes the data directory of a new cluster, completely or not at all, in
 * bounded memory. Snapshot restore, conversion from etcd and recovery from survivors all use it.
 *
 *     store_restore_open()          the target directory
 *     store_restore_new()
 *     a base, one of
 *         store_restore_write()     a snapshot stream, then store_restore_end_stream()
 *         store_restore_copy()      the state of a stopped node (store/survivor.h)
 *         store_restore_empty()     nothing; kv/load.h fills it
 *     store_restore_apply()         log entries that follow the base, if any
 *     store_restore_bump()          if the history does not continue exactly
 *     store_restore_install()
 *     store_restore_free()
 *
 * The builder has no clock, so no lease expires during a replay, and equal input gives equal
 * states. The node becomes the only voter, with a new identity and a new cluster ID: members of the
 * old cluster cannot talk to it.
 *
 * Until store_restore_install() has succeeded, a server refuses the directory instead of starting
 * empty, also after a kill or a failure. Another restore removes what was left.
 *
 * All calls for one restore come from one thread. Each may return STATUS_DISK_FULL, STATUS_IO or
 * STATUS_NO_MEMORY. After any failure the restore can only be freed. */
#ifndef PHALANX_STORE_RESTORE_H
#define PHALANX_STORE_RESTORE_H

#include "base/failure.h"
#include "kv/load.h"
#include "node/node_conversion.h"
#include "store/store.h"

struct store_restore;

/* store_directory_open() for a restore. A directory without data is marked as being restored before
 * anything else is created in it, and a missing one appears with that mark. */
enum status store_restore_open(const char *path, struct store_directory **ret_directory);

/* `directory` NULL: only check a stream. `name` NULL: the first start names the node.
 *
 * STATUS_BUSY  the directory has a log or a state, or store_directory_set_aside() was
 *              interrupted. */
enum status store_restore_new(struct store_directory *directory, const char *name,
                              struct store_restore **ret_restore);

/* Like store_restore_new(), for a directory that has data. The old data stays in use until
 * store_restore_install() sets it aside. */
enum status store_restore_new_replacing(struct store_directory *directory, const char *name,
                                        struct store_restore **ret_restore);

/* Finish a replacement that was interrupted after the new data was complete; otherwise do nothing.
 * A server calls it before it opens the log. */
enum status store_restore_resume(struct store_directory *directory);

/* A state that is only read and never installed, in an unlinked file in temporary_directory(). */
enum status store_restore_new_scratch(struct store_restore **ret_restore);

void store_restore_free(struct store_restore *restore);

/* After STATUS_DISK_FULL and store_restore_free(): says how much space the restore needs, and what
 * to do. It had read `read_bytes` of `total_bytes` (0: unknown), both uncompressed. */
void store_restore_explain_full_disk(const struct store_directory *directory, uint64_t read_bytes,
                                     uint64_t total_bytes, struct failure *failure);

/* ---- The base ------------------------------------------------------------------------------ */

/* Keep only the users, roles and settings of the base. Such a state cannot be installed. */
void store_restore_omit_keys(struct store_restore *restore);

/* Process the next bytes of a stream. STATUS_CORRUPT: not a snapshot stream, or corrupt.
 * STATUS_UNSUPPORTED: a newer version wrote it. Further calls return the same failure. */
enum status store_restore_write(struct store_restore *restore, struct bytes chunk);
/* STATUS_CORRUPT: the stream is incomplete. */
enum status store_restore_end_stream(struct store_restore *restore,
                                     struct store_snapshot_info *ret_info);

struct store_survivor;
/* `progress` receives each record. STATUS_CORRUPT: as for store_survivor_check(). */
enum status store_restore_copy(struct store_restore *restore, struct store_survivor *survivor,
                               kv_sink *progress, void *context);

enum status store_restore_empty(struct store_restore *restore);

/* ---- Changes, once there is a base --------------------------------------------------------- */

/* Apply the entry after the last applied one. STATUS_CORRUPT: it is another entry, or cannot be
 * decoded. STATUS_UNSUPPORTED: a newer version wrote it. */
enum status store_restore_apply(struct store_restore *restore, const struct raft_entry *entry);

/* For reads, for kv_machine_meta() and for kv/load.h. Call store_restore_make_room() after each
 * change, which invalidates what was borrowed from the machine. */
struct kv_machine *store_restore_machine(struct store_restore *restore);
enum status store_restore_make_room(struct store_restore *restore);

/* Flush the state, and return its size as the storage quota counts it. */
enum status store_restore_measure(struct store_restore *restore, uint64_t *ret_bytes);

/* kv_load_version() into an empty base, before any other change. After the last version, call
 * store_restore_end_versions(). */
enum status store_restore_version(struct store_restore *restore,
                                  const struct kv_loaded_version *version);
enum status store_restore_end_versions(struct store_restore *restore);

/* Add `amount` to the revision and compact there, so that every watcher learns that it has missed
 * changes. Keys keep their revisions. All logins end. STATUS_INVALID: the revision would exceed
 * KV_LOAD_REVISION_MAX. */
enum status store_restore_bump(struct store_restore *restore, int64_t amount);

/* ---- The result ---------------------------------------------------------------------------- */

/* The log's notes for the roles below. Both begin with the digest of the state, without its
 * members. The second continues with three u64: the family, and the term and index of the state;
 * then with node_conversion_put(). */
#define STORE_RESTORED_NOTE "restored"
#define STORE_RELATED_NOTE "related"
/* What the state came from: the cluster (u64; 0: unknown), the revision before the bump (u64), and
 * the arguments of store_restore_set_seal() (u64, u8). */
#define STORE_SOURCE_NOTE "source"

/* For an automatic restore: the rank of its seal, and the voters that its cluster is to have. */
void store_restore_set_seal(struct store_restore *restore, uint64_t seal, size_t voter_count);

/* For the data of one etcd member. It is installed as STORE_RESTORE_RELATED, whatever the role: its
 * family are the conversions of that cluster's members. */
void store_restore_set_conversion(struct store_restore *restore, uint64_t etcd_cluster_id,
                                  const struct node_conversion *conversion);

enum store_restore_role {
    STORE_RESTORE_SHARED, /* nodes that restored equal states bootstrap one cluster together */
    /* The same, and they agree on one state of their family. A family is the survivors of one
     * cluster, or else the states that were equal before their bump. */
    STORE_RESTORE_RELATED,
};

/* Call it after the bump and before changes that other members may not make to their equal states.
 * The state is then installed as STORE_RESTORE_RELATED, in the family that it has now. For
 * STORE_RESTORE_SHARED, that family has only the states that are equal now. */
void store_restore_fix_family(struct store_restore *restore, enum store_restore_role role);

/* After such a change: of the states that were equal, the members take that with the highest sum of
 * ranks. Among the survivors of a cluster, only the newest log counts. */
void store_restore_add_rank(struct store_restore *restore, uint64_t rank);

/* Make the directory usable, durably. The machine is gone afterwards. */
enum status store_restore_install(struct store_restore *restore, enum store_restore_role role);

/* The folder in which a replacement has set the old data aside; empty: none. */
const char *store_restore_aside(const struct store_restore *restore);

/* For an unchanged stream: end it, and install it as STORE_RESTORE_SHARED if there is a
 * directory. */
enum status store_restore_finish(struct store_restore *restore,
                                 struct store_snapshot_info *ret_info);

#endif
