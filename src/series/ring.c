#include "series/ring.h"

#include "base/check.h"
#include "base/mix.h"
#include "base/wire.h"

#define LENGTH_BITS 16

_Static_assert(RING_RECORD_BYTES_MAX < 1 << LENGTH_BITS, "a length fits");

static uint8_t *block_of(const struct ring *ring, uint64_t number) {
    return ring->data + number % ring->blocks * RING_BLOCK_BYTES;
}

static uint64_t check_of(uint64_t before, struct bytes record) {
    return mix_bits(mix_fnv(before ^ record.len, record));
}

static struct ring_cursor start_of_block(uint64_t number) {
    return (struct ring_cursor){.block = number, .at = sizeof number, .check = mix_bits(number)};
}

static bool read_record(const struct ring *ring, struct ring_cursor *cursor,
                        struct bytes *ret_record) {
    const uint8_t *at = block_of(ring, cursor->block) + cursor->at;
    struct wire_reader r = wire_reader_of(bytes_of(at, RING_BLOCK_BYTES - cursor->at));
    uint64_t head = wire_get_u64(&r);
    struct bytes record = wire_get(&r, head & ((1 << LENGTH_BITS) - 1));
    if (r.has_failed || record.len == 0)
        return false;
    uint64_t check = check_of(cursor->check, record);
    if (check >> LENGTH_BITS != head >> LENGTH_BITS)
        return false;
    cursor->at = RING_BLOCK_BYTES - r.len;
    cursor->check = check;
    *ret_record = record;
    return true;
}

struct ring_cursor ring_start(const struct ring *ring) {
    return start_of_block(ring->newest > ring->blocks ? ring->newest - ring->blocks + 1 : 1);
}

bool ring_next(const struct ring *ring, struct ring_cursor *cursor, struct bytes *ret_record) {
    for (; cursor->block <= ring->newest; *cursor = start_of_block(cursor->block + 1))
        if (read_record(ring, cursor, ret_record))
            return true;
    return false;
}

/* 0: it holds no record. */
static uint64_t number_of_block(const struct ring *ring, size_t index) {
    struct bytes record;
    struct wire_reader r =
        wire_reader_of(bytes_of(ring->data + index * RING_BLOCK_BYTES, sizeof(uint64_t)));
    struct ring_cursor cursor = start_of_block(wire_get_u64(&r));
    bool is_in_place = cursor.block % ring->blocks == index;
    return is_in_place && read_record(ring, &cursor, &record) ? cursor.block : 0;
}

void ring_open(struct ring *ring, uint8_t *data, size_t blocks) {
    struct bytes record;
    *ring = (struct ring){.data = data, .blocks = blocks};
    for (size_t i = 0; i < blocks; i++) {
        uint64_t number = number_of_block(ring, i);
        if (number > ring->newest)
            ring->newest = number;
    }
    struct ring_cursor end = start_of_block(ring->newest);
    while (ring->newest > 0 && read_record(ring, &end, &record))
        continue;
    ring->used = ring->copied = end.at;
    ring->copied_block = ring->newest;
    ring->check = end.check;
}

bool ring_add(struct ring *ring, struct bytes record) {
    CHECK(record.len > 0 && record.len <= RING_RECORD_BYTES_MAX);
    if (ring->newest == 0)
        return false;
    struct wire_writer w =
        wire_writer_of(block_of(ring, ring->newest) + ring->used, RING_BLOCK_BYTES - ring->used);
    if (w.capacity < sizeof(uint64_t) + record.len)
        return false;
    ring->check = check_of(ring->check, record);
    wire_put_u64(&w, ring->check >> LENGTH_BITS << LENGTH_BITS | record.len);
    wire_put(&w, record.data, record.len);
    ring->used += w.len;
    return true;
}

void ring_turn(struct ring *ring) {
    struct ring_cursor start = start_of_block(++ring->newest);
    struct wire_writer w = wire_writer_of(block_of(ring, ring->newest), RING_BLOCK_BYTES);
    memset(w.data, 0, w.capacity);
    wire_put_u64(&w, ring->newest);
    ring->used = start.at;
    ring->check = start.check;
}

/* ---- A copy --------------------------------------------------------------------------------- */

void ring_renew(struct ring *ring) {
    ring->copied_block = 0;
}

static void copy_from(struct ring *ring, uint64_t block) {
    ring->copied_block = block;
    ring->copied = 0;
}

struct bytes ring_take_news(struct ring *ring) {
    uint64_t oldest = ring_start(ring).block;
    if (ring->newest == 0)
        return (struct bytes){0};
    if (ring->copied_block < oldest)
        copy_from(ring, oldest);
    if (ring->copied_block < ring->newest && ring->copied == RING_BLOCK_BYTES)
        copy_from(ring, ring->copied_block + 1);
    size_t end = ring->copied_block < ring->newest ? RING_BLOCK_BYTES : ring->used;
    struct bytes news =
        bytes_of(block_of(ring, ring->copied_block) + ring->copied, end - ring->copied);
    ring->copied = end;
    return news;
}
