#include "os/cpu_shortage.h"

#include "support/temporary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct cpu_counters counters(const struct temporary *t) {
    return cpu_counters_read(t->path);
}

static struct cpu_shortage since(const struct temporary *t, struct cpu_counters before) {
    const struct cpu_counters after = counters(t);
    return cpu_shortage_between(&before, &after);
}

static void set_throttled(const struct temporary *t, const char *group, unsigned periods) {
    char name[128];
    char text[128];
    (void)snprintf(name, sizeof name, "sys/fs/cgroup/%s/cpu.stat", group);
    (void)snprintf(text, sizeof text, "nr_periods 9000\nnr_throttled %u\nnr_bursts 7\n", periods);
    temporary_write(t, name, text);
}

static void counts_the_throttled_periods_of_a_parent_in_version_1(void **state) {
    temporary_write(*state, "proc/self/cgroup", "2:cpu,cpuacct:/pod/node\n0::/\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/pod/node/cpu.cfs_quota_us", "-1\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/pod/cpu.cfs_quota_us", "10000\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/pod/cpu.cfs_period_us", "80000\n");
    set_throttled(*state, "cpu/pod", 500);
    const struct cpu_counters before = counters(*state);
    assert_int_equal(since(*state, before).throttled_ms, 0);
    set_throttled(*state, "cpu/pod", 600);
    assert_int_equal(since(*state, before).throttled_ms, 8000);
    assert_int_equal(since(*state, before).limit_millicores, 125);
}

static void finds_a_nested_group_in_a_container_that_sees_the_hosts_paths(void **state) {
    temporary_write(*state, "proc/self/cgroup", "2:cpu:/docker/id/node\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/node/cpu.cfs_quota_us", "10000\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/node/cpu.cfs_period_us", "80000\n");
    const struct cpu_counters before = counters(*state);
    set_throttled(*state, "cpu/node", 100);
    assert_int_equal(since(*state, before).throttled_ms, 8000);

    /* On the host the whole path exists, and /node is an unrelated group. */
    temporary_write(*state, "sys/fs/cgroup/cpu/docker/id/node/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(since(*state, before).throttled_ms, 0);
}

static void takes_the_worst_of_nested_limits_in_version_2(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/pod/node\n");
    temporary_write(*state, "sys/fs/cgroup/pod/node/cpu.max", "20000 100000\n");
    temporary_write(*state, "sys/fs/cgroup/pod/cpu.max", "50000 100000\n");
    const struct cpu_counters before = counters(*state);
    set_throttled(*state, "pod/node", 30);
    assert_int_equal(since(*state, before).limit_millicores, 200);
    set_throttled(*state, "pod", 40);
    assert_int_equal(since(*state, before).throttled_ms, 4000);
    assert_int_equal(since(*state, before).limit_millicores, 500);
}

static void ignores_the_past_of_a_new_limit_and_a_counter_that_falls(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/\n");
    temporary_write(*state, "sys/fs/cgroup/cpu.max", "max 100000\n");
    set_throttled(*state, "", 500);
    const struct cpu_counters unlimited = counters(*state);
    temporary_write(*state, "sys/fs/cgroup/cpu.max", "10000 100000\n");
    assert_int_equal(since(*state, unlimited).throttled_ms, 0);
    const struct cpu_counters limited = counters(*state);
    set_throttled(*state, "", 510);
    assert_int_equal(since(*state, limited).throttled_ms, 1000);
    set_throttled(*state, "", 3);
    assert_int_equal(since(*state, limited).throttled_ms, 0);
}

static void takes_the_mean_steal_time_of_all_cpus(void **state) {
    const struct cpu_counters without_files = counters(*state);
    temporary_write(*state, "proc/stat",
                    "cpu  2 4 6 8 10 12 14 900 0 0\n"
                    "cpu0 1 2 3 4 5 6 7 800 0 0\n"
                    "cpu1 1 2 3 4 5 6 7 100 0 0\n"
                    "intr 1 2 3\n");
    assert_int_equal(since(*state, without_files).steal_ms, 4500);
    temporary_write(*state, "proc/stat", "cpu  2 4 6 8\ncpu0 2 4 6 8\n");
    assert_int_equal(since(*state, without_files).steal_ms, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(counts_the_throttled_periods_of_a_parent_in_version_1),
        TEST(finds_a_nested_group_in_a_container_that_sees_the_hosts_paths),
        TEST(takes_the_worst_of_nested_limits_in_version_2),
        TEST(ignores_the_past_of_a_new_limit_and_a_counter_that_falls),
        TEST(takes_the_mean_steal_time_of_all_cpus),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
