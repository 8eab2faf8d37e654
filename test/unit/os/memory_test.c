#include "os/memory.h"

#include "base/bounds.h"
#include "os/cores.h"
#include "support/temporary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static uint64_t limit(const struct temporary *t) {
    char root[512];
    (void)snprintf(root, sizeof root, "%s", temporary_path(t, ""));
    root[strlen(root) - 1] = '\0'; /* the slash */
    return memory_limit_bytes(root);
}

static void group_allows_less_than_the_machine_has(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/app/node\n");
    temporary_write(*state, "sys/fs/cgroup/app/node/memory.max", "67108864\n");
    assert_int_equal(limit(*state), 64 * MIB);
}

static void group_around_it_allows_less(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/app/node\n");
    temporary_write(*state, "sys/fs/cgroup/app/node/memory.max", "max\n");
    temporary_write(*state, "sys/fs/cgroup/app/memory.max", "33554432\n");
    assert_int_equal(limit(*state), 32 * MIB);
}

static void throttling_limit_counts_too(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/app/node\n");
    temporary_write(*state, "sys/fs/cgroup/app/node/memory.max", "67108864\n");
    temporary_write(*state, "sys/fs/cgroup/app/node/memory.high", "max\n");
    temporary_write(*state, "sys/fs/cgroup/app/memory.high", "33554432\n");
    assert_int_equal(limit(*state), 32 * MIB);
}

static void container_sees_its_group_at_the_top(void **state) {
    temporary_write(*state, "proc/self/cgroup", "0::/\n");
    temporary_write(*state, "sys/fs/cgroup/memory.max", "16777216\n");
    assert_int_equal(limit(*state), 16 * MIB);
}

static void first_version_counts_too(void **state) {
    temporary_write(*state, "proc/self/cgroup", "9:cpu,cpuacct:/a\n4:memory:/docker/17\n0::/\n");
    temporary_write(*state, "sys/fs/cgroup/memory/docker/17/memory.limit_in_bytes",
                    "9223372036854771712\n");
    temporary_write(*state, "sys/fs/cgroup/memory/memory.limit_in_bytes", "50331648\n");
    assert_int_equal(limit(*state), 48 * MIB);
}

static void without_groups_it_is_the_machines(void **state) {
    assert_true(limit(*state) > 64 * MIB);
}

/* ---- Cores, which come from the same groups -------------------------------------------------- */

static uint64_t cores(const struct temporary *t) {
    return cores_available(t->path);
}

static void a_cpu_quota_counts_in_whole_cores(void **state) {
    uint64_t all = cores(*state);
    temporary_write(*state, "proc/self/cgroup", "0::/app/node\n");
    temporary_write(*state, "sys/fs/cgroup/app/node/cpu.max", "max 100000\n");
    assert_int_equal(cores(*state), all);
    temporary_write(*state, "sys/fs/cgroup/app/cpu.max", "200000 100000\n");
    assert_int_equal(cores(*state), all < 2 ? all : 2);
    temporary_write(*state, "sys/fs/cgroup/app/cpu.max", "190000 100000\n");
    assert_int_equal(cores(*state), 1);
    temporary_write(*state, "sys/fs/cgroup/app/cpu.max", "10000 100000\n");
    assert_int_equal(cores(*state), 1);
}

static void a_cpu_quota_of_the_first_version_counts_too(void **state) {
    uint64_t all = cores(*state);
    temporary_write(*state, "proc/self/cgroup", "3:cpuset:/other\n2:cpu,cpuacct:/a\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/other/cpu.cfs_quota_us", "50000\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/other/cpu.cfs_period_us", "50000\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/a/cpu.cfs_quota_us", "-1\n");
    temporary_write(*state, "sys/fs/cgroup/cpu/a/cpu.cfs_period_us", "50000\n");
    assert_int_equal(cores(*state), all);
    temporary_write(*state, "sys/fs/cgroup/cpu/a/cpu.cfs_quota_us", "50000\n");
    assert_int_equal(cores(*state), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(group_allows_less_than_the_machine_has),
        TEST(group_around_it_allows_less),
        TEST(container_sees_its_group_at_the_top),
        TEST(first_version_counts_too),
        TEST(without_groups_it_is_the_machines),
        TEST(throttling_limit_counts_too),
        TEST(a_cpu_quota_counts_in_whole_cores),
        TEST(a_cpu_quota_of_the_first_version_counts_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
