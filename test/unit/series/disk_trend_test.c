/* When a disk will be full. */
#include "series/disk_trend.h"

#include "node/node_report.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define GIB ((uint64_t)1 << 30)

/* After so many samples, each with `step` bytes less than the one before. */
static void shrink(struct disk_trend *trend, uint64_t *free_bytes, size_t samples, uint64_t step) {
    for (size_t i = 0; i < samples; i++) {
        *free_bytes -= step;
        disk_trend_add(trend, (struct disk_sample){(trend->count + 1) * DISK_TREND_SAMPLE_MS,
                                                   *free_bytes, 0});
    }
}

static void tells_when_a_steady_stream_fills_the_disk(void **state) {
    (void)state;
    struct disk_trend trend = {0};
    uint64_t free_bytes = 161 * GIB;
    shrink(&trend, &free_bytes, 61, GIB);
    assert_int_equal(disk_trend_full_in_ms(&trend), 100 * DISK_TREND_SAMPLE_MS);
    shrink(&trend, &free_bytes, 40, GIB); /* the ring has gone round */
    assert_int_equal(disk_trend_full_in_ms(&trend), 60 * DISK_TREND_SAMPLE_MS);
}

static void says_nothing_before_it_has_seen_enough(void **state) {
    (void)state;
    struct disk_trend trend = {0};
    uint64_t free_bytes = 100 * GIB;
    assert_true(disk_trend_full_in_ms(&trend) == NODE_UNKNOWN);
    shrink(&trend, &free_bytes, DISK_TREND_SAMPLES_MIN - 1, GIB);
    assert_true(disk_trend_full_in_ms(&trend) == NODE_UNKNOWN);
    shrink(&trend, &free_bytes, 1, GIB);
    assert_true(disk_trend_full_in_ms(&trend) != NODE_UNKNOWN);
}

static void takes_one_large_file_for_no_trend(void **state) {
    (void)state;
    struct disk_trend trend = {0};
    uint64_t free_bytes = 100 * GIB;
    shrink(&trend, &free_bytes, 20, 0);
    shrink(&trend, &free_bytes, 1, 10 * GIB);
    shrink(&trend, &free_bytes, 20, 0);
    assert_true(disk_trend_full_in_ms(&trend) == NODE_UNKNOWN);
}

static void counts_only_the_growth_that_does_not_give_way(void **state) {
    (void)state;
    struct disk_trend history = {0};
    struct disk_trend mixed = {0};
    for (uint64_t i = 0; i <= 60; i++) {
        uint64_t at_ms = i * DISK_TREND_SAMPLE_MS;
        disk_trend_add(&history, (struct disk_sample){at_ms, (200 - 2 * i) * GIB, 2 * i * GIB});
        disk_trend_add(&mixed, (struct disk_sample){at_ms, (200 - 2 * i) * GIB, i * GIB});
    }
    assert_true(disk_trend_full_in_ms(&history) == NODE_UNKNOWN);
    assert_int_equal(disk_trend_full_in_ms(&mixed), 80 * DISK_TREND_SAMPLE_MS);
}

static void takes_years_for_never(void **state) {
    (void)state;
    struct disk_trend trend = {0};
    uint64_t free_bytes = 1024 * GIB;
    shrink(&trend, &free_bytes, 61, 4096);
    assert_true(disk_trend_full_in_ms(&trend) == NODE_UNKNOWN);
}

static void takes_no_sample_before_it_is_due(void **state) {
    (void)state;
    struct disk_trend trend = {0};
    disk_trend_add(&trend, (struct disk_sample){5000, GIB, 0});
    disk_trend_add(&trend, (struct disk_sample){5000 + DISK_TREND_SAMPLE_MS - 1, GIB, 0});
    assert_int_equal(trend.count, 1);
    disk_trend_add(&trend, (struct disk_sample){5000 + DISK_TREND_SAMPLE_MS, GIB, 0});
    assert_int_equal(trend.count, 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tells_when_a_steady_stream_fills_the_disk),
        cmocka_unit_test(says_nothing_before_it_has_seen_enough),
        cmocka_unit_test(takes_one_large_file_for_no_trend),
        cmocka_unit_test(counts_only_the_growth_that_does_not_give_way),
        cmocka_unit_test(takes_years_for_never),
        cmocka_unit_test(takes_no_sample_before_it_is_due),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
