/* The memory of a memtable. It comes from the kernel in chunks and is returned as a whole, so that
 * a dropped memtable does not fragment the heap. */
#ifndef PHALANX_KV_MEMTABLE_MEMORY_H
#define PHALANX_KV_MEMTABLE_MEMORY_H

#include <bsd/sys/queue.h>
#include <stddef.h>

struct kv_memtable_chunk;

/* What is left of a part of a chunk that is reserved for one table. */
struct kv_memtable_run {
    unsigned char *next;
    size_t bytes;
};

#define KV_MEMTABLE_RUNS 16

/* All zeros: empty. */
struct kv_memtable_memory {
    SLIST_HEAD(, kv_memtable_chunk) chunks;
    size_t bytes; /* taken so far */
    struct kv_memtable_run runs[KV_MEMTABLE_RUNS];
};

/* `size` bytes, aligned for pointers, all zeros. Valid until the memory is freed. NULL: there is
 * none. */
void *kv__memtable_take(struct kv_memtable_memory *memory, size_t size);
/* The same, next to what `table` took before if it is small. A flush reads one table at a time, and
 * so has far fewer cache misses. */
void *kv__memtable_take_near(struct kv_memtable_memory *memory, unsigned table, size_t size);
void kv__memtable_memory_free(struct kv_memtable_memory *memory);

#endif
