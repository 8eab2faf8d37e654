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
    /* NULL for a request of the server itself, of which only inspections come here. */
    struct rpc_call *(*call_of)(struct replica_request *request);
    size_t retained_bytes_max; /* no read starts while pins keep more of flushed memtables */
};

/* Threads start when they are first needed. STATUS_NO_MEMORY. */
MUST_USE enum status readers_new(const struct readers_config *config, struct readers **ret_readers);
/* Once they are not busy. Like the next two, it accepts NULL. */
void readers_free(struct readers *readers);
bool readers_are_busy(const struct readers *readers);
/* Reads that have not finished a few seconds from now are refused. */
void readers_stop(struct readers *readers);

struct replica_read_ports readers_ports(struct readers *readers);

/* After each run of the replica, whose machine reads `state`. */
void readers_run(struct readers *readers, struct replica *replica, struct state_ref *state);
uint64_t readers_deadline_ms(const struct readers *readers);

#endif
