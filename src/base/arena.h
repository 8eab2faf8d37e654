/* An arena: memory that is taken piece by piece and given back as a whole. */
#ifndef PHALANX_ARENA_H
#define PHALANX_ARENA_H

#include "base/bytes.h"

struct arena_block;

/* An arena of zeros is empty and ready. */
struct arena {
    struct arena_block *blocks; /* the newest first */
    size_t used;                /* bytes of the newest block */
};

/* `size` bytes, aligned for any type; not zeroed. They are valid until the arena is cleared or
 * closed. NULL: no memory. */
void *arena_take(struct arena *arena, size_t size);

/* An array of zeros. NULL: no memory. */
void *arena_take_zeroed(struct arena *arena, size_t count, size_t size);

/* An array that is full, copied to a place with room for more elements of `size` bytes: `*capacity`
 * is doubled, or becomes 4. NULL: no memory, nothing changed. */
void *arena_grow(struct arena *arena, const void *array, size_t size, size_t *capacity);

/* A copy of `bytes`. data NULL: no memory, or `bytes` is empty. */
struct bytes arena_copy(struct arena *arena, struct bytes bytes);

/* The same, but it ends the process if there is no memory. */
struct bytes arena_keep(struct arena *arena, struct bytes bytes);

/* Give back all pieces. One block stays for later use. */
void arena_clear(struct arena *arena);
void arena_close(struct arena *arena);

#endif
