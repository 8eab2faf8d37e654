#include "server/settings/threads.h"

#include "base/bounds.h"
#include "base/bytes.h"

/* More threads gain nothing, because the replica becomes the bottleneck. */
#define THREADS_MAX 8

/* The threads divide the memory for requests among them, and each has its own heap arena. */
#define THREAD_MEMORY_BYTES (256 * MIB)

uint64_t settings__auto_threads(uint64_t cores, uint64_t memory_bytes) {
    uint64_t threads = cores * 3 / 4; /* the rest is for the replica and the disk writers */
    threads = least(least(threads, THREADS_MAX), memory_bytes / THREAD_MEMORY_BYTES);
    return threads > 0 ? threads : 1;
}
