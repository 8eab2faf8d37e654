#include "kv/lease.h"

#include "base/plant.h"

#include <stdlib.h>

#define LEASE_BYTES_MAX (3 * WIRE_VARINT_BYTES_MAX)

/* ---- Records ------------------------------------------------------------------------------- */

static struct kv_internal_key lease_key(enum kv_table table, int64_t id) {
    return kv__number_key(table, (uint64_t)id);
}

static struct kv_internal_key attached_key(int64_t id, struct kv_place place) {
    struct kv_internal_key key = lease_key(KV_TABLE_LEASE_KEY, id);
    kv__key_add_place(&key, place);
    return key;
}

static int64_t id_of(struct bytes key) {
    return (int64_t)kv__key_number(key);
}

enum status kv__lease_decode(struct bytes key, struct bytes record, struct kv_lease *ret_lease) {
    struct wire_reader r = kv__machine_body(record);
    struct kv_lease lease = {.id = id_of(key), .ttl_s = (int64_t)wire_get_varint(&r)};
    lease.granted_index = wire_get_varint(&r);
    if (r.len > 0)
        lease.ends_at_ms = wire_get_varint(&r);
    if (!wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    *ret_lease = lease;
    return STATUS_OK;
}

enum status kv__lease_find(struct kv_machine *m, int64_t id, struct kv_lease *ret_lease) {
    struct kv_internal_key key = lease_key(KV_TABLE_LEASE, id);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    return status == STATUS_OK ? kv__lease_decode(kv__internal_key(&key), record, ret_lease)
                               : status;
}

static enum status put_lease(struct kv_machine *m, const struct kv_lease *lease, struct bytes old) {
    struct kv_internal_key key = lease_key(KV_TABLE_LEASE, lease->id);
    uint8_t body[LEASE_BYTES_MAX];
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_varint(&w, (uint64_t)lease->ttl_s);
    wire_put_varint(&w, lease->granted_index);
    if (lease->ends_at_ms != 0)
        wire_put_varint(&w, lease->ends_at_ms);
    return kv__machine_put(m, kv__internal_key(&key), old, bytes_of(body, w.len),
                           (struct bytes){0});
}

/* ---- Checkpoints --------------------------------------------------------------------------- */

void kv_lease_checkpoint_encode(const struct kv_lease *lease,
                                uint8_t ret_data[static KV_LEASE_CHECKPOINT_BYTES]) {
    struct wire_writer w = wire_writer_of(ret_data, KV_LEASE_CHECKPOINT_BYTES);
    wire_put_u64(&w, (uint64_t)lease->id);
    wire_put_u64(&w, lease->granted_index);
    wire_put_u64(&w, lease->ends_at_ms);
}

static enum status checkpoint_next(struct kv_machine *m, struct wire_reader *items) {
    struct kv_internal_key key = lease_key(KV_TABLE_LEASE, (int64_t)wire_get_u64(items));
    raft_index granted_index = wire_get_u64(items);
    uint64_t ends_at_ms = wire_get_u64(items);
    struct kv_lease lease;
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    if (status == STATUS_OK)
        status = kv__lease_decode(kv__internal_key(&key), record, &lease);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    lease.ends_at_ms = ends_at_ms;
    return lease.granted_index == granted_index ? put_lease(m, &lease, record) : STATUS_OK;
}

enum status kv__lease_checkpoint(struct kv_machine *m, struct bytes items) {
    struct wire_reader r = wire_reader_of(items);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && r.len >= KV_LEASE_CHECKPOINT_BYTES)
        status = checkpoint_next(m, &r);
    return status;
}

/* ---- Attached keys ------------------------------------------------------------------------- */

static enum status attach(struct kv_machine *m, const struct kv_entry *entry) {
    struct kv_internal_key key = attached_key(entry->lease, entry->place);
    return kv__machine_put(m, kv__internal_key(&key), (struct bytes){0}, (struct bytes){0},
                           (struct bytes){0});
}

/* The record is only its seal, which costs less to compute than to look up. */
static enum status detach(struct kv_machine *m, const struct kv_entry *entry) {
    struct kv_internal_key key = attached_key(entry->lease, entry->place);
    uint8_t record[KV_SEAL_BYTES];
    kv__record_seal(kv__internal_key(&key), record, sizeof record);
    return kv__machine_remove(m, kv__internal_key(&key), bytes_of(record, sizeof record));
}

enum status kv__lease_move(struct kv_machine *m, const struct kv_entry *old,
                           const struct kv_entry *new) {
    bool stays = PLANTED(keep_attached) && new->lease == 0;
    enum status status = old->lease != 0 && !stays ? detach(m, old) : STATUS_OK;
    return status == STATUS_OK && new->lease != 0 ? attach(m, new) : status;
}

enum status kv__keys_add(struct kv_keys *keys, struct bytes key) {
    if (keys->count == keys->capacity) {
        struct bytes *grown = arena_grow(keys->memory, keys->keys, sizeof *grown, &keys->capacity);
        if (!grown)
            return STATUS_NO_MEMORY;
        keys->keys = grown;
    }
    keys->keys[keys->count++] = key;
    return STATUS_OK;
}

static int key_order(const void *a, const void *b) {
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

void kv__keys_sort(struct kv_keys *keys) {
    if (keys->count > 0)
        qsort(keys->keys, keys->count, sizeof *keys->keys, key_order);
}

enum status kv__lease_each_key(struct kv_machine *m, int64_t id, struct kv_place *next,
                               kv_key_visit *visit, void *context) {
    struct kv_internal_key from = attached_key(id, *next);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&from));
    while (status == STATUS_OK && cursor.key.data[0] == KV_TABLE_LEASE_KEY &&
           id_of(cursor.key) == id) {
        struct kv_version version;
        status = kv__version_get(m, kv__key_place(cursor.key), &version);
        if (status != STATUS_OK)
            return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
        *next = (struct kv_place){version.place.revision, version.place.sub + 1};
        status = visit(context, version.key);
        if (status == STATUS_OK)
            status = kv__machine_should_pause(m) ? STATUS_BUSY : kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND || status == STATUS_STALE ? STATUS_OK : status;
}

/* ---- Commands ------------------------------------------------------------------------------ */

enum status kv__lease_grant(struct kv_machine *m, const struct kv_request *request,
                            raft_index index, struct kv_response *response) {
    struct kv_lease lease;
    if (request->ttl_s > KV_LEASE_TTL_S_MAX) {
        *response = kv__problem_response(KV_PROBLEM_LEASE_TTL);
        return STATUS_OK;
    }
    enum status status = kv__lease_find(m, request->lease, &lease);
    if (status == STATUS_OK)
        *response = kv__problem_response(KV_PROBLEM_LEASE_EXISTS);
    if (status != STATUS_NOT_FOUND)
        return status;
    int64_t ttl_s = request->ttl_s < KV_LEASE_TTL_S_MIN ? KV_LEASE_TTL_S_MIN : request->ttl_s;
    lease = (struct kv_lease){.id = request->lease, .ttl_s = ttl_s, .granted_index = index};
    status = put_lease(m, &lease, (struct bytes){0});
    if (status != STATUS_OK)
        return status;
    m->meta.lease_count++;
    response->lease = request->lease;
    response->ttl_s = response->granted_ttl_s = ttl_s;
    return STATUS_OK;
}

enum status kv__lease_remove(struct kv_machine *m, int64_t id) {
    struct kv_internal_key key = lease_key(KV_TABLE_LEASE, id);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    if (status == STATUS_OK)
        status = kv__machine_remove(m, kv__internal_key(&key), record);
    m->meta.lease_count -= status == STATUS_OK;
    return status;
}

/* ---- Reads --------------------------------------------------------------------------------- */

static enum status list_key(void *context, struct bytes key) {
    return kv__keys_add(context, key);
}

static enum status read_one(struct kv_machine *m, const struct kv_request *request,
                            struct kv_response *response) {
    struct kv_lease lease;
    struct kv_keys keys = {.memory = &m->scratch};
    enum status status = kv__lease_find(m, request->lease, &lease);
    response->lease = request->lease;
    response->ttl_s = -1;
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    response->is_found = true;
    response->ttl_s = response->granted_ttl_s = lease.ttl_s;
    if (request->wants_keys)
        status = kv__lease_each_key(m, lease.id, &(struct kv_place){0}, list_key, &keys);
    kv__keys_sort(&keys);
    struct kv_item *items = arena_take_zeroed(&m->results, keys.count + 1, sizeof *items);
    if (!items)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < keys.count; i++)
        items[i].key = keys.keys[i];
    response->items = items;
    response->item_count = keys.count;
    return status;
}

enum status kv_machine_leases(struct kv_machine *m, kv_lease_visit *visit, void *context) {
    struct kv_internal_key from = {.data = {KV_TABLE_LEASE}, .len = 1};
    struct kv_cursor cursor;
    struct kv_lease lease;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&from));
    while (status == STATUS_OK && cursor.key.data[0] == KV_TABLE_LEASE) {
        status = kv__lease_decode(cursor.key, cursor.record, &lease);
        if (status == STATUS_OK)
            status = visit(context, &lease);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

struct ids {
    struct arena *memory;
    int64_t *ids;
    size_t count;
    size_t capacity;
};

static enum status add_id(void *context, const struct kv_lease *lease) {
    struct ids *ids = context;
    if (ids->count == ids->capacity &&
        !(ids->ids = arena_grow(ids->memory, ids->ids, sizeof *ids->ids, &ids->capacity)))
        return STATUS_NO_MEMORY;
    ids->ids[ids->count++] = lease->id;
    return STATUS_OK;
}

static enum status read_all(struct kv_machine *m, struct kv_response *response) {
    struct ids ids = {.memory = &m->results};
    enum status status = kv_machine_leases(m, add_id, &ids);
    response->leases = ids.ids;
    response->lease_count = ids.count;
    return status;
}

void kv__lease_read(struct kv_machine *m, const struct kv_request *request,
                    struct kv_response *response) {
    response->status = request->operation == KV_LEASE_LIST ? read_all(m, response)
                                                           : read_one(m, request, response);
}
