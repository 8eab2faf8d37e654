/* The limits of the control groups around this process, in versions 1 and 2. */
#ifndef PHALANX_CGROUP_H
#define PHALANX_CGROUP_H

#include <stdbool.h>
#include <stdint.h>

#define CGROUP_UNLIMITED UINT64_MAX

/* Visits the folders of this process's cgroup and its ancestors; a folder may be missing or
 * repeated. `controller` is the controller's name in version 1. `root` is put before /proc and
 * /sys: empty except in tests. */
typedef void cgroup_visitor(void *context, const char *folder);
void cgroup_each(const char *root, const char *controller, cgroup_visitor *visit, void *context);

/* Returns the limit that the files in one group's folder set, in either version. */
typedef uint64_t cgroup_reader(const char *folder);

/* The smallest limit in the folders of cgroup_each(). */
uint64_t cgroup_limit(const char *root, const char *controller, cgroup_reader *read_limit);

/* The word at `position` of a file, counted from 0. CGROUP_UNLIMITED if there is none, or if it is
 * "max" or -1. */
uint64_t cgroup_number(const char *folder, const char *file, unsigned position);

/* The number after `name` in a file such as cpu.stat, or 0. */
uint64_t cgroup_counter(const char *folder, const char *file, const char *name);

/* The CPU time that one group may use per period. False: it has no limit. */
bool cgroup_cpu_quota(const char *folder, uint64_t *ret_quota_us, uint64_t *ret_period_us);

#endif
