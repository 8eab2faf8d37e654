/* How many CPU cores this process can keep busy. */
#ifndef PHALANX_CORES_H
#define PHALANX_CORES_H

#include <stdint.h>

/* The CPUs in its affinity mask, or the whole cores of its cgroup quota if those are fewer. At
 * least 1. `root` is put before /proc and /sys: empty except in tests. */
uint64_t cores_available(const char *root);

#endif
