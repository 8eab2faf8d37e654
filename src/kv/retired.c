#include "kv/retired.h"

#include "base/mix.h"

#define FORMAT_VERSION 1

/* 131,072 blocks of 265 bytes: 35 MB once all of them have been written to. */
#define BLOCK_COUNT ((uint32_t)131072)
#define HOUR_BYTES ((size_t)128) /* of one block's bits */
#define BITS_PER_CLIENT 5

struct block {
    struct kv_internal_key key;
    struct bytes record;         /* sealed; data NULL: there is none yet */
    uint8_t bits[2][HOUR_BYTES]; /* of this hour; of the one before */
};

static uint64_t hour_of(const struct kv_machine *m) {
    return m->meta.logged_ms / SESSION_IDLE_MS_MAX;
}

static struct kv_internal_key key_of(uint32_t number) {
    uint32_t big_endian = htobe32(number);
    struct kv_internal_key key = {.data = {KV_TABLE_RETIRED}, .len = 1 + sizeof big_endian};
    memcpy(key.data + 1, &big_endian, sizeof big_endian);
    return key;
}

/* The bits that were the current hour's when the block was written may now be the last hour's, or
 * too old. */
static enum status decode(struct kv_machine *m, struct block *block) {
    struct wire_reader r = kv__machine_body(block->record);
    uint8_t version = wire_get_u8(&r);
    uint64_t hour = wire_get_u64(&r);
    struct bytes of_hour = wire_get(&r, HOUR_BYTES);
    struct bytes before = wire_get(&r, HOUR_BYTES);
    if (version != FORMAT_VERSION || !wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    if (hour == hour_of(m)) {
        memcpy(block->bits[0], of_hour.data, HOUR_BYTES);
        memcpy(block->bits[1], before.data, HOUR_BYTES);
    } else if (hour + 1 == hour_of(m)) {
        memcpy(block->bits[1], of_hour.data, HOUR_BYTES);
    }
    return STATUS_OK;
}

/* The client's block. `ret_places` gives the positions of its bits. */
static enum status read_block(struct kv_machine *m, uint64_t client_id, struct block *ret_block,
                              uint64_t *ret_places) {
    uint64_t mixed = client_id;
    uint32_t number = (uint32_t)(mix_next(&mixed) % BLOCK_COUNT);
    *ret_places = mix_next(&mixed);
    *ret_block = (struct block){.key = key_of(number)};
    enum status status =
        kv__view_get(&m->view, kv__internal_key(&ret_block->key), &ret_block->record);
    if (status == STATUS_NOT_FOUND) {
        ret_block->record = (struct bytes){0};
        return STATUS_OK;
    }
    return status == STATUS_OK ? decode(m, ret_block) : status;
}

static size_t next_place(uint64_t *places) {
    size_t place = *places % (8 * HOUR_BYTES);
    *places /= 8 * HOUR_BYTES;
    return place;
}

static enum status write_block(struct kv_machine *m, const struct block *block) {
    uint8_t body[1 + 8 + 2 * HOUR_BYTES];
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_u8(&w, FORMAT_VERSION);
    wire_put_u64(&w, hour_of(m));
    wire_put(&w, block->bits[0], HOUR_BYTES);
    wire_put(&w, block->bits[1], HOUR_BYTES);
    return kv__machine_put(m, kv__internal_key(&block->key), block->record, bytes_of(body, w.len),
                           (struct bytes){0});
}

enum status kv__retired_add(struct kv_machine *m, uint64_t client_id) {
    struct block block;
    uint64_t places;
    enum status status = read_block(m, client_id, &block, &places);
    if (status != STATUS_OK)
        return status;
    for (int i = 0; i < BITS_PER_CLIENT; i++) {
        size_t place = next_place(&places);
        block.bits[0][place / 8] |= (uint8_t)(1 << place % 8);
    }
    return write_block(m, &block);
}

enum status kv__retired_has(struct kv_machine *m, uint64_t client_id, bool *ret_has) {
    struct block block;
    uint64_t places;
    enum status status = read_block(m, client_id, &block, &places);
    if (status != STATUS_OK)
        return status;
    bool is_set[2] = {true, true};
    for (int i = 0; i < BITS_PER_CLIENT; i++) {
        size_t place = next_place(&places);
        for (int hour = 0; hour < 2; hour++)
            is_set[hour] = is_set[hour] && (block.bits[hour][place / 8] >> place % 8 & 1);
    }
    *ret_has = is_set[0] || is_set[1];
    return STATUS_OK;
}
