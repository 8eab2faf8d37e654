#include "kv/change.h"

#include "kv/lease.h"
#include "kv/lock_key.h"

/* The chain of versions that a new one continues: of the key itself, or of the key before it was
 * deleted. */
static enum status find_past(struct kv_machine *m, struct bytes key, const struct kv_slot *live,
                             struct kv_slot *ret_deleted) {
    ret_deleted->is_found = false;
    if (live->is_found || m->meta.deleted_count == 0)
        return STATUS_OK;
    return kv__key_find(m, KV_TABLE_DELETED, key, ret_deleted);
}

static enum status forget_deleted(struct kv_machine *m, const struct kv_slot *deleted) {
    if (!deleted->is_found)
        return STATUS_OK;
    m->meta.deleted_count--;
    return kv__key_remove(m, deleted);
}

/* The value is borrowed from a version, which never changes. There is none if the transaction
 * itself has deleted the key: it was there when this was checked. */
static enum status kept_value(struct kv_machine *m, const struct kv_put *put,
                              const struct kv_slot *live, struct bytes *ret_value) {
    struct kv_version version;
    *ret_value = put->value;
    if (!put->keeps_value || !live->is_found)
        return STATUS_OK;
    enum status status = kv__version_get(m, live->entry.place, &version);
    if (status == STATUS_OK)
        *ret_value = version.value;
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

static void count_put(struct kv_machine *m, size_t key_bytes, const struct kv_slot *live,
                      size_t value_bytes) {
    m->meta.key_count += live->is_found ? 0 : 1;
    m->meta.key_value_bytes += live->is_found ? 0 : key_bytes;
    m->meta.key_value_bytes += value_bytes - live->entry.value_bytes;
}

static void count_replaced(struct kv_machine *m, int64_t revision, struct bytes key,
                           const struct kv_slot *slot) {
    if (slot->is_found && revision > m->uncounted_revision)
        m->history_bytes += key.len + slot->entry.value_bytes;
}

uint64_t kv_machine_history_bytes_min(const struct kv_machine *m) {
    return m->history_bytes;
}

enum status kv__change_put(struct kv_machine *m, struct kv_changes *changes,
                           const struct kv_put *put) {
    struct kv_slot live, deleted;
    struct bytes value;
    enum status status = kv__key_find(m, KV_TABLE_KEY, put->key, &live);
    if (status == STATUS_OK)
        status = find_past(m, put->key, &live, &deleted);
    if (status == STATUS_OK)
        status = kept_value(m, put, &live, &value);
    if (status != STATUS_OK)
        return status;
    struct kv_place place = {.revision = changes->revision, .sub = changes->count++};
    const struct kv_entry old = live.entry;
    struct kv_entry entry;
    struct kv_version version;
    uint8_t path[KV_PATH_BYTES_MAX];
    kv__entry_follow(deleted.is_found ? &deleted.entry : &old, place, &entry, &version, path);
    entry.create_revision = version.create_revision =
        live.is_found ? old.create_revision : place.revision;
    entry.version = version.version = old.version + 1;
    entry.lease = version.lease = put->keeps_lease ? old.lease : put->lease;
    entry.value_bytes = value.len;
    version.key = put->key;
    version.value = value;
    count_put(m, put->key.len, &live, value.len);
    count_replaced(m, place.revision, put->key, &live);
    status = kv__version_put(m, &version);
    if (status == STATUS_OK)
        status = kv__key_write(m, &live, &entry);
    if (status == STATUS_OK)
        status = forget_deleted(m, &deleted);
    if (status == STATUS_OK)
        status = kv__lock_key_changed(m, put->key, &old, &entry);
    return status == STATUS_OK ? kv__lease_move(m, &old, &entry) : status;
}

enum status kv__change_delete(struct kv_machine *m, struct kv_changes *changes, struct bytes key,
                              const struct kv_slot *slot) {
    struct kv_place place = {.revision = changes->revision, .sub = changes->count++};
    const struct kv_entry old = slot->entry;
    struct kv_entry entry;
    struct kv_version tombstone;
    struct kv_slot deleted;
    uint8_t path[KV_PATH_BYTES_MAX];
    kv__entry_follow(&old, place, &entry, &tombstone, path);
    entry.create_revision = place.revision;
    tombstone.is_tombstone = true;
    tombstone.key = key;
    m->meta.key_count--;
    m->meta.key_value_bytes -= key.len + old.value_bytes;
    m->meta.deleted_count++;
    count_replaced(m, place.revision, key, slot);
    enum status status = kv__version_put(m, &tombstone);
    if (status == STATUS_OK)
        status = kv__key_find_absent(m, KV_TABLE_DELETED, key, &deleted);
    if (status == STATUS_OK)
        status = kv__key_write(m, &deleted, &entry);
    if (status == STATUS_OK)
        status = kv__lock_key_changed(m, key, &old, &entry);
    if (status == STATUS_OK)
        status = kv__key_remove(m, slot);
    return status == STATUS_OK ? kv__lease_move(m, &old, &entry) : status;
}

enum status kv__change_delete_key(struct kv_machine *m, struct kv_changes *changes,
                                  struct bytes key, bool *ret_was_there) {
    struct kv_slot slot;
    enum status status = kv__key_find(m, KV_TABLE_KEY, key, &slot);
    if (status != STATUS_OK)
        return status;
    *ret_was_there = slot.is_found;
    return slot.is_found ? kv__change_delete(m, changes, key, &slot) : STATUS_OK;
}

enum status kv__change_fits(struct kv_machine *m, struct bytes key, bool *ret_fits) {
    struct kv_slot live, deleted;
    *ret_fits = true;
    if (key.len < KEY_BYTES_MAX)
        return STATUS_OK;
    enum status status = kv__key_find(m, KV_TABLE_KEY, key, &live);
    if (status == STATUS_OK)
        status = kv__key_find(m, KV_TABLE_DELETED, key, &deleted);
    if (status != STATUS_OK)
        return status;
    /* Each may move to the other table, so they count together. */
    *ret_fits = live.is_found || deleted.is_found ||
                live.record.len + deleted.record.len < KV_SHARED_BYTES_MAX;
    return STATUS_OK;
}
