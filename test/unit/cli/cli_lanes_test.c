/* The lanes of services that share a folder, and their place in the record. */
#include "phalanx/shared/mirrors/turn_record.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

constexpr size_t HOSTS_MAX = 256;
constexpr uint64_t UNLISTED = 99; /* a host of 3.2 takes the lanes of such a service */

/* The service N has `sizes[N]` hosts. */
static struct turn_record passed_by(const size_t *sizes, size_t service_count) {
    struct turn_record record = {.state = TURN_PASSED, .version = 1};
    uint64_t services[HOSTS_MAX];
    size_t count = 0;
    for (size_t service = 0; service < service_count; service++)
        for (size_t i = 0; i < sizes[service]; i++)
            services[count++] = service;
    turn_count_lanes(&record, services, count);
    return record;
}

static struct turn_lane lane_of(const struct turn_record *record, uint64_t service, uint32_t key) {
    const struct turn_folder folder = {.newest = 1, .record = *record};
    return turn_lane(&(struct turn_host){.service = service}, &folder, key);
}

/* The lanes must leave no gap, and each must lie inside one that all services share. */
static size_t count_lanes(const struct turn_record *record, uint64_t service) {
    size_t count = 0;
    for (uint64_t key = 0; key <= UINT32_MAX; count++) {
        const struct turn_lane lane = lane_of(record, service, (uint32_t)key);
        assert_int_equal(lane.first, key);
        assert_int_equal(lane_of(record, service, lane.last).first, key);
        assert_true(lane.last <= lane_of(record, UNLISTED, lane.first).last);
        key = lane.last + 1ULL;
    }
    return count;
}

static void a_larger_service_divides_the_lanes_of_the_smallest(void **state) {
    (void)state;
    for (size_t small = 1; small <= 30; small++) {
        for (size_t large = 30; large <= 100; large++) {
            const struct turn_record record = passed_by((const size_t[]){small, large}, 2);
            assert_int_equal(count_lanes(&record, 0), small < 4 ? 1 : small / 4);
            assert_in_range(count_lanes(&record, 1), large / 4 / 2 + 1, large / 4);
        }
    }
}

static void the_four_largest_services_have_their_own_pace(void **state) {
    (void)state;
    const size_t sizes[] = {12, 1, 40, 8, 20, 16}, lane_counts[] = {3, 1, 10, 1, 5, 4};
    const struct turn_record record = passed_by(sizes, sizeof sizes / sizeof *sizes);
    for (size_t service = 0; service < sizeof sizes / sizeof *sizes; service++)
        assert_int_equal(count_lanes(&record, service), lane_counts[service]);
}

static void the_longest_record_keeps_its_host_and_its_paces(void **state) {
    (void)state;
    char memory[TURN_RECORD_BYTES_MAX];
    struct turn_record record = {.state = TURN_PASSED,
                                 .version = UINT64_MAX,
                                 .group = UINT64_MAX,
                                 .combination = UINT64_MAX,
                                 .lane_count = UINT32_MAX,
                                 .good_version = UINT64_MAX,
                                 .good_revision = INT64_MAX};
    memset(record.host, 'h', sizeof record.host - 1);
    for (uint32_t i = 0; i < TURN_PACES_MAX; i++)
        record.paces[i] = (struct turn_pace){UINT32_MAX - i, UINT32_MAX};
    const struct turn_record decoded = turn_record_decode(turn_record_encode(&record, memory));
    assert_string_equal(decoded.host, record.host);
    assert_memory_equal(decoded.paces, record.paces, sizeof record.paces);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_larger_service_divides_the_lanes_of_the_smallest),
        cmocka_unit_test(the_four_largest_services_have_their_own_pace),
        cmocka_unit_test(the_longest_record_keeps_its_host_and_its_paces),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
