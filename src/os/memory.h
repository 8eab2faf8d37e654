/* How much memory this process may use, by the machine's size and by its control groups. */
#ifndef PHALANX_MEMORY_H
#define PHALANX_MEMORY_H

#include <stdint.h>

/* The smallest of the machine's memory and the limits of all control groups around this process
 * (versions 1 and 2). `root` is put before /proc and /sys: empty except in tests. Never 0. */
uint64_t memory_limit_bytes(const char *root);

/* How many processes the kernel has killed for lack of memory in this process's own control group,
 * and in those below it. Only version 2 counts, as for systemd's OOMPolicy. */
uint64_t memory_kill_count(const char *root);

#endif
