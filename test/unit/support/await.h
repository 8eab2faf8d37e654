/* Waits for another thread. One that hangs ends the program, and names what it waited for. */
#ifndef PHALANX_TEST_AWAIT_H
#define PHALANX_TEST_AWAIT_H

#include <pthread.h>
#include <time.h>

/* Polls `condition`. */
#define AWAIT(condition) \
    for (struct await wait_ = await_begin(#condition, __FILE__, __LINE__); !(condition);) \
    await_pause(&wait_)

/* The caller holds `mutex`, and other threads signal `changed` when `condition` may hold. */
#define AWAIT_LOCKED(condition, changed, mutex) \
    for (struct await wait_ = await_begin(#condition, __FILE__, __LINE__); !(condition);) \
    await_signal(&wait_, changed, mutex)

struct await {
    const char *condition;
    const char *file;
    int line;
    struct timespec deadline; /* on CLOCK_MONOTONIC, which no test replaces */
};

struct await await_begin(const char *condition, const char *file, int line);
void await_pause(const struct await *wait);
void await_signal(const struct await *wait, pthread_cond_t *changed, pthread_mutex_t *mutex);

#endif
