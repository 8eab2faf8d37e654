#include "kv/memtable_memory.h"

#include "base/bounds.h"

#include <stdint.h>
#include <sys/mman.h>

/* Large enough that a memtable of the default size needs 128 calls to the kernel. */
#define CHUNK_BYTES (256 * KIB)
#define ALIGNMENT ((size_t)8)

#define RUN_BYTES (4 * KIB)
#define NEAR_BYTES_MAX ((size_t)128)

struct kv_memtable_chunk {
    SLIST_ENTRY(kv_memtable_chunk) link;
    size_t size; /* this header included */
    size_t used;
};

static size_t align_up(size_t size) {
    return (size + ALIGNMENT - 1) & ~(ALIGNMENT - 1);
}

static struct kv_memtable_chunk *chunk_new(struct kv_memtable_memory *memory, size_t need) {
    size_t head = align_up(sizeof(struct kv_memtable_chunk));
    size_t size = head + need > CHUNK_BYTES ? head + need : CHUNK_BYTES;
    /* One call costs less than a fault for each page. A small memtable stays small, though. */
    int populate = SLIST_EMPTY(&memory->chunks) ? 0 : MAP_POPULATE;
    struct kv_memtable_chunk *chunk =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | populate, -1, 0);
    if (chunk == MAP_FAILED)
        return NULL;
    chunk->size = size;
    chunk->used = head;
    SLIST_INSERT_HEAD(&memory->chunks, chunk, link);
    return chunk;
}

void *kv__memtable_take(struct kv_memtable_memory *memory, size_t size) {
    size_t need = align_up(size);
    struct kv_memtable_chunk *chunk = SLIST_FIRST(&memory->chunks);
    if (!chunk || chunk->size - chunk->used < need)
        chunk = chunk_new(memory, need);
    if (!chunk)
        return NULL;
    void *taken = (uint8_t *)chunk + chunk->used;
    chunk->used += need;
    memory->bytes += need;
    return taken;
}

void *kv__memtable_take_near(struct kv_memtable_memory *memory, unsigned table, size_t size) {
    struct kv_memtable_run *run = &memory->runs[table % KV_MEMTABLE_RUNS];
    size_t need = align_up(size);
    if (need > NEAR_BYTES_MAX)
        return kv__memtable_take(memory, size);
    if (run->bytes < need) {
        unsigned char *fresh = kv__memtable_take(memory, RUN_BYTES);
        if (!fresh)
            return NULL;
        memory->bytes -= RUN_BYTES - run->bytes; /* a run is counted as it is used up */
        *run = (struct kv_memtable_run){.next = fresh, .bytes = RUN_BYTES};
    }
    void *taken = run->next;
    run->next += need;
    run->bytes -= need;
    memory->bytes += need;
    return taken;
}

void kv__memtable_memory_free(struct kv_memtable_memory *memory) {
    while (!SLIST_EMPTY(&memory->chunks)) {
        struct kv_memtable_chunk *chunk = SLIST_FIRST(&memory->chunks);
        SLIST_REMOVE_HEAD(&memory->chunks, link);
        (void)munmap(chunk, chunk->size); /* cannot fail: the same address and size as for mmap() */
    }
    *memory = (struct kv_memtable_memory){0};
}
