/* The limits of the control groups around this process, in versions 1 and 2. */
#ifndef PHALANX_CGROUP_H
#define PHALANX_CGROUP_H

#include <stdint.h>

#define CGROUP_UNLIMITED UINT64_MAX

/* Returns the limit that the files in one group's folder set, in either version. */
typedef uint64_t cgroup_reader(const char *folder);

/* The smallest limit of this process's cgroup and its ancestors. `controller` is the controller's
 * name in version 1. `root` is put before /proc and /sys: empty except in tests. */
uint64_t cgroup_limit(const char *root, const char *controller, cgroup_reader *read_limit);

/* The word at `position` of a file, counted from 0. CGROUP_UNLIMITED if there is none, or if it is
 * "max" or -1. */
uint64_t cgroup_number(const char *folder, const char *file, unsigned position);

#endif
