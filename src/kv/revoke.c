/* A lease lists its keys by revision. They are sorted in memory if they fit. Otherwise the key
 * index, which names each key's lease, is searched between the first and the last of them. */
#include "kv/revoke.h"

#include "base/plant.h"
#include "kv/lease.h"
#include "kv/task.h"

/* Memory limit of the key list, in multiples of a slice's work (8 MiB), and overhead per key. */
#define LIST_SLICES 64
#define LISTED_KEY_BYTES 64

/* If one in this many keys belongs to the lease, searching all costs less than finding bounds. */
#define DENSE_SHARE 8

struct kv_revocation {
    struct kv_machine *m;
    int64_t lease;
    /* Listing. */
    struct kv_place next;
    uint64_t key_count;
    size_t list_bytes; /* memory needed to list all keys seen so far */
    bool is_listed;
    /* Deleting. */
    struct kv_keys keys; /* all keys of the lease, or those that a search slice has deferred */
    size_t deleted;      /* how many of `keys` have been deleted */
    bool is_searching;
    struct kv_bookmark first; /* lower bound of the search; empty: none */
    struct kv_bookmark last;  /* inclusive upper bound; empty: none */
};

void kv__revocation_close(struct kv_revocation *revocation) {
    arena_close(&revocation->first.memory);
    arena_close(&revocation->last.memory);
}

/* ---- Listing ------------------------------------------------------------------------------- */

static enum status widen_bounds(struct kv_revocation *r, struct bytes key) {
    enum status status = STATUS_OK;
    if (r->first.key.len == 0 || bytes_compare(key, r->first.key) < 0)
        status = kv__bookmark_set(&r->first, key);
    if (status == STATUS_OK && bytes_compare(key, r->last.key) > 0)
        status = kv__bookmark_set(&r->last, key);
    return status;
}

static enum status list_key(void *context, struct bytes key) {
    struct kv_revocation *r = context;
    r->key_count++;
    r->list_bytes += LISTED_KEY_BYTES + key.len;
    r->is_searching = r->list_bytes > LIST_SLICES * kv__slice_of_step(r->m);
    if (r->is_searching && r->key_count * DENSE_SHARE > r->m->meta.key_count) {
        r->first.key = r->last.key = (struct bytes){0};
        return STATUS_STALE;
    }
    enum status status = widen_bounds(r, key);
    if (status != STATUS_OK || r->is_searching)
        return status;
    struct bytes copy = arena_copy(r->keys.memory, key);
    return copy.data ? kv__keys_add(&r->keys, copy) : STATUS_NO_MEMORY;
}

static enum status list_keys(struct kv_revocation *r) {
    enum status status = kv__lease_each_key(r->m, r->lease, &r->next, list_key, r);
    r->is_listed = status == STATUS_OK;
    if (r->is_listed && !r->is_searching)
        kv__keys_sort(&r->keys);
    return status;
}

/* ---- Deleting ------------------------------------------------------------------------------ */

static enum status delete_next(struct kv_revocation *r, struct kv_changes *changes) {
    bool was_there;
    return kv__change_delete_key(r->m, changes, r->keys.keys[r->deleted++], &was_there);
}

static enum status delete_at(struct kv_revocation *r, struct kv_changes *changes,
                             const struct kv_key_cursor *cursor) {
    struct kv_slot slot;
    kv__slot_init(&slot, KV_TABLE_KEY, cursor->key);
    /* Long keys share the cursor's record, so they and all later keys are deleted afterward. */
    if (slot.is_shared || r->keys.count > 0)
        return kv__keys_add(&r->keys, cursor->key);
    slot.record = cursor->cursor.record;
    slot.entry = cursor->entry;
    slot.is_found = true;
    return kv__change_delete(r->m, changes, cursor->key, &slot);
}

/* STATUS_NOT_FOUND: the cursor has passed the last key. */
static enum status walk_slice(struct kv_revocation *r, struct kv_changes *changes,
                              struct kv_key_cursor *cursor) {
    struct kv_span span = {.key = r->first.key, .end = kv_smallest_key()};
    enum status status = kv__key_seek(cursor, r->m, KV_TABLE_KEY, &span);
    for (size_t work = 0; status == STATUS_OK && work < kv__slice_of_step(r->m);) {
        if (r->last.key.len > 0 && bytes_compare(cursor->key, r->last.key) > 0)
            return STATUS_NOT_FOUND;
        work += KV_KEY_WORK + cursor->key.len;
        if (cursor->entry.lease == r->lease)
            status = delete_at(r, changes, cursor);
        if (status == STATUS_OK)
            status = kv__key_next(cursor);
    }
    return status;
}

/* The keys found are borrowed from the state, so they are deleted before the next pause. */
static enum status search_slice(struct kv_revocation *r, struct kv_changes *changes) {
    struct kv_key_cursor cursor;
    r->keys.count = r->deleted = 0;
    kv__memtable_drop_index(r->m->view.active);
    enum status status = walk_slice(r, changes, &cursor);
    r->is_searching = status == STATUS_OK;
    if (status == STATUS_OK)
        status = kv__bookmark_set(&r->first, cursor.key);
    else if (status == STATUS_NOT_FOUND)
        status = STATUS_OK;
    while (status == STATUS_OK && r->deleted < r->keys.count)
        status = delete_next(r, changes);
    return status;
}

static enum status delete_keys(struct kv_revocation *r, struct kv_changes *changes) {
    enum status status = r->is_listed ? STATUS_OK : list_keys(r);
    while (status == STATUS_OK && (r->is_searching || r->deleted < r->keys.count)) {
        if (kv__machine_should_pause(r->m))
            return STATUS_BUSY;
        status = r->is_searching ? search_slice(r, changes) : delete_next(r, changes);
    }
    return status;
}

/* ---- The command --------------------------------------------------------------------------- */

/* STATUS_NOT_FOUND: the lease is gone, or was granted again since. */
static enum status begin(struct kv_machine *m, struct kv_task *task) {
    const struct kv_request *request = &task->command.request;
    struct kv_lease lease;
    enum status status = kv__lease_find(m, request->lease, &lease);
    if (status != STATUS_OK)
        return status;
    if (request->lease_index != 0 && lease.granted_index != request->lease_index &&
        !PLANTED(revoke_any))
        return STATUS_NOT_FOUND;
    task->revocation = arena_take(&task->memory, sizeof *task->revocation);
    if (!task->revocation)
        return STATUS_NO_MEMORY;
    *task->revocation =
        (struct kv_revocation){.m = m, .lease = lease.id, .keys.memory = &task->memory};
    return STATUS_OK;
}

enum status kv__revoke(struct kv_machine *m, struct kv_task *task) {
    enum status status = task->revocation ? STATUS_OK : begin(m, task);
    if (status == STATUS_NOT_FOUND) {
        task->response = kv__problem_response(KV_PROBLEM_LEASE_NOT_FOUND);
        return STATUS_OK;
    }
    if (status == STATUS_OK)
        status = delete_keys(task->revocation, &task->changes);
    if (status != STATUS_OK)
        return status;
    task->response.lease = task->revocation->lease;
    return kv__lease_remove(m, task->revocation->lease);
}
