/* Waits until the process has used CPU time, so that a thread which polls is quiet when the others
 * are. It belongs to the thread that initializes it. */
#ifndef PHALANX_CPU_TIMER_H
#define PHALANX_CPU_TIMER_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct cpu_timer {
    timer_t id;
    bool is_open; /* false: the system has no such timer, and waits end at once */
};

void cpu_timer_init(struct cpu_timer *timer);
void cpu_timer_close(struct cpu_timer *timer);

/* Returns once all threads together have used `cpu_ms` more, after `wait_ms_max`, or earlier. */
void cpu_timer_wait(const struct cpu_timer *timer, uint64_t cpu_ms, uint64_t wait_ms_max);

/* Ends the current or the next wait of `thread`. From any thread. */
void cpu_timer_interrupt(pthread_t thread);

#endif
