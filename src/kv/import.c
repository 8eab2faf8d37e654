/* Takes over the records of a snapshot of version 1.0, which knew only the newest version of each
 * key. */
#include "kv/change.h"
#include "node/placement_wish.h"
#include "node/restore_settings.h"
#include "node/revocations.h"

/* The body of a key's record was: u8 format, i64 create revision, i64 modification revision,
 * i64 version, i64 lease (always 0), then the value. */
#define KEY_FORMAT_1 1

/* As then, also below. */
#define META_FORMAT_1 1

enum status kv__meta_decode_1(struct bytes body, struct kv_meta *ret_meta) {
    struct wire_reader r = wire_reader_of(body);
    uint32_t version = wire_get_u32(&r);
    uint32_t flags = wire_get_u32(&r);
    struct kv_meta meta = {
        .applied_index = wire_get_u64(&r),
        .applied_term = wire_get_u64(&r),
        .revision = (int64_t)wire_get_u64(&r),
        .key_count = wire_get_u64(&r),
        .key_value_bytes = wire_get_u64(&r),
        .session_count = wire_get_u64(&r),
        .record_count = wire_get_u64(&r),
        .hash = wire_get_u64(&r),
        .logged_ms = wire_get_u64(&r),
        .sweep_client = wire_get_u64(&r),
    };
    if (!wire_reader_is_done(&r) || version != META_FORMAT_1 || flags != 0)
        return STATUS_CORRUPT;
    *ret_meta = meta;
    return STATUS_OK;
}

struct kv_meta kv_import_meta(const struct kv_meta *old) {
    int64_t revision = old->revision > 0 ? old->revision : 1;
    return (struct kv_meta){
        .applied_index = old->applied_index,
        .applied_term = old->applied_term,
        .revision = revision,
        .compact_revision = revision, /* what was before is not in the snapshot */
        .session_count = old->session_count,
        .logged_ms = old->logged_ms,
        .sweep_client = old->sweep_client,
    };
}

static enum status import_key(struct kv_machine *m, struct bytes key, struct bytes record) {
    struct wire_reader r = kv__machine_body(record);
    uint8_t format = wire_get_u8(&r);
    struct kv_version version = {.key = key};
    version.create_revision = (int64_t)wire_get_u64(&r);
    version.place.revision = (int64_t)wire_get_u64(&r);
    version.version = (int64_t)wire_get_u64(&r);
    (void)wire_get_u64(&r);
    version.value = bytes_of(r.data, r.len);
    if (r.has_failed || format != KEY_FORMAT_1)
        return STATUS_CORRUPT;
    struct kv_entry entry = {.place = version.place,
                             .create_revision = version.create_revision,
                             .version = version.version,
                             .value_bytes = version.value.len,
                             .count = 1};
    struct kv_slot slot;
    enum status status = kv__key_find(m, KV_TABLE_KEY, key, &slot);
    if (status == STATUS_OK)
        status = kv__version_put(m, &version);
    if (status == STATUS_OK)
        status = kv__key_write(m, &slot, &entry);
    m->meta.key_count++;
    m->meta.key_value_bytes += key.len + version.value.len;
    return status;
}

enum status kv_machine_import(struct kv_machine *m, struct bytes key, struct bytes record) {
    arena_clear(&m->scratch);
    if (key.data[0] == KV_TABLE_KEY)
        return import_key(m, bytes_of(key.data + 1, key.len - 1), record);
    struct bytes body = bytes_of(record.data + KV_SEAL_BYTES, record.len - KV_SEAL_BYTES);
    return kv__machine_put(m, key, (struct bytes){0}, body, (struct bytes){0});
}

/* ---- The other direction ------------------------------------------------------------------- */

void kv__meta_put_1(struct wire_writer *w, const struct kv_meta *meta) {
    const uint64_t fields[] = {meta->applied_index,      meta->applied_term,
                               (uint64_t)meta->revision, meta->key_count,
                               meta->key_value_bytes,    meta->session_count,
                               meta->record_count,       meta->hash,
                               meta->logged_ms,          meta->sweep_client};
    wire_put_u32(w, META_FORMAT_1);
    wire_put_u32(w, 0);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        wire_put_u64(w, fields[i]);
}

bool kv__record_fits_1(struct bytes key, struct bytes record) {
    struct kv_version version;
    struct bytes name = bytes_of(key.data + 1, key.len - 1);
    if (key.data[0] ==
        KV_TABLE_SETTING) /* the others are about members, which a restore replaces */
        return !bytes_equal(name, bytes_of_text(PLACEMENT_SETTING)) &&
               !bytes_equal(name, bytes_of_text(READ_RULES_SETTING)) &&
               !bytes_equal(name, bytes_of_text(PROTECTIONS_SETTING)) &&
               !bytes_equal(name, bytes_of_text(REVOCATIONS_SETTING));
    if (key.data[0] != KV_TABLE_VERSION)
        return key.data[0] <= KV_TABLE_DELETED || key.data[0] == KV_TABLE_TIME;
    return kv__version_decode(key, record, &version) == STATUS_OK && version.place.sub == 0 &&
           version.key.len <= KEY_BYTES_MAX && version.value.len <= VALUE_BYTES_MAX;
}

enum status kv__item_emit_1(const struct kv_item *item, uint8_t memory[KV_RECORD_1_BYTES_MAX],
                            kv_record_visit *visit, void *context) {
    struct kv_internal_key key = {.data = {KV_TABLE_KEY}, .len = 1 + item->key.len};
    struct wire_writer w = wire_writer_of(memory, KV_RECORD_1_BYTES_MAX);
    CHECK(item->key.len <= KEY_BYTES_MAX && item->value.len <= VALUE_BYTES_MAX);
    memcpy(key.data + 1, item->key.data, item->key.len);
    wire_put_u32(&w, 0);
    wire_put_u8(&w, KEY_FORMAT_1);
    wire_put_u64(&w, (uint64_t)item->create_revision);
    wire_put_u64(&w, (uint64_t)item->mod_revision);
    wire_put_u64(&w, (uint64_t)item->version);
    wire_put_u64(&w, 0);
    wire_put(&w, item->value.data, item->value.len);
    kv__record_seal(kv__internal_key(&key), memory, w.len);
    return visit(context, kv__internal_key(&key), bytes_of(memory, w.len));
}
