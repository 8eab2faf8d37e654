#include "os/cpu_shortage.h"

#include "os/cgroup.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* /proc/stat begins with the sum of all CPUs, followed by a line for each. */
static uint64_t read_steal_ms(const char *root) {
    char path[PATH_MAX];
    char line[256];
    uint64_t ticks = 0;
    uint64_t cpu_count = 0;
    (void)snprintf(path, sizeof path, "%s/proc/stat", root);
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    if (fgets(line, sizeof line, file) &&
        sscanf(line, "cpu %*s %*s %*s %*s %*s %*s %*s %" SCNu64, &ticks) == 1)
        while (fgets(line, sizeof line, file) && strncmp(line, "cpu", 3) == 0)
            cpu_count++;
    (void)fclose(file); /* only read from */
    return cpu_count > 0 ? ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK) / cpu_count : 0;
}

/* The kernel counts a throttled period only in the cgroup whose limit was hit. */
static void add_limit(void *context, const char *folder) {
    struct cpu_counters *counters = context;
    struct cpu_limit limit;
    if (counters->limit_count == CPU_LIMITS_MAX ||
        !cgroup_cpu_quota(folder, &limit.quota_us, &limit.period_us))
        return;
    limit.throttled_periods = cgroup_counter(folder, "cpu.stat", "nr_throttled");
    counters->limits[counters->limit_count++] = limit;
}

struct cpu_counters cpu_counters_read(const char *root) {
    struct cpu_counters counters = {.steal_ms = read_steal_ms(root)};
    cgroup_each(root, "cpu", add_limit, &counters);
    return counters;
}

/* A counter can fall, as when the process moves to another cgroup. */
static uint64_t increase(uint64_t before, uint64_t after) {
    return after > before ? after - before : 0;
}

struct cpu_shortage cpu_shortage_between(const struct cpu_counters *before,
                                         const struct cpu_counters *after) {
    struct cpu_shortage shortage = {.steal_ms = increase(before->steal_ms, after->steal_ms)};
    if (before->limit_count != after->limit_count)
        return shortage; /* the counters belong to different cgroups */
    for (size_t i = 0; i < after->limit_count; i++) {
        const struct cpu_limit *limit = &after->limits[i];
        uint64_t periods = increase(before->limits[i].throttled_periods, limit->throttled_periods);
        uint64_t throttled_ms = periods * limit->period_us / 1000;
        if (throttled_ms > shortage.throttled_ms) {
            shortage.throttled_ms = throttled_ms;
            shortage.limit_millicores = limit->quota_us * 1000 / limit->period_us;
        }
    }
    return shortage;
}
