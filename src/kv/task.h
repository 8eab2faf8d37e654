/* The command that is being applied. One whose work grows with the data pauses after each step, so
 * that the replica can send heartbeats, serve reads and flush.
 *
 *     authorize ──> write ──> sweep ──> applied: the index and the revision advance
 *
 * Until the end its changes have a revision that no read can ask for. A flush in between stores the
 * entry and its progress with them, as an uncounted record of KV_TABLE_META:
 *
 *     u64 term, payload, the meta before the entry, u8 phase, u32 changes, u64 sweeps left,
 *     the progress of a transaction (txn_plan.h)
 *
 * Work that changed nothing is repeated after a restart. Deletes need no position, since the keys
 * that are left are the ones to delete. */
#ifndef PHALANX_KV_TASK_H
#define PHALANX_KV_TASK_H

#include "kv/permission.h"
#include "kv/revoke.h"
#include "kv/txn_plan.h"

/* Stored, so the numbers never change. */
enum kv_task_phase { KV_TASK_AUTHORIZE = 0, KV_TASK_WRITE = 1, KV_TASK_SWEEP = 2 };

struct kv_task {
    struct raft_entry entry;
    struct kv_command command; /* borrows from the payload */
    bool owns_payload;
    struct kv_meta before;
    enum kv_task_phase phase;
    struct kv_permission_progress permission;
    struct kv_changes changes;
    uint64_t sweeps_left;
    uint64_t skipped_before;          /* view.skipped at the task's start or the last flush */
    struct kv_plan *plan;             /* NULL unless a transaction has begun */
    struct kv_revocation *revocation; /* NULL unless a lease revocation has begun */
    struct kv_response response;
    struct arena memory; /* for all of the above, until the next command */
};

/* Starts on a command, whose payload is borrowed. Statuses as for kv_machine_apply(), here and
 * below. */
enum status kv__task_begin(struct kv_machine *m, const struct raft_entry *entry);
void kv__task_free(struct kv_task *task);

/* Copies the payload, unless the task has done so before. */
enum status kv__task_own_payload(struct kv_task *task);

/* Before a freeze: writes the record of a paused task, or removes that of a finished one. */
enum status kv__task_store(struct kv_machine *m);

/* Loads the task that was flushed with a partial state, and leaves it paused. */
enum status kv__task_load(struct kv_machine *m);

#endif
