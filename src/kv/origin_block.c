#include "kv/origin_block.h"

#include "base/wire.h"

#define FLAG_GAP 1U
#define FLAG_STEP 2U
#define FLAG_CLIENT 4U
#define FLAG_BITS 3

#define CAUSE_BITS 2

/* The leader reads its two clocks one after the other, so they can differ by a scheduling delay. */
#define STEP_TOLERANCE_MS 1000

/* ---- Encoding ------------------------------------------------------------------------------ */

static bool has_same_client(const struct kv_stored_origin *a, const struct kv_stored_origin *b) {
    return a->cause == b->cause && a->user_id == b->user_id && a->address.len == b->address.len &&
           memcmp(a->address.data, b->address.data, a->address.len) == 0;
}

static void put_client(struct wire_writer *w, const struct kv_stored_origin *origin) {
    wire_put_u8(w, (uint8_t)(origin->cause | (unsigned)origin->address.len << CAUSE_BITS));
    wire_put(w, origin->address.data, origin->address.len);
    wire_put_varint(w, origin->user_id);
}

static void put_newest(struct wire_writer *w, const struct kv_stored_origin *origin,
                       uint64_t logged_ms) {
    wire_put_varint(w, (uint64_t)origin->revision);
    wire_put_varint(w, origin->at_ms);
    wire_put_varint(w, logged_ms);
    wire_put_varint(w, origin->step_ms);
    put_client(w, origin);
}

static void put_older(struct wire_writer *w, const struct kv_stored_origin *origin,
                      const struct kv_stored_origin *newer) {
    uint64_t gap = (uint64_t)(newer->revision - origin->revision - 1);
    uint64_t zigzag = newer->at_ms >= origin->at_ms ? 2 * (newer->at_ms - origin->at_ms)
                                                    : 2 * (origin->at_ms - newer->at_ms) - 1;
    unsigned flags = (gap > 0 ? FLAG_GAP : 0) | (origin->step_ms > 0 ? FLAG_STEP : 0) |
                     (has_same_client(origin, newer) ? 0 : FLAG_CLIENT);
    wire_put_varint(w, zigzag << FLAG_BITS | flags);
    if (flags & FLAG_GAP)
        wire_put_varint(w, gap);
    if (flags & FLAG_STEP)
        wire_put_varint(w, origin->step_ms);
    if (flags & FLAG_CLIENT)
        put_client(w, origin);
}

/* ---- Decoding ------------------------------------------------------------------------------ */

static void get_client(struct wire_reader *r, struct kv_stored_origin *origin) {
    uint8_t head = wire_get_u8(r);
    unsigned cause = head % (1U << CAUSE_BITS);
    struct bytes address = wire_get(r, head >> CAUSE_BITS);
    r->has_failed |= cause > KV_CAUSE_LEASE_EXPIRED || !ip_of_bytes(address, &origin->address);
    origin->cause = (enum kv_cause)cause;
    origin->user_id = (uint32_t)wire_get_varint(r);
}

/* Decodes the newest origin of a block, and returns its logged time. */
static uint64_t get_newest(struct wire_reader *r, struct kv_stored_origin *ret_origin) {
    *ret_origin = (struct kv_stored_origin){.revision = (int64_t)wire_get_varint(r)};
    ret_origin->at_ms = wire_get_varint(r);
    uint64_t logged_ms = wire_get_varint(r);
    ret_origin->step_ms = wire_get_varint(r);
    get_client(r, ret_origin);
    return logged_ms;
}

/* Turns the newer origin into the older one. */
static void get_older(struct wire_reader *r, struct kv_stored_origin *origin) {
    uint64_t head = wire_get_varint(r);
    uint64_t zigzag = head >> FLAG_BITS;
    uint64_t gap = head & FLAG_GAP ? wire_get_varint(r) : 0;
    origin->at_ms = zigzag % 2 == 0 ? origin->at_ms - zigzag / 2 : origin->at_ms + zigzag / 2 + 1;
    origin->revision = (int64_t)((uint64_t)origin->revision - gap - 1);
    origin->step_ms = head & FLAG_STEP ? wire_get_varint(r) : 0;
    if (head & FLAG_CLIENT)
        get_client(r, origin);
}

int64_t kv__origin_block_revision(struct bytes block) {
    struct wire_reader r = wire_reader_of(block);
    return (int64_t)wire_get_varint(&r);
}

enum status
kv__origin_block_decode(struct bytes block,
                        struct kv_stored_origin ret_origins[static KV_ORIGIN_BLOCK_BYTES_MAX],
                        size_t *ret_count) {
    struct wire_reader r = wire_reader_of(block);
    size_t count = 1;
    if (block.len > KV_ORIGIN_BLOCK_BYTES_MAX)
        return STATUS_CORRUPT;
    get_newest(&r, &ret_origins[0]);
    for (; r.len > 0 && !r.has_failed; count++) {
        ret_origins[count] = ret_origins[count - 1];
        get_older(&r, &ret_origins[count]);
    }
    *ret_count = count;
    return r.has_failed ? STATUS_CORRUPT : STATUS_OK;
}

/* ---- Adding -------------------------------------------------------------------------------- */

/* Logged time never runs faster than real time. A date that has advanced less has stepped back. */
static uint64_t step_of(uint64_t previous_at_ms, uint64_t passed_ms, uint64_t at_ms) {
    uint64_t expected_at_ms = previous_at_ms + passed_ms;
    bool has_stepped = at_ms < previous_at_ms || at_ms + STEP_TOLERANCE_MS < expected_at_ms;
    return has_stepped ? expected_at_ms - at_ms : 0;
}

enum status kv__origin_block_add(struct bytes old, struct kv_stored_origin origin,
                                 uint64_t logged_ms, struct kv_origin_block *ret_block,
                                 bool *ret_is_split) {
    struct wire_reader r = wire_reader_of(old);
    struct wire_writer w = wire_writer_of(ret_block->data, sizeof ret_block->data);
    struct kv_stored_origin previous = {0};
    if (old.len > 0) {
        uint64_t previous_logged_ms = get_newest(&r, &previous);
        if (r.has_failed)
            return STATUS_CORRUPT;
        uint64_t passed_ms = logged_ms - least(logged_ms, previous_logged_ms);
        origin.step_ms = step_of(previous.at_ms, passed_ms, origin.at_ms);
    }
    put_newest(&w, &origin, logged_ms);
    size_t newest_len = w.len;
    if (old.len > 0) {
        put_older(&w, &previous, &origin);
        wire_put(&w, r.data, r.len);
    }
    ret_block->len = w.has_failed ? newest_len : w.len;
    *ret_is_split = w.has_failed;
    return STATUS_OK;
}
