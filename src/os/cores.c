#include "os/cores.h"

#include "base/bytes.h"
#include "os/cgroup.h"

#include <sched.h>
#include <unistd.h>

/* Rounded down: a process that exceeds its quota is throttled, and misses its heartbeats. */
static uint64_t read_quota(const char *folder) {
    uint64_t quota_us;
    uint64_t period_us;
    return cgroup_cpu_quota(folder, &quota_us, &period_us) ? quota_us / period_us
                                                           : CGROUP_UNLIMITED;
}

/* sched_getaffinity() fails on a machine with more CPUs than cpu_set_t holds. */
static uint64_t affinity_count(void) {
    cpu_set_t set;
    long count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);
    return count > 0 ? (uint64_t)count : 1;
}

uint64_t cores_available(const char *root) {
    uint64_t count = least(affinity_count(), cgroup_limit(root, "cpu", read_quota));
    return count > 0 ? count : 1;
}
