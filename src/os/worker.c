#include "os/worker.h"

#include "os/clock.h"
#include "os/thread.h"

#include <errno.h>

void worker_start(struct worker *worker, const char *name, void *(*run)(void *context),
                  void *context) {
    worker->is_stopping = false;
    CHECK(pthread_mutex_init(&worker->mutex, NULL) == 0);
    clock_cond_init(&worker->changed);
    worker->thread = thread_start(name, run, context);
}

void worker_stop(struct worker *worker) {
    worker_lock(worker);
    worker->is_stopping = true;
    worker_unlock_and_wake(worker);
    CHECK(pthread_join(worker->thread, NULL) == 0);
    CHECK(pthread_cond_destroy(&worker->changed) == 0);
    CHECK(pthread_mutex_destroy(&worker->mutex) == 0);
}

void worker_lock(struct worker *worker) {
    CHECK(pthread_mutex_lock(&worker->mutex) == 0);
}

void worker_unlock(struct worker *worker) {
    CHECK(pthread_mutex_unlock(&worker->mutex) == 0);
}

/* Signals after unlocking, so that the woken thread finds the mutex free. */
void worker_unlock_and_wake(struct worker *worker) {
    worker_unlock(worker);
    CHECK(pthread_cond_signal(&worker->changed) == 0);
}

void worker_wait(struct worker *worker) {
    CHECK(pthread_cond_wait(&worker->changed, &worker->mutex) == 0);
}

/* The system's timed waits take no moment as far away as UINT64_MAX. */
#define WAIT_MS_MAX ((uint64_t)3600 * 1000)

bool worker_wait_until(struct worker *worker, uint64_t deadline_ms) {
    uint64_t now_ms = clock_ms();
    if (deadline_ms <= now_ms)
        return false;
    uint64_t wait_ms = deadline_ms - now_ms;
    struct timespec until = clock_after(wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX);
    int result = pthread_cond_timedwait(&worker->changed, &worker->mutex, &until);
    CHECK(result == 0 || result == ETIMEDOUT);
    return true;
}

bool worker_sleep(struct worker *worker, uint64_t ms) {
    struct timespec until = clock_after(ms);
    int result = 0;
    worker_lock(worker);
    while (!worker->is_stopping && result == 0)
        result = pthread_cond_timedwait(&worker->changed, &worker->mutex, &until);
    bool is_stopping = worker->is_stopping;
    worker_unlock(worker);
    return !is_stopping;
}
