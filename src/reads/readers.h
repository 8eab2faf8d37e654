/* The threads that run large reads, and the queues before them.
 *
 *   new --> waits for a thread --> runs on a pin --> has responded
 *                                    |       ^
 *                                    v       |
 *                                 waits for memory
 *
 * A read that waits holds neither a pin nor memory. It sees the state at which it last runs, which
 * is linearizable too: that moment lies between its read index and its response.
 *
 * A write with a large response waits for memory in the same queue, and returns to the replica.
 *
 * An inspection (kv/inspect.h) has a small response, which the replica sends after the run.
 *
 * Every function belongs to the thread that runs the replica. */
#ifndef PHALANX_READS_READERS_H
#define PHALANX_READS_READERS_H

#include "rpc/server/large_reply.h"
#include "runtime/event_queue.h"
#include "runtime/state_ref.h"

struct readers;

struct readers_config {
    struct event_queue *event_queue;
    struct state_refs *states;
    /* Returns NULL for the server's own requests. Among those, the threads run only inspections. */
    struct rpc_call *(*call_of)(struct replica_request *request);
    size_t retained_bytes_max; /* no read starts while pinned flushed memtables exceed this */
};

/* Threads start when they are first needed. STATUS_NO_MEMORY. */
enum status readers_new(const struct readers_config *config, struct readers **ret_readers);
/* The readers must not be busy. This function and the next two accept NULL. */
void readers_free(struct readers *readers);
bool readers_are_busy(const struct readers *readers);
/* Reads that have not finished a few seconds from now are refused. */
void readers_stop(struct readers *readers);

struct replica_read_ports readers_ports(struct readers *readers);

/* Call this after each run of the replica. `state` is what the replica's state machine reads. */
void readers_run(struct readers *readers, struct replica *replica, struct state_ref *state);
uint64_t readers_deadline_ms(const struct readers *readers);

#endif
