#include "kv/key_index.h"

#include <stdlib.h>

/* Seven varints before the path. */
#define ENTRY_BYTES_MAX_ENCODED (7 * WIRE_VARINT_BYTES_MAX + KV_PATH_BYTES_MAX)

/* ---- Entries ------------------------------------------------------------------------------- */

static void encode_entry(struct wire_writer *w, const struct kv_entry *entry) {
    wire_put_varint(w, (uint64_t)entry->place.revision);
    wire_put_varint(w, entry->place.sub);
    wire_put_varint(w, (uint64_t)(entry->place.revision - entry->create_revision));
    wire_put_varint(w, (uint64_t)entry->version);
    wire_put_varint(w, (uint64_t)entry->lease);
    wire_put_varint(w, entry->value_bytes);
    wire_put_varint(w, entry->count);
    wire_put(w, entry->path.data, entry->path.len);
}

static enum status decode_entry(struct wire_reader r, struct kv_entry *ret_entry) {
    struct kv_entry entry = {.place.revision = (int64_t)wire_get_varint(&r)};
    entry.place.sub = (uint32_t)wire_get_varint(&r);
    entry.create_revision = (int64_t)((uint64_t)entry.place.revision - wire_get_varint(&r));
    entry.version = (int64_t)wire_get_varint(&r);
    entry.lease = (int64_t)wire_get_varint(&r);
    entry.value_bytes = wire_get_varint(&r);
    entry.count = wire_get_varint(&r);
    entry.path = bytes_of(r.data, r.len);
    if (r.has_failed || entry.count == 0)
        return STATUS_CORRUPT;
    *ret_entry = entry;
    return STATUS_OK;
}

/* ---- The path ------------------------------------------------------------------------------ */

/* Each place of the path is written as the distance from the one before it, the first from the
 * entry's own. So all but the first keep their bytes when the path gets a new head. */
static struct kv_place next_place(struct wire_reader *path, int64_t from) {
    if (path->len == 0)
        return (struct kv_place){0};
    struct kv_place place = {.revision = (int64_t)((uint64_t)from - wire_get_varint(path))};
    place.sub = (uint32_t)wire_get_varint(path);
    return place;
}

/* How many versions number n jumps over (version.h). */
static uint64_t jump_length(uint64_t n) {
    uint64_t length = UINT64_MAX >> __builtin_clzll(n);
    for (;; length >>= 1)
        while (n >= length) {
            n -= length;
            if (n == 0)
                return length;
        }
}

/* The next version jumps to the one before it, which is the entry's own place. Or over the last two
 * jumps of that one, if they are equally long. */
void kv__entry_follow(const struct kv_entry *entry, struct kv_place place,
                      struct kv_entry *ret_entry, struct kv_version *ret_version,
                      uint8_t ret_memory[KV_PATH_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(ret_memory, KV_PATH_BYTES_MAX);
    struct wire_reader path = wire_reader_of(entry->path);
    struct kv_place jump = entry->place;
    for (int i = 0; i < 2 && jump_length(entry->count + 1) > 1; i++)
        jump = next_place(&path, jump.revision);
    if (jump.revision > 0) {
        wire_put_varint(&w, (uint64_t)(place.revision - jump.revision));
        wire_put_varint(&w, jump.sub);
        wire_put(&w, path.data, path.len);
    }
    CHECK(!w.has_failed);
    *ret_entry = (struct kv_entry){.place = place,
                                   .count = entry->count + 1,
                                   .path = bytes_of(ret_memory, w.len)};
    *ret_version = (struct kv_version){.place = place, .previous = entry->place, .jump = jump};
}

/* ---- Records ------------------------------------------------------------------------------- */

/* Writes only the bytes in use. Clearing or copying the others would cost more than a lookup. */
static void set_internal_key(struct kv_internal_key *internal, enum kv_table table,
                             struct bytes key) {
    size_t len = key.len < KEY_BYTES_MAX ? key.len : KEY_BYTES_MAX;
    internal->len = 1 + len;
    internal->data[0] = (uint8_t)table;
    if (len > 0)
        memcpy(internal->data + 1, key.data, len);
}

static bool is_shared(struct bytes internal) {
    return internal.len == 1 + KEY_BYTES_MAX;
}

void kv__slot_init(struct kv_slot *slot, enum kv_table table, struct bytes key) {
    set_internal_key(&slot->internal, table, key);
    slot->record = (struct bytes){0};
    slot->entry = (struct kv_entry){0};
    slot->is_found = false;
    slot->is_shared = is_shared(kv__internal_key(&slot->internal));
}

/* Find the rest of a long key among those that share the record. */
static enum status find_shared(struct kv_slot *slot) {
    struct wire_reader r =
        slot->record.data ? kv__machine_body(slot->record) : wire_reader_of((struct bytes){0});
    const uint8_t *start = r.data;
    slot->before = bytes_of(start, 0);
    slot->after = bytes_of(r.data, r.len);
    while (r.len > 0) {
        struct bytes rest = wire_get_bytes(&r);
        struct bytes entry = wire_get_bytes(&r);
        if (r.has_failed)
            return STATUS_CORRUPT;
        int order = bytes_compare(rest, slot->rest);
        if (order > 0)
            return STATUS_OK;
        slot->after = bytes_of(r.data, r.len);
        if (order == 0) {
            slot->is_found = true;
            return decode_entry(wire_reader_of(entry), &slot->entry);
        }
        slot->before = bytes_of(start, (size_t)(r.data - start));
    }
    return STATUS_OK;
}

enum status kv__key_find(struct kv_machine *m, enum kv_table table, struct bytes key,
                         struct kv_slot *ret_slot) {
    kv__slot_init(ret_slot, table, key);
    struct bytes internal = kv__internal_key(&ret_slot->internal);
    enum status status = kv__view_get(&m->view, internal, &ret_slot->record);
    if (status == STATUS_NOT_FOUND)
        ret_slot->record = (struct bytes){0};
    else if (status != STATUS_OK)
        return status;
    if (ret_slot->is_shared) {
        ret_slot->rest = bytes_of(key.data + KEY_BYTES_MAX, key.len - KEY_BYTES_MAX);
        return find_shared(ret_slot);
    }
    ret_slot->is_found = ret_slot->record.data != NULL;
    return ret_slot->is_found ? decode_entry(kv__machine_body(ret_slot->record), &ret_slot->entry)
                              : STATUS_OK;
}

enum status kv__key_find_absent(struct kv_machine *m, enum kv_table table, struct bytes key,
                                struct kv_slot *ret_slot) {
    if (key.len >= KEY_BYTES_MAX)
        return kv__key_find(m, table, key, ret_slot);
    kv__slot_init(ret_slot, table, key);
    return STATUS_OK;
}

void kv__key_expect(struct kv_machine *m, struct bytes key) {
    struct kv_internal_key internal;
    set_internal_key(&internal, KV_TABLE_KEY, key);
    m->view.base.ops->expect(m->view.base.context, kv__internal_key(&internal));
}

/* The record of a long key anew, with `entry` in its place; without one if `entry` is empty. A
 * command may do this for many keys, so the memory does not wait for the command's end. */
static enum status write_shared(struct kv_machine *m, const struct kv_slot *slot,
                                struct bytes entry) {
    size_t bytes_max =
        slot->before.len + slot->rest.len + entry.len + slot->after.len + 2 * WIRE_VARINT_BYTES_MAX;
    uint8_t *body = malloc(bytes_max);
    if (!body)
        return STATUS_NO_MEMORY;
    struct wire_writer w = wire_writer_of(body, bytes_max);
    wire_put(&w, slot->before.data, slot->before.len);
    if (entry.len > 0) {
        wire_put_bytes(&w, slot->rest);
        wire_put_bytes(&w, entry);
    }
    wire_put(&w, slot->after.data, slot->after.len);
    CHECK(!w.has_failed);
    struct bytes key = kv__internal_key(&slot->internal);
    enum status status = w.len == 0 ? kv__machine_remove(m, key, slot->record)
                                    : kv__machine_put(m, key, slot->record, bytes_of(body, w.len),
                                                      (struct bytes){0});
    free(body);
    return status;
}

enum status kv__key_write(struct kv_machine *m, const struct kv_slot *slot,
                          const struct kv_entry *entry) {
    uint8_t memory[ENTRY_BYTES_MAX_ENCODED];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    encode_entry(&w, entry);
    CHECK(!w.has_failed);
    if (slot->is_shared)
        return write_shared(m, slot, bytes_of(memory, w.len));
    return kv__machine_put(m, kv__internal_key(&slot->internal), slot->record,
                           bytes_of(memory, w.len), (struct bytes){0});
}

enum status kv__key_remove(struct kv_machine *m, const struct kv_slot *slot) {
    CHECK(slot->is_found);
    if (slot->is_shared)
        return write_shared(m, slot, (struct bytes){0});
    return kv__machine_remove(m, kv__internal_key(&slot->internal), slot->record);
}

/* ---- Steps through the keys ---------------------------------------------------------------- */

static bool is_behind_end(const struct kv_key_cursor *c) {
    return c->end.data && bytes_compare(c->key, c->end) >= 0;
}

/* The next of the keys that share the record. */
static enum status next_shared(struct kv_key_cursor *c) {
    struct bytes rest = wire_get_bytes(&c->shared);
    struct bytes entry = wire_get_bytes(&c->shared);
    if (c->shared.has_failed)
        return STATUS_CORRUPT;
    uint8_t *key = arena_take(&c->m->scratch, KEY_BYTES_MAX + rest.len);
    if (!key)
        return STATUS_NO_MEMORY;
    memcpy(key, c->cursor.key.data + 1, KEY_BYTES_MAX);
    if (rest.len > 0)
        memcpy(key + KEY_BYTES_MAX, rest.data, rest.len);
    c->key = bytes_of(key, KEY_BYTES_MAX + rest.len);
    return decode_entry(wire_reader_of(entry), &c->entry);
}

/* The key of the record that the cursor is at. */
static enum status settle(struct kv_key_cursor *c, enum status status) {
    /* A damaged record behind the span is none of ours. Where a page on the way is damaged, nobody
     * knows which key comes next. */
    bool is_at_record = status == STATUS_OK || (status == STATUS_CORRUPT && c->cursor.key.data);
    if (!is_at_record)
        return status;
    if (c->cursor.key.data[0] != (uint8_t)c->table)
        return STATUS_NOT_FOUND;
    c->key = bytes_of(c->cursor.key.data + 1, c->cursor.key.len - 1);
    if (is_behind_end(c))
        return STATUS_NOT_FOUND;
    if (status != STATUS_OK)
        return status;
    if (!is_shared(c->cursor.key))
        return decode_entry(kv__machine_body(c->cursor.record), &c->entry);
    c->shared = kv__machine_body(c->cursor.record);
    status = next_shared(c);
    return status == STATUS_OK && is_behind_end(c) ? STATUS_NOT_FOUND : status;
}

enum status kv__key_next(struct kv_key_cursor *c) {
    if (c->shared.len == 0)
        return settle(c, kv__cursor_next(&c->cursor));
    enum status status = next_shared(c);
    return status == STATUS_OK && is_behind_end(c) ? STATUS_NOT_FOUND : status;
}

enum status kv__key_seek(struct kv_key_cursor *c, struct kv_machine *m, enum kv_table table,
                         const struct kv_span *span) {
    CHECK(span->end.len > 0);
    struct kv_internal_key from;
    set_internal_key(&from, table, span->key);
    c->m = m;
    c->table = table;
    c->end = kv_span_is_open(span) ? (struct bytes){0} : span->end;
    c->shared = (struct wire_reader){0};
    enum status status = settle(c, kv__cursor_seek(&c->cursor, &m->view, kv__internal_key(&from)));
    while (status == STATUS_OK && bytes_compare(c->key, span->key) < 0)
        status = kv__key_next(c); /* long keys that come before it in their record */
    return status;
}
