/* A queue of bytes. A zeroed buffer is empty, and an empty buffer holds no memory. */
#ifndef PHALANX_GATEWAY_BUFFER_H
#define PHALANX_GATEWAY_BUFFER_H

#include "base/bytes.h"

struct gateway__buffer {
    uint8_t *memory;
    size_t capacity;
    size_t start;
    size_t len;
};

/* Valid until the buffer changes. The data is never NULL. */
struct bytes gateway__buffer_bytes(const struct gateway__buffer *buffer);

void gateway__buffer_put(struct gateway__buffer *buffer, struct bytes bytes);
void gateway__buffer_put_text(struct gateway__buffer *buffer, const char *text);
/* Replace the contents by `memory`, which is malloc'd and becomes the buffer's. */
void gateway__buffer_adopt(struct gateway__buffer *buffer, void *memory, size_t len);

/* Remove `len` bytes from the front. */
void gateway__buffer_drop(struct gateway__buffer *buffer, size_t len);
/* Move at most `len_max` bytes from the front. Both return how many. */
size_t gateway__buffer_read(struct gateway__buffer *from, uint8_t *to, size_t len_max);
size_t gateway__buffer_move(struct gateway__buffer *from, struct gateway__buffer *to,
                            size_t len_max);
void gateway__buffer_clear(struct gateway__buffer *buffer);

#endif
