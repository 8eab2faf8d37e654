/* How often methods are called. */
#include "series/call_rates.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct node_report report;
static struct call_rates rates;
static const char put[] = "KV/Put";
static const char get[] = "KV/Get";

static void answer(struct node_method *method, uint64_t count, uint64_t us) {
    method->durations.counts[0] += count;
    method->durations.sum_us += count * us;
}

static int begin(void **state) {
    (void)state;
    memset(&report, 0, sizeof report);
    memset(&rates, 0, sizeof rates);
    report.method_count = 1;
    report.methods[0] = (struct node_method){.name = put};
    answer(&report.methods[0], 1000, 1);
    call_rates_fill(&rates, 1000000, &report);
    return 0;
}

static void counts_since_the_last_look_only(void **state) {
    (void)state;
    answer(&report.methods[0], 50, 300);
    call_rates_fill(&rates, 1000000 + CALL_RATES_MS, &report);
    assert_int_equal(report.load.call_count, 1);
    assert_ptr_equal(report.load.calls[0].method, put);
    assert_int_equal(report.load.calls[0].per_1000s, 10000);
    assert_int_equal(report.load.calls[0].mean_us, 300);
}

/* In the list of methods, it may come before those that were called earlier. */
static void lists_the_busiest_first_though_new_ones_come(void **state) {
    (void)state;
    report.method_count = 2;
    report.methods[1] = report.methods[0];
    report.methods[0] = (struct node_method){.name = get};
    answer(&report.methods[0], 5, 7);
    answer(&report.methods[1], 10, 9);
    call_rates_fill(&rates, 1000000 + CALL_RATES_MS, &report);
    assert_int_equal(report.load.call_count, 2);
    assert_ptr_equal(report.load.calls[0].method, put);
    assert_int_equal(report.load.calls[0].per_1000s, 2000);
    assert_ptr_equal(report.load.calls[1].method, get);
    assert_int_equal(report.load.calls[1].per_1000s, 1000);
}

static void stays_as_it_is_until_the_next_look(void **state) {
    (void)state;
    answer(&report.methods[0], 50, 300);
    call_rates_fill(&rates, 1000000 + CALL_RATES_MS, &report);
    call_rates_fill(&rates, 1000000 + 2 * CALL_RATES_MS - 1, &report);
    assert_int_equal(report.load.call_count, 1);
    call_rates_fill(&rates, 1000000 + 2 * CALL_RATES_MS, &report);
    assert_int_equal(report.load.call_count, 0);
}

#define TEST(name) cmocka_unit_test_setup(name, begin)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(counts_since_the_last_look_only),
        TEST(lists_the_busiest_first_though_new_ones_come),
        TEST(stays_as_it_is_until_the_next_look),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
