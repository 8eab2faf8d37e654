#include "kv/record.h"

#include "base/mix.h"
#include "kv/alarm.h"
#include "kv/machine.h"

/* Of the meta record's body. */
#define META_VERSION 2

/* Shares a field with the alarms in the stored record. */
#define META_PARTIAL (UINT32_C(1) << 31)

static uint32_t seal_of(struct bytes key, struct bytes body) {
    return kv__crc32c(kv__crc32c(0, key), body);
}

static struct bytes body_of(struct bytes record) {
    return bytes_of(record.data + KV_SEAL_BYTES, record.len - KV_SEAL_BYTES);
}

static uint32_t stored_seal(struct bytes record) {
    struct wire_reader r = wire_reader_of(record);
    return wire_get_u32(&r);
}

void kv__record_seal(struct bytes key, uint8_t *record, size_t len) {
    CHECK(len >= KV_SEAL_BYTES);
    struct wire_writer w = wire_writer_of(record, KV_SEAL_BYTES);
    wire_put_u32(&w, seal_of(key, body_of(bytes_of(record, len))));
}

enum status kv__record_open(struct bytes key, struct bytes record, struct bytes *ret_body) {
    if (record.len < KV_SEAL_BYTES)
        return STATUS_CORRUPT;
    struct bytes body = body_of(record);
    if (stored_seal(record) != seal_of(key, body))
        return STATUS_CORRUPT;
    *ret_body = body;
    return STATUS_OK;
}

/* The seal already depends on every bit of key and body, so there is no need to read them again.
 * Spreading it over 64 bits (the finalizer of SplitMix64) keeps the sum of several records from
 * cancelling out. */
uint64_t kv__record_hash(struct bytes record) {
    CHECK(record.len >= KV_SEAL_BYTES);
    uint64_t hash = (uint64_t)record.len << 32 | stored_seal(record);
    return mix_next(&hash);
}

void kv__versions_key(int64_t revision, uint8_t ret_key[KV_VERSIONS_KEY_BYTES]) {
    struct kv_internal_key key = kv__number_key(KV_TABLE_VERSION, (uint64_t)revision + 1);
    CHECK(key.len == KV_VERSIONS_KEY_BYTES);
    memcpy(ret_key, key.data, KV_VERSIONS_KEY_BYTES);
}

void kv__meta_encode(const struct kv_meta *meta, uint8_t body[KV_META_BYTES]) {
    struct wire_writer w = wire_writer_of(body, KV_META_BYTES);
    wire_put_u32(&w, META_VERSION);
    wire_put_u32(&w, meta->alarms | (meta->is_partial ? META_PARTIAL : 0));
    wire_put_u64(&w, meta->applied_index);
    wire_put_u64(&w, meta->applied_term);
    wire_put_u64(&w, (uint64_t)meta->revision);
    wire_put_u64(&w, meta->key_count);
    wire_put_u64(&w, meta->key_value_bytes);
    wire_put_u64(&w, meta->session_count);
    wire_put_u64(&w, meta->session_records);
    wire_put_u64(&w, meta->record_count);
    wire_put_u64(&w, meta->hash);
    wire_put_u64(&w, meta->logged_ms);
    wire_put_u64(&w, meta->sweep_client);
    wire_put_u64(&w, (uint64_t)meta->compact_revision);
    wire_put_u64(&w, (uint64_t)meta->sweep_revision);
    wire_put_u64(&w, meta->sweep_sub);
    wire_put_u64(&w, meta->version_count);
    wire_put_u64(&w, meta->deleted_count);
    wire_put_u64(&w, meta->lease_count);
    CHECK(!w.has_failed && w.len == KV_META_BYTES);
}

enum status kv__meta_decode(struct bytes body, struct kv_meta *ret_meta) {
    struct wire_reader r = wire_reader_of(body);
    uint32_t version = wire_get_u32(&r);
    uint32_t alarms = wire_get_u32(&r);
    if (r.has_failed)
        return STATUS_CORRUPT;
    if (version != META_VERSION || (alarms & ~(KV_ALARM_BITS | META_PARTIAL)) != 0)
        return STATUS_UNSUPPORTED;
    struct kv_meta meta = {
        .applied_index = wire_get_u64(&r),
        .applied_term = wire_get_u64(&r),
        .revision = (int64_t)wire_get_u64(&r),
        .key_count = wire_get_u64(&r),
        .key_value_bytes = wire_get_u64(&r),
        .session_count = wire_get_u64(&r),
        .session_records = wire_get_u64(&r),
        .record_count = wire_get_u64(&r),
        .hash = wire_get_u64(&r),
        .logged_ms = wire_get_u64(&r),
        .sweep_client = wire_get_u64(&r),
        .compact_revision = (int64_t)wire_get_u64(&r),
        .sweep_revision = (int64_t)wire_get_u64(&r),
        .sweep_sub = wire_get_u64(&r),
        .version_count = wire_get_u64(&r),
        .deleted_count = wire_get_u64(&r),
        .lease_count = wire_get_u64(&r),
        .alarms = alarms & ~META_PARTIAL,
        .is_partial = (alarms & META_PARTIAL) != 0,
    };
    if (!wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    *ret_meta = meta;
    return STATUS_OK;
}

struct bytes kv__configuration_key(void) {
    static const uint8_t key[] = {KV_TABLE_CONFIGURATION};
    return bytes_of(key, sizeof key);
}

enum status kv__configuration_decode(struct bytes body,
                                     struct raft_configuration *ret_configuration) {
    struct wire_reader r = wire_reader_of(body);
    raft_index index = wire_get_u64(&r);
    struct raft_configuration configuration;
    if (r.has_failed ||
        raft_configuration_decode(bytes_of(r.data, r.len), &configuration) != STATUS_OK)
        return STATUS_CORRUPT;
    configuration.index = index;
    *ret_configuration = configuration;
    return STATUS_OK;
}
