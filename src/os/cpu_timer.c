#include "os/cpu_timer.h"

#include <signal.h>
#include <unistd.h>

/* Ignored by default, so it does no harm before the thread has blocked it. */
#define SIGNAL SIGURG

#ifndef sigev_notify_thread_id /* older glibc lacks the name */
#define sigev_notify_thread_id _sigev_un._tid
#endif

static sigset_t signal_set(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGNAL);
    return set;
}

static struct timespec timespec_of(uint64_t ms) {
    return (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
}

void cpu_timer_init(struct cpu_timer *timer) {
    const sigset_t set = signal_set();
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGNAL};
    event.sigev_notify_thread_id = gettid();
    timer->is_open = pthread_sigmask(SIG_BLOCK, &set, NULL) == 0 &&
                     timer_create(CLOCK_PROCESS_CPUTIME_ID, &event, &timer->id) == 0;
}

void cpu_timer_close(struct cpu_timer *timer) {
    if (timer->is_open)
        (void)timer_delete(timer->id); /* cannot fail for an existing timer */
}

void cpu_timer_wait(const struct cpu_timer *timer, uint64_t cpu_ms, uint64_t wait_ms_max) {
    const sigset_t set = signal_set();
    const struct itimerspec once = {.it_value = timespec_of(cpu_ms)};
    const struct timespec timeout = timespec_of(wait_ms_max);
    if (timer->is_open && timer_settime(timer->id, 0, &once, NULL) == 0)
        (void)sigtimedwait(&set, NULL, &timeout); /* every outcome ends the wait */
}

void cpu_timer_interrupt(pthread_t thread) {
    (void)pthread_kill(thread, SIGNAL); /* on failure, the thread's wait times out */
}
