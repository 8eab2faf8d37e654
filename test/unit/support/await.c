#include "support/await.h"

#include "base/check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PATIENCE_S 120
#define POLL_US 100

static struct timespec now(void) {
    struct timespec time;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &time) == 0);
    return time;
}

/* A cmocka failure would go on to the next case, with the caller's mutex still locked. */
static _Noreturn void give_up(const struct await *wait) {
    fprintf(stderr, "%s:%d: not within %d s: %s\n", wait->file, wait->line, PATIENCE_S,
            wait->condition);
    abort();
}

struct await await_begin(const char *condition, const char *file, int line) {
    return (struct await){condition, file, line, {.tv_sec = now().tv_sec + PATIENCE_S}};
}

void await_pause(const struct await *wait) {
    if (now().tv_sec >= wait->deadline.tv_sec)
        give_up(wait);
    usleep(POLL_US);
}

void await_signal(const struct await *wait, pthread_cond_t *changed, pthread_mutex_t *mutex) {
    if (pthread_cond_clockwait(changed, mutex, CLOCK_MONOTONIC, &wait->deadline) == ETIMEDOUT)
        give_up(wait);
}
