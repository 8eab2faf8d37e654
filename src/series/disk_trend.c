#include "series/disk_trend.h"

#include "node/node_report.h"

/* `age` 0 is the last sample. */
static const struct disk_sample *sample_at(const struct disk_trend *trend, size_t age) {
    return &trend->samples[(trend->count - 1 - age) % DISK_TREND_SAMPLES];
}

void disk_trend_add(struct disk_trend *trend, struct disk_sample sample) {
    if (trend->count > 0 && sample.at_ms - sample_at(trend, 0)->at_ms < DISK_TREND_SAMPLE_MS)
        return;
    trend->samples[trend->count++ % DISK_TREND_SAMPLES] = sample;
}

/* How long `free_bytes` last if they shrink as between these two samples. */
static uint64_t lasts_ms(uint64_t free_bytes, const struct disk_sample *from,
                         const struct disk_sample *to) {
    uint64_t before_bytes = from->free_bytes + from->reclaimable_bytes;
    uint64_t after_bytes = to->free_bytes + to->reclaimable_bytes;
    if (after_bytes >= before_bytes)
        return NODE_UNKNOWN;
    double lost_bytes = (double)(before_bytes - after_bytes);
    double left_ms = (double)free_bytes / lost_bytes * (double)(to->at_ms - from->at_ms);
    return left_ms < (double)DISK_TREND_MS_MAX ? (uint64_t)left_ms : NODE_UNKNOWN;
}

/* Logs and other files grow in steps, and shrink. So the space must have shrunk in both halves of
 * the window, and the half in which it shrank less counts. */
uint64_t disk_trend_full_in_ms(const struct disk_trend *trend) {
    size_t kept = trend->count < DISK_TREND_SAMPLES ? trend->count : DISK_TREND_SAMPLES;
    if (kept < DISK_TREND_SAMPLES_MIN)
        return NODE_UNKNOWN;
    const struct disk_sample *last = sample_at(trend, 0);
    const struct disk_sample *middle = sample_at(trend, kept / 2);
    uint64_t before_ms = lasts_ms(last->free_bytes, sample_at(trend, kept - 1), middle);
    uint64_t lately_ms = lasts_ms(last->free_bytes, middle, last);
    return before_ms > lately_ms ? before_ms : lately_ms;
}
