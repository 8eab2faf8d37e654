/* The clocks of the process: one for the replica's time, one to measure durations, one for timed
 * waits. */
#ifndef PHALANX_CLOCK_H
#define PHALANX_CLOCK_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

/* Milliseconds on CLOCK_BOOTTIME. It also counts the time in which the machine was suspended, which
 * elections and leases must know about. */
uint64_t clock_ms(void);

/* Microseconds on a monotonic clock, to measure how long something takes. */
uint64_t clock_us(void);

/* The CPU time of the calling thread. */
uint64_t clock_thread_cpu_ns(void);

/* Milliseconds since 1970, for display only. */
uint64_t clock_unix_ms(void);

/* A condition variable whose timed waits use CLOCK_MONOTONIC. clock_after() gives their
 * deadline. */
void clock_cond_init(pthread_cond_t *cond);
struct timespec clock_after(uint64_t wait_ms);

#endif
