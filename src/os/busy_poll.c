#include "os/busy_poll.h"

#include "os/clock.h"
#include "os/cores.h"

#include <sched.h>
#include <stdatomic.h>

/* Covers the gap between two requests of one client on a LAN, or a write to a fast disk. */
#define POLL_US 400

/* A longer wait ends a busy period. It exceeds POLL_US because it may include a slow wake-up. */
#define LONG_WAIT_US (2 * POLL_US)

/* A busy period must last this long before polling begins. At 500 requests/s, hardly any does. */
#define BUSY_US_MIN 5000

/* A yield that takes this long has given a time slice to another program. Beside busy processes,
 * every yield would, and that costs a client four fifths of its throughput. */
#define SLOW_YIELD_US 1500
#define REST_US 1000000

/* The thread that polls can fill one core, and the others need another. */
#define CORES_MIN 2

static bool is_enabled;
static atomic_bool is_polling;
static _Atomic uint64_t wasted_ns;

/* ---- Decisions ------------------------------------------------------------------------------- */

bool busy_poll_is_worthwhile(const struct busy_poll *poll, uint64_t now_us) {
    return poll->busy_since_us != 0 && now_us >= poll->busy_since_us + BUSY_US_MIN &&
           now_us >= poll->rests_until_us;
}

void busy_poll_note_wait(struct busy_poll *poll, uint64_t began_at_us, uint64_t ended_at_us) {
    if (poll->busy_since_us == 0 || ended_at_us >= began_at_us + LONG_WAIT_US)
        poll->busy_since_us = ended_at_us;
}

void busy_poll_note_yield(struct busy_poll *poll, uint64_t began_at_us, uint64_t ended_at_us) {
    if (ended_at_us >= began_at_us + SLOW_YIELD_US)
        poll->rests_until_us = ended_at_us + REST_US;
}

/* ---- Polling --------------------------------------------------------------------------------- */

void busy_poll_enable(void) {
    is_enabled = cores_available("") >= CORES_MIN;
}

/* The look that finds the event does real work, such as reading a socket, so it is not counted. */
static bool look_until(struct busy_poll *poll, bool (*has_event)(void *context), void *context) {
    const uint64_t began_cpu_ns = clock_thread_cpu_ns();
    uint64_t cpu_ns = began_cpu_ns;
    bool is_found = has_event(context); /* a busy thread need not yield */
    for (uint64_t now_us = poll->wait_began_at_us;
         !is_found && now_us < poll->wait_began_at_us + POLL_US; now_us = clock_us()) {
        (void)sched_yield(); /* it cannot fail on Linux */
        busy_poll_note_yield(poll, now_us, clock_us());
        cpu_ns = clock_thread_cpu_ns();
        is_found = has_event(context);
    }
    atomic_fetch_add(&wasted_ns, cpu_ns - began_cpu_ns);
    return is_found;
}

bool busy_poll_await(struct busy_poll *poll, bool (*has_event)(void *context), void *context) {
    poll->wait_began_at_us = clock_us();
    if (!is_enabled || !busy_poll_is_worthwhile(poll, poll->wait_began_at_us) ||
        atomic_exchange(&is_polling, true))
        return false;
    bool is_found = look_until(poll, has_event, context);
    atomic_store(&is_polling, false);
    return is_found;
}

void busy_poll_end_wait(struct busy_poll *poll) {
    busy_poll_note_wait(poll, poll->wait_began_at_us, clock_us());
}

uint64_t busy_poll_cpu_us(void) {
    return atomic_load(&wasted_ns) / 1000;
}
