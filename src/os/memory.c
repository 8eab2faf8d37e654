#include "os/memory.h"

#include "base/bounds.h"
#include "base/bytes.h"
#include "os/cgroup.h"

#include <unistd.h>

/* The answer when nothing can be read: a small machine's memory. */
#define UNKNOWN_BYTES (512 * MIB)

/* Above memory.high the kernel throttles the process, which then misses its heartbeats. */
static uint64_t read_limit(const char *folder) {
    uint64_t bytes =
        least(cgroup_number(folder, "memory.max", 0), cgroup_number(folder, "memory.high", 0));
    return least(bytes, cgroup_number(folder, "memory.limit_in_bytes", 0));
}

uint64_t memory_limit_bytes(const char *root) {
    long pages = sysconf(_SC_PHYS_PAGES);
    long page_bytes = sysconf(_SC_PAGESIZE);
    uint64_t machine = pages > 0 && page_bytes > 0 ? (uint64_t)pages * (uint64_t)page_bytes : 0;
    uint64_t bytes =
        least(machine > 0 ? machine : UNKNOWN_BYTES, cgroup_limit(root, "memory", read_limit));
    return bytes > 0 ? bytes : UNKNOWN_BYTES;
}

/* The later folders are ancestors, which also count the kills in other services. */
static void read_first_kill_count(void *context, const char *folder) {
    uint64_t *count = context;
    if (*count == UINT64_MAX)
        *count = cgroup_counter(folder, "memory.events", "oom_kill");
}

uint64_t memory_kill_count(const char *root) {
    uint64_t count = UINT64_MAX;
    cgroup_each(root, "memory", read_first_kill_count, &count);
    return count != UINT64_MAX ? count : 0;
}
