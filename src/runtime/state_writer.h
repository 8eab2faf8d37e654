/* The state writer: one thread that writes immutable memtables to the state's store. */
#ifndef PHALANX_RUNTIME_STATE_WRITER_H
#define PHALANX_RUNTIME_STATE_WRITER_H

#include "replica/replica.h"
#include "runtime/event_queue.h"
#include "runtime/log_writer.h"
#include "runtime/state_ref.h"

struct state_writer;

/* Starts the thread. Borrows the states, the event queue and the log writer, which completes each
 * check of disk space. */
enum status state_writer_new(struct state_refs *states, struct event_queue *event_queue,
                             struct log_writer *log_writer, struct state_writer **ret_writer);

/* Finishes all work that was handed over, and joins the thread. Before log_writer_free(). */
void state_writer_free(struct state_writer *writer);

/* Durations of the synced writes. */
const struct durations *state_writer_syncs(const struct state_writer *writer);

/* The replica's ports for the state; `writer` is a struct state_writer. From the loop; they do not
 * wait. Each argument comes back through the event queue. */
void state_writer_flush(void *writer, struct replica_flush *flush);
void state_writer_check_room(void *writer, struct replica_room *room);

/* Runs `function` on the writer's thread, between two transactions, and waits for it. One caller at
 * a time, and never the loop. */
void state_writer_call(struct state_writer *writer, void (*function)(void *context), void *context);

#endif
