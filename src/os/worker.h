/* A thread with a mutex, a condition variable and a flag to stop it: what most threads that work in
 * the background have in common. */
#ifndef PHALANX_WORKER_H
#define PHALANX_WORKER_H

#include "base/check.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct worker {
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed; /* on CLOCK_MONOTONIC */
    bool is_stopping;       /* under the mutex */
};

/* Run `run(context)` on a thread of its own, with this name (thread.h). */
void worker_start(struct worker *worker, const char *name, void *(*run)(void *context),
                  void *context);

/* Ask the thread to end, and wait for it. */
void worker_stop(struct worker *worker);

void worker_lock(struct worker *worker);
void worker_unlock(struct worker *worker);

/* Unlock after a change that the thread waits for. */
void worker_unlock_and_wake(struct worker *worker);

/* On the thread, locked: wait for a change. */
void worker_wait(struct worker *worker);
/* The same until `deadline_ms` of clock_ms() at the latest. False: it has passed. */
bool worker_wait_until(struct worker *worker, uint64_t deadline_ms);

/* On the thread, unlocked: false when it was asked to stop in the meantime. */
bool worker_sleep(struct worker *worker, uint64_t ms);

#endif
