/* When leases end. Only a ready leader knows: it counts on a clock of its own, renews leases
 * without an entry in the log, and revokes those that have run out by a command.
 *
 * A new leader gives a lease its full TTL, unless the state has a checkpoint of its end. The leader
 * checkpoints leases that are not being renewed, and all of them before a transfer. A renewal
 * takes effect only once the removal of the checkpoint is committed, so no lease ends early:
 *
 *     NONE --idle, or transfer--> CURRENT --renewal--> OUTDATED --removal proposed--> NONE
 *
 * The table holds the leases of the applied state, and is empty on a node that does not lead. */
#ifndef PHALANX_REPLICA_LEASES_H
#define PHALANX_REPLICA_LEASES_H

#include "kv/kv.h"

#include <bsd/sys/tree.h>

/* A lease with at least this TTL is checkpointed once it has been idle for LEASE_IDLE_MS. One that
 * was renewed before will probably be renewed again: it has half its TTL, up to the maximum. */
#define LEASE_LONG_TTL_S 10
#define LEASE_IDLE_MS UINT64_C(5000)
#define LEASE_IDLE_MS_MAX UINT64_C(300000)

/* A lease whose time is over gets at most this much more while a renewal of it is waiting. */
#define LEASE_SPARED_MS_MAX ((uint64_t)REQUEST_WAIT_MS_MAX)

/* As of the end of the leader's log. */
enum lease_checkpoint {
    LEASE_CHECKPOINT_NONE,
    LEASE_CHECKPOINT_CURRENT,
    LEASE_CHECKPOINT_OUTDATED
};

struct lease_timer {
    RB_ENTRY(lease_timer) by_id;
    RB_ENTRY(lease_timer) by_end;
    RB_ENTRY(lease_timer) by_due;
    int64_t id;
    int64_t ttl_s;            /* as granted */
    raft_index granted_index; /* of the command */
    uint64_t ends_ms;         /* on that clock */
    bool is_ending;           /* a command that revokes it is on its way */
    enum lease_checkpoint checkpoint;
    uint64_t due_at_ms;          /* when to write or remove the checkpoint; UINT64_MAX: never */
    raft_index removal_index;    /* of the entry that last removed it */
    raft_index revocation_index; /* of a committed entry that may revoke it; 0: none is known */
    uint64_t spared_until_ms;    /* 0: its time is not over */
};

RB_HEAD(leases_by_id, lease_timer);
RB_HEAD(leases_by_end, lease_timer);
RB_HEAD(leases_by_due, lease_timer);

struct leases {
    struct leases_by_id by_id;
    struct leases_by_end by_end; /* without those that are ending */
    struct leases_by_due by_due; /* without those that are never due */
    size_t checkpoint_count;     /* of current ones */
    raft_index scanned_index;    /* up to here, the timers know the entries that revoke them */
};

void leases_init(struct leases *leases);
void leases_clear(struct leases *leases);

/* A lease that was just granted, or that this leader has found. It ends after `left_ms`.
 * STATUS_NO_MEMORY: nothing changed. */
enum status leases_add(struct leases *leases, const struct kv_lease *lease, uint64_t now_ms,
                       uint64_t left_ms);
struct lease_timer *leases_find(struct leases *leases, int64_t id); /* NULL: none */
void leases_remove(struct leases *leases, int64_t id);

/* Gives the lease its full time again, and returns that in seconds. 0: it is ending, or has a
 * checkpoint, which is now due to be removed. */
int64_t leases_renew(struct leases *leases, struct lease_timer *timer, uint64_t now_ms);

/* A renewal of it is waiting. If its time is over, it gets a little more, up to the maximum. */
void leases_spare(struct leases *leases, struct lease_timer *timer, uint64_t now_ms);

/* Whole seconds left, from the first moment fewer than granted, as in etcd; 0 until its
 * revocation is applied. -1: there is no such lease. */
int64_t leases_left_s(struct leases *leases, int64_t id, uint64_t now_ms);

/* The lease that ends next; NULL: none. */
struct lease_timer *leases_first(const struct leases *leases);
struct lease_timer *leases_next(struct lease_timer *timer);

/* The same in the order of `due_at_ms`. */
struct lease_timer *leases_first_due(const struct leases *leases);
struct lease_timer *leases_next_due(struct lease_timer *timer);

/* The entry `index` writes the lease's checkpoint, or removes an outdated one. */
void leases_checkpointed(struct leases *leases, struct lease_timer *timer, raft_index index,
                         uint64_t now_ms);

/* A lease whose time is over, and that is not being revoked yet; NULL: none. */
struct lease_timer *leases_ended(const struct leases *leases, uint64_t now_ms);

/* It is being revoked, or the attempt failed: it gets a little more time. */
void leases_end(struct leases *leases, struct lease_timer *timer);
void leases_retry(struct leases *leases, struct lease_timer *timer, uint64_t at_ms);

#endif
