/* A histogram of durations with fixed buckets, cheap enough to record every single one.
 *
 * There are two buckets for each power of two, from one microsecond to 16 seconds, so a quantile is
 * within a third of the true value and mostly much closer. Any number of threads may add at once,
 * without a lock. */
#ifndef PHALANX_DURATIONS_H
#define PHALANX_DURATIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* The last bucket has no upper end. */
#define DURATIONS_POWERS 24
#define DURATIONS_BUCKETS (2 * DURATIONS_POWERS + 1)

/* The caller zeroes it before the first use. */
struct durations {
    _Atomic uint64_t counts[DURATIONS_BUCKETS];
    _Atomic uint64_t sum_us;
};

struct durations_copy {
    uint64_t counts[DURATIONS_BUCKETS];
    uint64_t sum_us;
};

void durations_add(struct durations *durations, uint64_t us);
/* Record `count` durations of the same length. */
void durations_add_many(struct durations *durations, uint64_t us, uint64_t count);

/* Copy the counters. Durations that other threads add during the copy may be missing from it. */
void durations_read(const struct durations *durations, struct durations_copy *ret_copy);

/* The largest duration that the bucket counts; UINT64_MAX for the last bucket. */
uint64_t durations_bound_us(unsigned bucket);

uint64_t durations_count(const struct durations_copy *copy);

/* UINT64_MAX: nothing was recorded. */
uint64_t durations_mean_us(const struct durations_copy *copy);

/* What was added between two copies. */
void durations_since(const struct durations_copy *now, const struct durations_copy *before,
                     struct durations_copy *ret_difference);

/* The duration that `percent` percent do not exceed, interpolated inside its bucket. UINT64_MAX:
 * nothing was recorded. */
uint64_t durations_quantile_us(const struct durations_copy *copy, unsigned percent);

#endif
