/* Measures for how long this process is denied the CPU, by a cgroup's limit or by a hypervisor. */
#ifndef PHALANX_CPU_SHORTAGE_H
#define PHALANX_CPU_SHORTAGE_H

#include <stddef.h>
#include <stdint.h>

/* Nested cgroups with a CPU limit. Any further ones, which are the outermost, are ignored. */
#define CPU_LIMITS_MAX ((size_t)8)

/* The kernel's counters at one moment. Whatever cannot be read is 0. */
struct cpu_counters {
    uint64_t steal_ms; /* the mean of the machine's CPUs */
    size_t limit_count;
    struct cpu_limit {
        uint64_t quota_us; /* CPU time per period */
        uint64_t period_us;
        uint64_t throttled_periods;
    } limits[CPU_LIMITS_MAX];
};

struct cpu_shortage {
    uint64_t steal_ms;
    uint64_t throttled_ms;     /* the throttled periods of the cgroup that was throttled longest */
    uint64_t limit_millicores; /* of that cgroup; 0: none was throttled */
};

/* `root` is put before /proc and /sys: empty except in tests. */
struct cpu_counters cpu_counters_read(const char *root);

struct cpu_shortage cpu_shortage_between(const struct cpu_counters *before,
                                         const struct cpu_counters *after);

#endif
