/* When a disk will be full, by how its free space shrank in the last minutes. */
#ifndef PHALANX_SERIES_DISK_TREND_H
#define PHALANX_SERIES_DISK_TREND_H

#include <stddef.h>
#include <stdint.h>

/* Ten minutes, a sample every ten seconds. */
#define DISK_TREND_SAMPLE_MS 10000
#define DISK_TREND_SAMPLES ((size_t)61)

/* With fewer, nothing is said. */
#define DISK_TREND_SAMPLES_MIN ((size_t)7)

/* Later than this counts as never. */
#define DISK_TREND_MS_MAX ((uint64_t)365 * 86400 * 1000)

struct disk_sample {
    uint64_t at_ms;
    uint64_t free_bytes;
    uint64_t reclaimable_bytes; /* in use by data that gives way, so its growth does not count */
};

/* Zeroed before its first use. */
struct disk_trend {
    size_t count; /* samples ever taken */
    struct disk_sample samples[DISK_TREND_SAMPLES];
};

/* Take a sample if one is due. */
void disk_trend_add(struct disk_trend *trend, struct disk_sample sample);

/* Milliseconds from the last sample on. NODE_UNKNOWN: never, at this rate, or not known yet. */
uint64_t disk_trend_full_in_ms(const struct disk_trend *trend);

#endif
