#include "base/arena.h"

#include "base/bounds.h"
#include "base/check.h"

#include <stdalign.h>
#include <stdlib.h>

#define BLOCK_BYTES (16 * KIB)

struct arena_block {
    struct arena_block *next;
    size_t size; /* bytes of data */
    alignas(max_align_t) uint8_t data[];
};

static size_t align_up(size_t size) {
    size_t unit = alignof(max_align_t);
    return (size + unit - 1) / unit * unit;
}

static bool add_block(struct arena *arena, size_t need) {
    size_t size = need > BLOCK_BYTES ? need : BLOCK_BYTES;
    struct arena_block *block = malloc(sizeof *block + size);
    if (!block)
        return false;
    block->size = size;
    block->next = arena->blocks;
    arena->blocks = block;
    arena->used = 0;
    return true;
}

void *arena_take(struct arena *arena, size_t size) {
    size_t need = align_up(size);
    bool fits = arena->blocks && arena->blocks->size - arena->used >= need;
    if (!fits && !add_block(arena, need))
        return NULL;
    void *memory = arena->blocks->data + arena->used;
    arena->used += need;
    return memory;
}

void *arena_take_zeroed(struct arena *arena, size_t count, size_t size) {
    void *memory = arena_take(arena, count * size);
    return memory ? memset(memory, 0, count * size) : NULL;
}

void *arena_grow(struct arena *arena, const void *array, size_t size, size_t *capacity) {
    size_t grown = *capacity > 0 ? 2 * *capacity : 4;
    void *memory = arena_take(arena, grown * size);
    if (!memory)
        return NULL;
    if (*capacity > 0)
        memcpy(memory, array, *capacity * size);
    *capacity = grown;
    return memory;
}

struct bytes arena_copy(struct arena *arena, struct bytes bytes) {
    void *memory = bytes.len > 0 ? arena_take(arena, bytes.len) : NULL;
    if (!memory)
        return (struct bytes){0};
    return bytes_of(memcpy(memory, bytes.data, bytes.len), bytes.len);
}

struct bytes arena_keep(struct arena *arena, struct bytes bytes) {
    const struct bytes copy = arena_copy(arena, bytes);
    CHECK(copy.len == bytes.len);
    return copy;
}

static void free_blocks(struct arena_block *block) {
    while (block) {
        struct arena_block *next = block->next;
        free(block);
        block = next;
    }
}

/* The block that stays is of the usual size, so that one large request does not hold its memory. */
void arena_clear(struct arena *arena) {
    struct arena_block *first = arena->blocks;
    arena->used = 0;
    if (!first || (!first->next && first->size <= BLOCK_BYTES))
        return;
    free_blocks(first);
    arena->blocks = NULL;
}

void arena_close(struct arena *arena) {
    free_blocks(arena->blocks);
    *arena = (struct arena){0};
}
