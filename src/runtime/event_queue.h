/* The event queue: any thread puts events in, and the loop takes them out in the same order. Only
 * the loop waits.
 *
 * While the loop sleeps, the thread that queued an event may run the replica itself, one step on
 * all that is queued. This saves a wake-up, and what the replica sends leaves at once. Only one
 * thread runs the replica at a time, and each sees all that the one before it did. If an event is
 * queued that only the loop can handle, the loop is woken instead.
 *
 * An event lies in memory of whoever posts it, so the queue is never full. The number of events is
 * bounded where they are made: REQUESTS_MAX calls, one completion for each batch, flush and cut. */
#ifndef PHALANX_RUNTIME_EVENT_QUEUE_H
#define PHALANX_RUNTIME_EVENT_QUEUE_H

#include "os/clock.h"
#include "replica/replica.h"

#include <pthread.h>

/* Runs one step of the replica on these events. Returns the time at which the loop must be
 * awake. */
typedef uint64_t event_queue_step(void *context, struct replica_events *events);

/*   AWAKE    -> ASLEEP     no events
 *   ASLEEP   -> AWAKE      a thread wakes the loop, or its deadline has come
 *   ASLEEP   -> BORROWED   another thread runs the replica
 *   BORROWED -> ASLEEP     that thread is done, and has set the next deadline
 *   BORROWED -> AWAKE      that thread is done, and more events have come
 *   BORROWED -> WAITING    the loop's deadline has come meanwhile
 *   WAITING  -> AWAKE      that thread is done */
enum event_queue_loop {
    EVENT_QUEUE_AWAKE,    /* the loop runs the replica, and looks into the queue before it sleeps */
    EVENT_QUEUE_ASLEEP,   /* the loop waits for events */
    EVENT_QUEUE_BORROWED, /* the loop sleeps, another thread runs the replica */
    EVENT_QUEUE_WAITING,  /* the loop is awake, and waits for that thread */
};

/* What steps have taken, on whichever thread they ran. */
struct event_queue_busy {
    uint64_t wall_ns;
    uint64_t cpu_ns;
};

struct event_queue {
    pthread_mutex_t mutex;
    int timer; /* a timerfd that wakes the loop; the thread that ran the replica last sets it */
    struct replica_events events;
    size_t loop_count; /* events that only the loop can handle */
    bool is_closed;    /* refuses requests */
    enum event_queue_loop loop;
    uint64_t wake_ms;          /* when the timer wakes the sleeping loop */
    event_queue_step *replica; /* NULL: only the loop runs the replica */
    void *context;             /* for `replica` */
    /* These two belong to the thread that runs the replica. */
    struct event_queue_busy busy;  /* since the start, without the present step */
    struct event_queue_busy began; /* the clocks when that began; 0 before the first */
};

void event_queue_init(struct event_queue *event_queue);
void event_queue_close(struct event_queue *event_queue);

/* ---- Putting: any thread --------------------------------------------------------------------- */

void event_queue_post(struct event_queue *event_queue, struct replica_event *event);
/* The same for a client's request. STATUS_UNAVAILABLE after event_queue_refuse(). */
enum status event_queue_post_request(struct event_queue *event_queue, struct replica_event *event);

/* The same, without waking the loop: the caller calls event_queue_run_or_wake() soon. */
void event_queue_put(struct event_queue *event_queue, struct replica_event *event);
enum status event_queue_put_request(struct event_queue *event_queue, struct replica_event *event);

/* Handle the queued events: run the replica on this thread, or wake the loop. Does nothing if
 * the queue is empty. The caller holds no lock, and the replica must not wait for the caller's
 * thread. */
void event_queue_run_or_wake(struct event_queue *event_queue);
bool event_queue_has_events(struct event_queue *event_queue);

/* ---- The loop's ------------------------------------------------------------------------------ */

/* Wait for events, until `deadline_ms` at the latest, and take all. */
void event_queue_take(struct event_queue *event_queue, uint64_t deadline_ms,
                      struct replica_events *ret_events);

/* From now on other threads may run `replica` while the loop sleeps; NULL: none may. */
void event_queue_lend(struct event_queue *event_queue, event_queue_step *replica, void *context);

/* The time of all finished steps. The loop's lasts from one event_queue_take() to the next. */
struct event_queue_busy event_queue_busy(const struct event_queue *event_queue);

/* Refuse requests from now on. */
void event_queue_refuse(struct event_queue *event_queue);

#endif
