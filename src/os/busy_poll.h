/* Polls for a thread's next event for a moment before the thread sleeps.
 *
 * A client with one request in flight leaves the cores idle between the hops of that request, and
 * waking a halted core is slow on a virtual machine. Polling keeps the core awake. It must cost
 * nothing where it gains nothing, so a thread polls only if all of these hold:
 *
 *   - Its events have followed each other closely for a while. Heartbeats and a light load do not.
 *   - No other program has needed the core lately. The thread yields before each look, and a slow
 *     yield makes it rest.
 *   - No other thread of this process is polling.
 *
 * A thread calls busy_poll_await(), sleeps if that fails, and then calls busy_poll_end_wait(). */
#ifndef PHALANX_BUSY_POLL_H
#define PHALANX_BUSY_POLL_H

#include <stdbool.h>
#include <stdint.h>

/* One thread's own. It begins as zeros. The moments are of clock_us(). */
struct busy_poll {
    uint64_t wait_began_at_us;
    uint64_t busy_since_us; /* no long wait has ended since then; 0: before the first wait */
    uint64_t rests_until_us;
};

/* No thread polls before this call. It has no effect on a process with fewer than two cores, or
 * with a CPU quota that polling could use up. */
void busy_poll_enable(void);

/* Begins a wait. Returns true as soon as `has_event` does. False: the thread must sleep. */
bool busy_poll_await(struct busy_poll *poll, bool (*has_event)(void *context), void *context);
void busy_poll_end_wait(struct busy_poll *poll);

/* The CPU time that all threads have spent on looks that found nothing. It is no load. */
uint64_t busy_poll_cpu_us(void);

/* The decisions, with the time as an input. */
bool busy_poll_is_worthwhile(const struct busy_poll *poll, uint64_t now_us);
void busy_poll_note_wait(struct busy_poll *poll, uint64_t began_at_us, uint64_t ended_at_us);
void busy_poll_note_yield(struct busy_poll *poll, uint64_t began_at_us, uint64_t ended_at_us);

#endif
