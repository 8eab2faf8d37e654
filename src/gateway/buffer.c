#include "gateway/buffer.h"

#include "base/check.h"

#include <stdlib.h>

#define CAPACITY_MIN ((size_t)256)

struct bytes gateway__buffer_bytes(const struct gateway__buffer *buffer) {
    return buffer->len == 0 ? bytes_of_text("")
                            : bytes_of(buffer->memory + buffer->start, buffer->len);
}

static void make_room(struct gateway__buffer *buffer, size_t needed) {
    if (buffer->start > 0)
        memmove(buffer->memory, buffer->memory + buffer->start, buffer->len);
    buffer->start = 0;
    buffer->capacity = needed + buffer->len / 2 + CAPACITY_MIN;
    void *memory = realloc(buffer->memory, buffer->capacity);
    CHECK(memory != NULL);
    buffer->memory = memory;
}

void gateway__buffer_put(struct gateway__buffer *buffer, struct bytes bytes) {
    if (bytes.len == 0)
        return;
    if (buffer->start + buffer->len + bytes.len > buffer->capacity)
        make_room(buffer, buffer->len + bytes.len);
    memcpy(buffer->memory + buffer->start + buffer->len, bytes.data, bytes.len);
    buffer->len += bytes.len;
}

void gateway__buffer_put_text(struct gateway__buffer *buffer, const char *text) {
    gateway__buffer_put(buffer, bytes_of_text(text));
}

void gateway__buffer_adopt(struct gateway__buffer *buffer, void *memory, size_t len) {
    free(buffer->memory);
    *buffer = (struct gateway__buffer){.memory = memory, .capacity = len, .len = len};
}

void gateway__buffer_drop(struct gateway__buffer *buffer, size_t len) {
    CHECK(len <= buffer->len);
    buffer->start += len;
    buffer->len -= len;
    if (buffer->len == 0)
        gateway__buffer_clear(buffer);
}

size_t gateway__buffer_read(struct gateway__buffer *from, uint8_t *to, size_t len_max) {
    size_t len = least(from->len, len_max);
    memcpy(to, gateway__buffer_bytes(from).data, len);
    gateway__buffer_drop(from, len);
    return len;
}

size_t gateway__buffer_move(struct gateway__buffer *from, struct gateway__buffer *to,
                            size_t len_max) {
    size_t len = least(from->len, len_max);
    gateway__buffer_put(to, bytes_of(gateway__buffer_bytes(from).data, len));
    gateway__buffer_drop(from, len);
    return len;
}

void gateway__buffer_clear(struct gateway__buffer *buffer) {
    gateway__buffer_adopt(buffer, NULL, 0);
}
