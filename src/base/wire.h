/* Little-endian readers and writers for our own formats: commands, records, snapshots.
 *
 * A reader or writer that runs past its end sets `has_failed` and ignores all further calls. So a
 * format is read or written from start to end and checked once, at the end. */
#ifndef PHALANX_WIRE_H
#define PHALANX_WIRE_H

#include "base/bytes.h"

#include <endian.h>

/* Writes into the caller's memory. */
struct wire_writer {
    uint8_t *data;
    size_t capacity; /* bytes */
    size_t len;      /* bytes written */
    bool has_failed;
};

/* Reads borrowed bytes. */
struct wire_reader {
    const uint8_t *data;
    size_t len; /* bytes left */
    bool has_failed;
};

static inline struct wire_writer wire_writer_of(void *data, size_t capacity) {
    return (struct wire_writer){.data = data, .capacity = capacity};
}

/* A writer that only counts: `len` grows, nothing is written. */
static inline struct wire_writer wire_counter(void) {
    return (struct wire_writer){.data = NULL, .capacity = SIZE_MAX};
}

static inline struct wire_reader wire_reader_of(struct bytes bytes) {
    return (struct wire_reader){.data = bytes.data, .len = bytes.len};
}

static inline void wire_put(struct wire_writer *w, const void *data, size_t len) {
    if (w->has_failed || w->capacity - w->len < len) {
        w->has_failed = true;
        return;
    }
    if (len > 0 && w->data)
        memcpy(w->data + w->len, data, len);
    w->len += len;
}

static inline void wire_put_u8(struct wire_writer *w, uint8_t value) {
    wire_put(w, &value, sizeof value);
}

static inline void wire_put_u32(struct wire_writer *w, uint32_t value) {
    uint32_t le = htole32(value);
    wire_put(w, &le, sizeof le);
}

static inline void wire_put_u64(struct wire_writer *w, uint64_t value) {
    uint64_t le = htole64(value);
    wire_put(w, &le, sizeof le);
}

/* Seven bits a byte, the lowest first; all but the last byte have the highest bit set (LEB128). */
static inline void wire_put_varint(struct wire_writer *w, uint64_t value) {
    while (value >= 0x80) {
        wire_put_u8(w, (uint8_t)(value | 0x80));
        value >>= 7;
    }
    wire_put_u8(w, (uint8_t)value);
}

/* The length as a varint, then the bytes. */
static inline void wire_put_bytes(struct wire_writer *w, struct bytes bytes) {
    wire_put_varint(w, bytes.len);
    wire_put(w, bytes.data, bytes.len);
}

#define WIRE_VARINT_BYTES_MAX ((size_t)10)

/* A text of up to 255 bytes, its length in front. A longer one fails. */
static inline void wire_put_text(struct wire_writer *w, const char *text) {
    size_t len = strlen(text);
    w->has_failed = w->has_failed || len > UINT8_MAX;
    wire_put_u8(w, (uint8_t)len);
    wire_put(w, text, len);
}

/* Borrows from the reader's bytes. */
static inline struct bytes wire_get(struct wire_reader *r, size_t len) {
    if (r->has_failed || r->len < len) {
        r->has_failed = true;
        return (struct bytes){0};
    }
    struct bytes taken = bytes_of(r->data, len);
    r->data += len;
    r->len -= len;
    return taken;
}

static inline uint8_t wire_get_u8(struct wire_reader *r) {
    struct bytes b = wire_get(r, sizeof(uint8_t));
    return b.data ? b.data[0] : 0;
}

static inline uint32_t wire_get_u32(struct wire_reader *r) {
    uint32_t le = 0;
    struct bytes b = wire_get(r, sizeof le);
    if (b.data)
        memcpy(&le, b.data, sizeof le);
    return le32toh(le);
}

static inline uint64_t wire_get_u64(struct wire_reader *r) {
    uint64_t le = 0;
    struct bytes b = wire_get(r, sizeof le);
    if (b.data)
        memcpy(&le, b.data, sizeof le);
    return le64toh(le);
}

/* Only the shortest form of a number is taken, so that equal values have equal bytes. */
static inline uint64_t wire_get_varint(struct wire_reader *r) {
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = wire_get_u8(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte >= 0x80)
            continue;
        bool is_shortest = byte > 0 || shift == 0;
        bool is_too_large = shift == 63 && byte > 1;
        r->has_failed |= !is_shortest || is_too_large;
        return r->has_failed ? 0 : value;
    }
    r->has_failed = true;
    return 0;
}

static inline struct bytes wire_get_bytes(struct wire_reader *r) {
    uint64_t len = wire_get_varint(r);
    if (len > r->len) {
        r->has_failed = true;
        return (struct bytes){0};
    }
    return wire_get(r, len);
}

/* Into a field of `capacity` bytes, with a final zero. A text with a zero inside is refused, as it
 * would not be written as the same bytes again. */
static inline void wire__copy_text(struct wire_reader *r, struct bytes text, char *field,
                                   size_t capacity) {
    bool has_zero = text.len > 0 && memchr(text.data, 0, text.len);
    if (r->has_failed || text.len >= capacity || has_zero) {
        r->has_failed = true;
        return;
    }
    if (text.len > 0)
        memcpy(field, text.data, text.len);
    field[text.len] = '\0';
}

static inline void wire_get_text(struct wire_reader *r, char *field, size_t capacity) {
    wire__copy_text(r, wire_get(r, wire_get_u8(r)), field, capacity);
}

/* A text of any length, written by wire_put_bytes(). */
static inline void wire_get_long_text(struct wire_reader *r, char *field, size_t capacity) {
    wire__copy_text(r, wire_get_bytes(r), field, capacity);
}

/* True when everything was read and nothing is left. */
static inline bool wire_reader_is_done(const struct wire_reader *r) {
    return !r->has_failed && r->len == 0;
}

#endif
