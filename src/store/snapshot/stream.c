#include "store/snapshot/stream.h"

#include <stdlib.h>

enum stage { STAGE_PREAMBLE, STAGE_HEAD, STAGE_PAYLOAD, STAGE_DONE };

struct store_stream {
    kv_record_visit *visit;
    void *context;
    struct store_snapshot_info info;
    struct store_stream *wrapped; /* NULL: it wraps none */
    bool is_wrapped;
    enum status failed; /* sticky */
    enum stage stage;
    bool has_header;
    uint64_t number; /* of the next frame */
    uint8_t type;    /* of the current frame, with its announced checksum */
    uint32_t crc;
    size_t tail_bytes; /* behind the end */
    size_t have;       /* bytes of `piece` */
    size_t want;
    uint8_t piece[STORE_FRAME_BYTES_MAX];
    uint8_t last_key[KV_INTERNAL_KEY_BYTES_MAX];
    size_t last_key_len;
    size_t record_have; /* bytes of `record`: head, key, sealed record */
    size_t record_want;
    uint8_t record[STORE_RECORD_HEAD_BYTES + KV_INTERNAL_KEY_BYTES_MAX + KV_RECORD_BYTES_MAX];
};

uint32_t store__frame_crc(uint64_t number, uint8_t type, struct bytes payload) {
    uint8_t memory[9];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put_u64(&w, number);
    wire_put_u8(&w, type);
    return kv__crc32c(kv__crc32c(0, bytes_of(memory, w.len)), payload);
}

static void expect(struct store_stream *s, enum stage stage, size_t want) {
    s->stage = stage;
    s->have = 0;
    s->want = want;
}

enum status store__stream_new(kv_record_visit *visit, void *context,
                              struct store_stream **ret_stream) {
    struct store_stream *s = calloc(1, sizeof *s);
    if (!s)
        return STATUS_NO_MEMORY;
    s->visit = visit;
    s->context = context;
    s->record_want = STORE_RECORD_HEAD_BYTES;
    expect(s, STAGE_PREAMBLE, STORE_STREAM_PREAMBLE_BYTES);
    *ret_stream = s;
    return STATUS_OK;
}

void store__stream_free(struct store_stream *stream) {
    if (stream)
        free(stream->wrapped);
    free(stream);
}

const struct store_snapshot_info *store__stream_info(const struct store_stream *stream) {
    return stream->wrapped ? &stream->wrapped->info : &stream->info;
}

/* ---- Records ------------------------------------------------------------------------------- */

static void read_record_head(struct wire_reader *r, size_t *ret_key_len, size_t *ret_record_len) {
    size_t low = wire_get_u8(r);
    size_t high = wire_get_u8(r);
    *ret_key_len = low | high << 8;
    *ret_record_len = wire_get_u32(r);
}

static enum status take_record_head(struct store_stream *s) {
    struct wire_reader r = wire_reader_of(bytes_of(s->record, STORE_RECORD_HEAD_BYTES));
    size_t key_len, record_len;
    read_record_head(&r, &key_len, &record_len);
    if (key_len == 0 || key_len > KV_INTERNAL_KEY_BYTES_MAX)
        return STATUS_CORRUPT;
    if (record_len < KV_SEAL_BYTES || record_len > KV_RECORD_BYTES_MAX)
        return STATUS_CORRUPT;
    s->record_want = STORE_RECORD_HEAD_BYTES + key_len + record_len;
    return STATUS_OK;
}

static enum status check_key(struct store_stream *s, struct bytes key) {
    if (key.data[0] < KV_TABLE_SESSION || key.data[0] > KV_TABLE_LAST)
        return STATUS_UNSUPPORTED;
    if (bytes_compare(bytes_of(s->last_key, s->last_key_len), key) >= 0)
        return STATUS_CORRUPT;
    memcpy(s->last_key, key.data, key.len);
    s->last_key_len = key.len;
    return STATUS_OK;
}

static enum status take_wrapper(struct store_stream *s, struct bytes key, struct bytes body) {
    struct wire_reader r = wire_reader_of(body);
    if (s->wrapped)
        return store__stream_write(s->wrapped, body);
    if (key.len > 1 || s->is_wrapped || wire_get_u64(&r) != s->info.cluster_id)
        return STATUS_OK;
    enum status status = store__stream_new(s->visit, s->context, &s->wrapped);
    if (status == STATUS_OK)
        s->wrapped->is_wrapped = true;
    s->visit = NULL;
    return status;
}

static enum status take_record(struct store_stream *s) {
    struct wire_reader r = wire_reader_of(bytes_of(s->record, s->record_want));
    struct bytes body;
    size_t key_len, record_len;
    read_record_head(&r, &key_len, &record_len);
    struct bytes key = wire_get(&r, key_len);
    struct bytes record = wire_get(&r, record_len);
    CHECK(wire_reader_is_done(&r));
    enum status status = check_key(s, key);
    if (status == STATUS_OK)
        status = kv__record_open(key, record, &body);
    if (status == STATUS_OK && bytes_equal(key, kv__configuration_key()))
        status = kv__configuration_decode(body, &s->info.configuration);
    if (status != STATUS_OK)
        return status;
    s->info.records++;
    s->info.hash += kv__record_hash(record);
    s->record_have = 0;
    s->record_want = STORE_RECORD_HEAD_BYTES;
    if (s->info.version == STORE_STREAM_VERSION_1 && store__is_wrapper(key))
        return take_wrapper(s, key, body);
    return s->visit ? s->visit(s->context, key, record) : STATUS_OK;
}

/* Moves up to the missing bytes from the front of `from`. */
static void fill(uint8_t *to, size_t *have, size_t want, struct bytes *from) {
    size_t missing = want - *have;
    size_t len = missing < from->len ? missing : from->len;
    if (len > 0)
        memcpy(to + *have, from->data, len);
    *have += len;
    *from = bytes_of(from->data + len, from->len - len);
}

static enum status take_records(struct store_stream *s, struct bytes payload) {
    enum status status = STATUS_OK;
    while (payload.len > 0 && status == STATUS_OK) {
        fill(s->record, &s->record_have, s->record_want, &payload);
        if (s->record_have < s->record_want)
            continue;
        bool is_head = s->record_want == STORE_RECORD_HEAD_BYTES;
        status = is_head ? take_record_head(s) : take_record(s);
    }
    return status;
}

/* ---- Frames -------------------------------------------------------------------------------- */

static enum status take_preamble(struct store_stream *s) {
    struct wire_reader r = wire_reader_of(bytes_of(s->piece, s->want));
    struct bytes magic = wire_get(&r, STORE_STREAM_MAGIC_BYTES);
    if (!bytes_equal(magic, bytes_of(STORE_STREAM_MAGIC, STORE_STREAM_MAGIC_BYTES)))
        return STATUS_CORRUPT;
    s->info.version = wire_get_u32(&r);
    expect(s, STAGE_HEAD, STORE_FRAME_HEAD_BYTES);
    bool is_known =
        s->info.version == STORE_STREAM_VERSION || s->info.version == STORE_STREAM_VERSION_1;
    return is_known ? STATUS_OK : STATUS_UNSUPPORTED;
}

static enum status take_head(struct store_stream *s) {
    struct wire_reader r = wire_reader_of(bytes_of(s->piece, s->want));
    s->type = wire_get_u8(&r);
    size_t len = wire_get_u32(&r);
    s->crc = wire_get_u32(&r);
    if (len == 0 || len > STORE_FRAME_PAYLOAD_MAX)
        return STATUS_CORRUPT;
    expect(s, STAGE_PAYLOAD, len);
    return STATUS_OK;
}

static enum status take_header(struct store_stream *s, struct bytes payload) {
    struct wire_reader r = wire_reader_of(payload);
    if (s->has_header)
        return STATUS_CORRUPT;
    s->has_header = true;
    s->info.cluster_id = wire_get_u64(&r);
    if (r.has_failed)
        return STATUS_CORRUPT;
    struct bytes meta = bytes_of(r.data, r.len);
    return s->info.version == STORE_STREAM_VERSION_1 ? kv__meta_decode_1(meta, &s->info.meta)
                                                     : kv__meta_decode(meta, &s->info.meta);
}

/* Count and hash must agree in three places: what was read, the end frame, and the state's meta. */
static enum status take_end(struct store_stream *s, struct bytes payload) {
    struct wire_reader r = wire_reader_of(payload);
    uint64_t records = wire_get_u64(&r);
    uint64_t hash = wire_get_u64(&r);
    if (!wire_reader_is_done(&r) || s->record_have > 0)
        return STATUS_CORRUPT;
    if (records != s->info.records || hash != s->info.hash)
        return STATUS_CORRUPT;
    if (records != s->info.meta.record_count || hash != s->info.meta.hash)
        return STATUS_CORRUPT;
    expect(s, STAGE_DONE, 0);
    return STATUS_OK;
}

static enum status take_payload(struct store_stream *s) {
    struct bytes payload = bytes_of(s->piece, s->want);
    if (store__frame_crc(s->number++, s->type, payload) != s->crc)
        return STATUS_CORRUPT;
    expect(s, STAGE_HEAD, STORE_FRAME_HEAD_BYTES);
    if (!s->has_header && s->type != STORE_FRAME_HEADER)
        return STATUS_CORRUPT;
    switch (s->type) {
    case STORE_FRAME_HEADER: return take_header(s, payload);
    case STORE_FRAME_RECORDS: return take_records(s, payload);
    case STORE_FRAME_END: return take_end(s, payload);
    default: return STATUS_CORRUPT; /* the type is a byte from the stream, not one of our enum */
    }
}

static enum status take_piece(struct store_stream *s) {
    switch (s->stage) {
    case STAGE_PREAMBLE: return take_preamble(s);
    case STAGE_HEAD: return take_head(s);
    case STAGE_PAYLOAD: return take_payload(s);
    case STAGE_DONE: break; /* store__stream_write() takes no piece any more */
    }
    return STATUS_CORRUPT;
}

/* No frame follows, so `piece` is free to hold the tail. */
static enum status take_tail(struct store_stream *s, struct bytes chunk) {
    fill(s->piece, &s->tail_bytes, STORE_TAIL_PAGE_BYTES + STORE_TAIL_END_BYTES - 1, &chunk);
    return chunk.len == 0 ? STATUS_OK : STATUS_CORRUPT;
}

static bool read_tail(struct store_stream *s) {
    if (s->tail_bytes == 0)
        return true;
    return s->tail_bytes >= STORE_TAIL_END_BYTES &&
           s->info.bytes % STORE_TAIL_PAGE_BYTES == STORE_TAIL_END_BYTES &&
           store__stamp_decode(bytes_of(s->piece, s->tail_bytes), &s->info.stamp);
}

enum status store__stream_write(struct store_stream *s, struct bytes chunk) {
    s->info.bytes += chunk.len;
    while (chunk.len > 0 && s->failed == STATUS_OK) {
        if (s->stage == STAGE_DONE) {
            s->failed = take_tail(s, chunk);
            break;
        }
        fill(s->piece, &s->have, s->want, &chunk);
        if (s->have == s->want)
            s->failed = take_piece(s);
    }
    return s->failed;
}

enum status store__stream_finish(struct store_stream *s) {
    if (s->failed == STATUS_OK && (s->stage != STAGE_DONE || !read_tail(s)))
        s->failed = STATUS_CORRUPT;
    if (s->failed == STATUS_OK && s->wrapped) {
        s->failed = store__stream_finish(s->wrapped);
        s->wrapped->info.bytes = s->info.bytes;
        s->wrapped->info.stamp = s->info.stamp;
    }
    return s->failed;
}
