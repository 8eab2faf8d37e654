/* What the files of this room share. */
#ifndef PHALANX_SNAPSHOTS_INTERNAL_H
#define PHALANX_SNAPSHOTS_INTERNAL_H

#include "snapshots/snapshots.h"

#include <pthread.h>
#include <stdatomic.h>

/* Between nodes at one time, in both directions together; of these, one is received, as a node has
 * one state. And to clients; each holds a read transaction on the state. */
#define SNAPSHOTS_NODES_MAX 4
#define SNAPSHOTS_CLIENTS_MAX 2

/* Requests to defragment. They run one after the other. */
#define SNAPSHOTS_DEFRAGMENTS_MAX 16

enum snapshots_kind {
    SNAPSHOTS_SENT,
    SNAPSHOTS_RECEIVED,
    SNAPSHOTS_STREAMED,
    SNAPSHOTS_DEFRAGMENTED,
    SNAPSHOTS_KINDS
};

struct sending;

struct snapshots {
    struct snapshots_config config;
    struct proof_self proof;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint64_t cluster_id;              /* 0: blank; under the mutex, like the rest */
    raft_id senders[2 * MEMBERS_MAX]; /* whose snapshots are accepted */
    size_t sender_count;              /* 0: everybody's */
    size_t counts[SNAPSHOTS_KINDS];
    bool has_copied; /* a job has left the slot SNAPSHOTS_RECEIVED since snapshots_take_copied() */
    _Atomic raft_index unfit_index; /* of the last snapshot that lacked disk space; 0: none */
    _Atomic uint64_t defragmented_total;
    bool is_stopping;
    LIST_HEAD(, sending) sendings;
};

/* Take a place for one more; false: there is none, or they are stopping. */
MUST_USE bool snapshots__enter(struct snapshots *t, enum snapshots_kind kind);
void snapshots__leave(struct snapshots *t, enum snapshots_kind kind);

/* Start a thread that nobody joins: it leaves its place when it ends. */
enum status snapshots__start(void *(*run)(void *context), void *context);

uint64_t snapshots__cluster(struct snapshots *t);
bool snapshots__is_stopping(struct snapshots *t);

/* etcd_file.c: send the state as a file of etcd. Statuses as for store_snapshot_open() and
 * store_snapshot_each(); STATUS_ABORTED: the client is gone. */
enum status snapshots__send_etcd(struct store_state *state, struct rpc_stream *stream);

/* send.c: cancel what is being sent. Under the mutex. */
void snapshots__cancel(struct snapshots *t);

/* defragment.c: the loop has served or refused its request for a flush. */
void snapshots__defragment_resume(struct replica_snapshot *snapshot, enum status status);

#endif
