#include "os/memory.h"

#include "base/bounds.h"
#include "base/bytes.h"

#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The answer when nothing can be read: a small machine's memory. */
#define UNKNOWN_BYTES (512 * MIB)

/* A number in a file; UINT64_MAX: there is none, or it says "max". */
static uint64_t read_bytes(const char *path) {
    uint64_t bytes = UINT64_MAX;
    FILE *file = fopen(path, "re");
    if (!file)
        return UINT64_MAX;
    if (fscanf(file, "%" SCNu64, &bytes) != 1)
        bytes = UINT64_MAX;
    (void)fclose(file); /* only read from */
    return bytes;
}

/* The smallest limit of a group and of all groups around it. In a container the group's path may be
 * that of the host, while its own files are at the top. The top is therefore looked at last. */
static uint64_t limit_of(const char *root, const char *mount, const char *group, const char *file) {
    char folder[PATH_MAX];
    char path[PATH_MAX + 64];
    uint64_t bytes = UINT64_MAX;
    (void)snprintf(folder, sizeof folder, "%s", group);
    for (char *end = folder + strlen(folder);; end = strrchr(folder, '/')) {
        if (end)
            *end = '\0';
        (void)snprintf(path, sizeof path, "%s%s%s/%s", root, mount, end ? folder : "", file);
        bytes = least(bytes, read_bytes(path));
        if (!end)
            return bytes;
    }
}

/* Above memory.high the kernel throttles the process, which then misses its heartbeats. */
static uint64_t unified_limit_of(const char *root, const char *mount, const char *group) {
    return least(limit_of(root, mount, group, "memory.max"),
                 limit_of(root, mount, group, "memory.high"));
}

/* A line of /proc/self/cgroup: number, controllers with commas, path. Version 2 names none. */
static uint64_t limit_of_line(const char *root, char *line) {
    char *controllers = strchr(line, ':');
    char *group = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!group)
        return UINT64_MAX;
    *group++ = '\0';
    controllers++;
    group[strcspn(group, "\n")] = '\0';
    if (*controllers == '\0')
        return least(unified_limit_of(root, "/sys/fs/cgroup", group),
                     unified_limit_of(root, "/sys/fs/cgroup/unified", group));
    bool is_memory = strstr(controllers, "memory") != NULL;
    return is_memory ? limit_of(root, "/sys/fs/cgroup/memory", group, "memory.limit_in_bytes")
                     : UINT64_MAX;
}

static uint64_t group_bytes(const char *root) {
    char path[PATH_MAX];
    char line[PATH_MAX];
    uint64_t bytes = UINT64_MAX;
    (void)snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file))
        bytes = least(bytes, limit_of_line(root, line));
    if (file)
        (void)fclose(file); /* only read from */
    return bytes;
}

uint64_t memory_limit_bytes(const char *root) {
    long pages = sysconf(_SC_PHYS_PAGES);
    long page_bytes = sysconf(_SC_PAGESIZE);
    uint64_t machine = pages > 0 && page_bytes > 0 ? (uint64_t)pages * (uint64_t)page_bytes : 0;
    uint64_t bytes = least(machine > 0 ? machine : UNKNOWN_BYTES, group_bytes(root));
    return bytes > 0 ? bytes : UNKNOWN_BYTES;
}
