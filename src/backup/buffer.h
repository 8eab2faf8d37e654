/* Memory for one object. Starts as zeros; the owner frees `data`. */
#ifndef PHALANX_BACKUP_BUFFER_H
#define PHALANX_BACKUP_BUFFER_H

#include "base/bounds.h"
#include "base/bytes.h"

#include <stdlib.h>

/* An object is closed once its uncompressed content reaches this size. */
#define BACKUP_CONTENT_BYTES (2 * MIB)

/* No object is larger, compressed or not. */
#define BACKUP_OBJECT_BYTES_MAX (16 * MIB)
_Static_assert(BACKUP_OBJECT_BYTES_MAX > BACKUP_CONTENT_BYTES + ENTRY_BYTES_MAX + MIB,
               "the largest entry fits any segment");

struct backup_buffer {
    uint8_t *data;
    size_t len;
};

/* Make space for `more` bytes. False: no memory, or more than an object may have.
 *
 * malloc maps a block of the maximum size, so only touched pages take memory, and free() returns
 * them. Smaller blocks would stay in the thread's heap, which malloc_trim() does not shrink. */
static inline bool backup__reserve(struct backup_buffer *buffer, size_t more) {
    if (!buffer->data)
        buffer->data = malloc(BACKUP_OBJECT_BYTES_MAX);
    return buffer->data && more <= BACKUP_OBJECT_BYTES_MAX - buffer->len;
}

static inline bool backup__append(struct backup_buffer *buffer, struct bytes bytes) {
    if (!backup__reserve(buffer, bytes.len))
        return false;
    if (bytes.len > 0)
        memcpy(buffer->data + buffer->len, bytes.data, bytes.len);
    buffer->len += bytes.len;
    return true;
}

static inline struct bytes backup__bytes(const struct backup_buffer *buffer) {
    return bytes_of(buffer->data, buffer->len);
}

#endif
