#include "os/log_tail.h"

#include <sched.h>
#include <stdio.h>

/* Who holds the lock copies a line, or looks through all of them. After so many tries, this is a
 * signal handler that has interrupted the holder. */
#define TRIES_MAX 10000

struct ring {
    uint64_t count; /* lines ever added */
    struct log_tail_line lines[LOG_TAIL_LINES];
};

static atomic_flag lock = ATOMIC_FLAG_INIT;
static uint64_t last_id;
static struct ring rings[2]; /* the second: warnings and errors */

static bool try_lock(void) {
    for (int i = 0; i < TRIES_MAX; i++) {
        if (!atomic_flag_test_and_set_explicit(&lock, memory_order_acquire))
            return true;
        (void)sched_yield(); /* cannot fail */
    }
    return false;
}

static void unlock(void) {
    atomic_flag_clear_explicit(&lock, memory_order_release);
}

void log_tail_add(enum log_level level, uint64_t unix_ms, const char *text) {
    struct ring *ring = &rings[level >= LOG_LEVEL_WARN];
    if (!try_lock())
        return;
    struct log_tail_line *line = &ring->lines[ring->count++ % LOG_TAIL_LINES];
    last_id = unix_ms * 1000 > last_id ? unix_ms * 1000 : last_id + 1;
    line->id = last_id;
    line->level = level;
    snprintf(line->text, sizeof line->text, "%s", text);
    unlock();
}

/* The earlier one of `found` and what the ring has; NULL: nothing was found yet. */
static const struct log_tail_line *find(const struct ring *ring, uint64_t after,
                                        enum log_level level, const struct log_tail_line *found) {
    for (size_t i = 0; i < LOG_TAIL_LINES && i < ring->count; i++) {
        const struct log_tail_line *line = &ring->lines[i];
        if (line->id > after && line->level >= level && (!found || line->id < found->id))
            found = line;
    }
    return found;
}

bool log_tail_next(uint64_t after, enum log_level level, struct log_tail_line *ret_line) {
    if (!try_lock())
        return false;
    const struct log_tail_line *found = find(&rings[0], after, level, NULL);
    found = find(&rings[1], after, level, found);
    if (found)
        *ret_line = *found;
    unlock();
    return found != NULL;
}
