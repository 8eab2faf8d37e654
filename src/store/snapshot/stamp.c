/* The stamp at the end of a snapshot file; stream.h has its format. */
#include "store/snapshot/stream.h"

#define MAGIC "PHLXTIME"
#define MAGIC_BYTES (sizeof MAGIC - 1)
#define FIELDS_BYTES ((size_t)20)

_Static_assert(MAGIC_BYTES + FIELDS_BYTES + 4 == STORE_TAIL_END_BYTES, "it takes a digest's place");
_Static_assert(STORE_TAIL_PAGE_BYTES + STORE_TAIL_END_BYTES <= STORE_STAMP_BYTES_MAX, "it fits");

static uint32_t checksum(struct bytes padding, const uint8_t *fields) {
    return kv__crc32c(kv__crc32c(kv__crc32c(0, padding), bytes_of_text(MAGIC)),
                      bytes_of(fields, FIELDS_BYTES));
}

size_t store_stamp_encode(const struct store_stamp *stamp, uint64_t stream_bytes,
                          uint8_t ret_tail[static STORE_STAMP_BYTES_MAX]) {
    size_t padding =
        (STORE_TAIL_PAGE_BYTES - stream_bytes % STORE_TAIL_PAGE_BYTES) % STORE_TAIL_PAGE_BYTES;
    struct wire_writer w = wire_writer_of(ret_tail + padding, STORE_TAIL_END_BYTES);
    memset(ret_tail, 0, padding);
    wire_put(&w, MAGIC, MAGIC_BYTES);
    wire_put_u64(&w, stamp->taken_at_unix_s);
    wire_put_u64(&w, stamp->missing_entries);
    wire_put_u32(&w, stamp->is_current);
    wire_put_u32(&w, checksum(bytes_of(ret_tail, padding), w.data + MAGIC_BYTES));
    return padding + w.len;
}

/* A digest has neither the magic nor the checksum. One without the other is a corrupt stamp. */
bool store__stamp_decode(struct bytes tail, struct store_stamp *ret_stamp) {
    CHECK(tail.len >= STORE_TAIL_END_BYTES);
    struct bytes padding = bytes_of(tail.data, tail.len - STORE_TAIL_END_BYTES);
    struct wire_reader r = wire_reader_of(bytes_of(tail.data + padding.len, STORE_TAIL_END_BYTES));
    bool has_magic = bytes_equal(wire_get(&r, MAGIC_BYTES), bytes_of_text(MAGIC));
    uint32_t wanted = checksum(padding, r.data);
    struct store_stamp stamp = {.taken_at_unix_s = wire_get_u64(&r)};
    stamp.missing_entries = wire_get_u64(&r);
    stamp.is_current = wire_get_u32(&r) != 0;
    bool has_checksum = wire_get_u32(&r) == wanted;
    if (has_magic && has_checksum)
        *ret_stamp = stamp;
    return has_magic == has_checksum;
}
