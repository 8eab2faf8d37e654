#include "kv/version.h"

#include "base/plant.h"

#define FLAG_TOMBSTONE 1
#define FLAG_PREVIOUS 2

/* Flags, eight varints, and the length of the key. */
#define HEAD_BYTES_MAX (1 + 9 * WIRE_VARINT_BYTES_MAX)

#define PLACE_BYTES (sizeof(uint64_t) + sizeof(uint32_t))

void kv__key_add_place(struct kv_internal_key *key, struct kv_place place) {
    uint64_t revision = htobe64((uint64_t)place.revision);
    uint32_t sub = htobe32(place.sub);
    memcpy(key->data + key->len, &revision, sizeof revision);
    memcpy(key->data + key->len + sizeof revision, &sub, sizeof sub);
    key->len += PLACE_BYTES;
}

struct kv_place kv__key_place(struct bytes key) {
    const uint8_t *place = key.data + key.len - PLACE_BYTES;
    uint64_t revision;
    uint32_t sub;
    memcpy(&revision, place, sizeof revision);
    memcpy(&sub, place + sizeof revision, sizeof sub);
    return (struct kv_place){.revision = (int64_t)be64toh(revision), .sub = be32toh(sub)};
}

void kv__version_key(struct kv_place place, struct kv_internal_key *ret_key) {
    ret_key->data[0] = KV_TABLE_VERSION;
    ret_key->len = 1;
    kv__key_add_place(ret_key, place);
}

/* Places go back, so their distance is small. */
static void put_back(struct wire_writer *w, int64_t from, struct kv_place to) {
    wire_put_varint(w, (uint64_t)(from - to.revision));
    wire_put_varint(w, to.sub);
}

static struct kv_place get_back(struct wire_reader *r, int64_t from) {
    struct kv_place place = {.revision = (int64_t)((uint64_t)from - wire_get_varint(r))};
    place.sub = (uint32_t)wire_get_varint(r);
    return place;
}

static void encode_head(struct wire_writer *w, const struct kv_version *version) {
    int64_t revision = version->place.revision;
    bool has_previous = version->previous.revision > 0;
    wire_put_u8(w, (uint8_t)((version->is_tombstone ? FLAG_TOMBSTONE : 0) |
                             (has_previous ? FLAG_PREVIOUS : 0)));
    if (!version->is_tombstone) {
        wire_put_varint(w, (uint64_t)(revision - version->create_revision));
        wire_put_varint(w, (uint64_t)version->version);
        wire_put_varint(w, (uint64_t)version->lease);
    }
    if (has_previous) {
        put_back(w, revision, version->previous);
        put_back(w, revision, version->jump);
    }
    wire_put_bytes(w, version->key);
}

enum status kv__version_put(struct kv_machine *m, const struct kv_version *version) {
    uint8_t short_head[HEAD_BYTES_MAX + KEY_BYTES_MAX];
    size_t head_bytes = HEAD_BYTES_MAX + version->key.len;
    bool is_short = head_bytes <= sizeof short_head;
    uint8_t *head = is_short ? short_head : arena_take(&m->scratch, head_bytes);
    if (!head)
        return STATUS_NO_MEMORY;
    struct wire_writer w = wire_writer_of(head, head_bytes);
    encode_head(&w, version);
    CHECK(!w.has_failed);
    struct kv_internal_key key;
    kv__version_key(version->place, &key);
    enum status status = kv__machine_put(m, kv__internal_key(&key), (struct bytes){0},
                                         bytes_of(head, w.len), version->value);
    m->meta.version_count += status == STATUS_OK;
    return status;
}

enum status kv__version_emit(struct kv_machine *m, const struct kv_version *version,
                             kv_record_visit *write, void *context) {
    size_t capacity = KV_SEAL_BYTES + HEAD_BYTES_MAX + version->key.len + version->value.len;
    uint8_t *record = arena_take(&m->scratch, capacity);
    if (!record)
        return STATUS_NO_MEMORY;
    struct kv_internal_key key;
    kv__version_key(version->place, &key);
    struct wire_writer w = wire_writer_of(record, capacity);
    wire_put_u32(&w, 0);
    encode_head(&w, version);
    wire_put(&w, version->value.data, version->value.len);
    kv__record_seal(kv__internal_key(&key), record, w.len);
    m->meta.hash += kv__record_hash(bytes_of(record, w.len));
    m->meta.record_count++;
    m->meta.version_count++;
    return write(context, kv__internal_key(&key), bytes_of(record, w.len));
}

enum status kv__version_decode(struct bytes key, struct bytes record,
                               struct kv_version *ret_version) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_version version = {.place = kv__key_place(key)};
    int64_t revision = version.place.revision;
    uint8_t flags = wire_get_u8(&r);
    version.is_tombstone = flags & FLAG_TOMBSTONE;
    if (!version.is_tombstone) {
        version.create_revision = (int64_t)((uint64_t)revision - wire_get_varint(&r));
        version.version = (int64_t)wire_get_varint(&r);
        version.lease = (int64_t)wire_get_varint(&r);
    }
    if (flags & FLAG_PREVIOUS) {
        version.previous = get_back(&r, revision);
        version.jump = get_back(&r, revision);
    }
    version.key = wire_get_bytes(&r);
    version.value = bytes_of(r.data, r.len);
    if (r.has_failed || flags > (FLAG_TOMBSTONE | FLAG_PREVIOUS))
        return STATUS_CORRUPT;
    *ret_version = version;
    return STATUS_OK;
}

enum status kv__version_get(struct kv_machine *m, struct kv_place place,
                            struct kv_version *ret_version) {
    struct kv_internal_key key;
    kv__version_key(place, &key);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    return status == STATUS_OK ? kv__version_decode(kv__internal_key(&key), record, ret_version)
                               : status;
}

/* A version that is gone had a successor at the compacted revision, or was a tombstone. Either way,
 * the key did not exist as that version at any revision that can still be read. */
enum status kv__version_until(struct kv_machine *m, struct kv_place newest, int64_t revision,
                              struct kv_version *ret_version) {
    struct kv_version version;
    enum status status = kv__version_get(m, newest, &version);
    while (status == STATUS_OK && version.place.revision > revision) {
        bool is_far = version.jump.revision > (PLANTED(jump_too_far) ? 0 : revision);
        struct kv_place next = is_far ? version.jump : version.previous;
        status = next.revision > 0 ? kv__version_get(m, next, &version) : STATUS_NOT_FOUND;
    }
    if (status == STATUS_OK)
        *ret_version = version;
    return status;
}

enum status kv__version_at(struct kv_machine *m, struct kv_place newest, int64_t revision,
                           struct kv_version *ret_version) {
    struct kv_version version;
    enum status status = kv__version_until(m, newest, revision, &version);
    if (status == STATUS_OK && version.is_tombstone)
        return STATUS_NOT_FOUND;
    if (status == STATUS_OK)
        *ret_version = version;
    return status;
}

static enum status uncount(struct kv_machine *m, struct bytes key, struct bytes record) {
    struct kv_version version;
    enum status status = kv__version_decode(key, record, &version);
    if (status == STATUS_OK && !version.is_tombstone)
        m->history_bytes -= least(m->history_bytes, version.key.len + version.value.len);
    return status;
}

enum status kv__version_remove(struct kv_machine *m, struct kv_place place, bool is_counted) {
    struct kv_internal_key key;
    kv__version_key(place, &key);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status == STATUS_OK && is_counted)
        status = uncount(m, kv__internal_key(&key), record);
    if (status == STATUS_OK)
        status = kv__machine_remove(m, kv__internal_key(&key), record);
    m->meta.version_count -= status == STATUS_OK;
    return status;
}

enum status kv__version_seek(struct kv_machine *m, struct kv_place place,
                             struct kv_version *ret_version) {
    struct kv_internal_key key;
    kv__version_key(place, &key);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&key));
    if (status != STATUS_OK)
        return status;
    if (cursor.key.data[0] != KV_TABLE_VERSION)
        return STATUS_NOT_FOUND;
    return kv__version_decode(cursor.key, cursor.record, ret_version);
}
