/* The log writer: one thread that writes and syncs what the loop hands it. All waiting batches go
 * into one synced write (group commit). Between writes it cuts the log, one slice at a time. */
#ifndef PHALANX_RUNTIME_LOG_WRITER_H
#define PHALANX_RUNTIME_LOG_WRITER_H

#include "base/durations.h"
#include "replica/replica.h"
#include "runtime/event_queue.h"
#include "store/store.h"

struct log_writer;

/* Any other write to the log's store. It follows the batches and jobs that were handed over before
 * it. `write` runs on the writer's thread; then `done` is queued for the loop. After
 * STATUS_DISK_FULL nothing has changed, and `done` must handle it; any other failure ends the
 * process. */
struct log_job {
    STAILQ_ENTRY(log_job) link;
    enum status (*write)(struct log_job *job, struct store_log *log);
    struct replica_event *done;
    enum status status;
};
STAILQ_HEAD(log_jobs, log_job);

/* Starts the thread. Borrows the store and the event queue. `next` is the index after the last
 * entry. */
enum status log_writer_new(struct store_log *log, raft_index next, struct event_queue *event_queue,
                           struct log_writer **ret_writer);

/* Finishes all work that was handed over, and joins the thread. */
void log_writer_free(struct log_writer *writer);

/* The replica's ports for the log; `writer` is a struct log_writer. From the loop; they do not
 * wait. Batches and cuts come back through the event queue. */
void log_writer_submit(void *writer, struct replica_batch *batch);
void log_writer_cut(void *writer, struct replica_cut *cut);
void log_writer_commit(void *writer, raft_index index);
enum status log_writer_read(void *writer, raft_index first, raft_index last, kv_entry_visit *visit,
                            void *visitor);

/* Also from the loop: hand over a job, which belongs to the writer until its `done` comes. After a
 * job that installs a snapshot, no batch may follow before that job is done: see
 * store_log_install(). */
void log_writer_do(struct log_writer *writer, struct log_job *job);

/* On the writer's thread, in a job that replaced the log: the index that the next entry must
 * have. */
void log_writer_restart(struct log_writer *writer, raft_index next);

/* log_writer_syncs(): durations of the synced writes. log_writer_take_worst_us(): the longest one
 * since its last call, in microseconds. log_writer_present_us(): how long the present one has taken
 * so far; 0: there is none. Any thread. */
const struct durations *log_writer_syncs(const struct log_writer *writer);
uint64_t log_writer_take_worst_us(struct log_writer *writer);
uint64_t log_writer_present_us(const struct log_writer *writer);

/* Check whether a client's write still fits on the disk; the answer comes back in `room` through
 * the event queue. Any thread, but only one check at a time. */
void log_writer_check_room(struct log_writer *writer, struct replica_room *room);

#endif
