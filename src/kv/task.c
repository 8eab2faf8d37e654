#include "kv/task.h"

#include <stdlib.h>

static void clear(struct kv_task *task) {
    if (task->plan)
        kv__plan_close(task->plan);
    if (task->revocation)
        kv__revocation_close(task->revocation);
    task->plan = NULL;
    task->revocation = NULL;
    arena_clear(&task->memory);
}

enum status kv__task_begin(struct kv_machine *m, const struct raft_entry *entry) {
    struct kv_task *task = m->task;
    clear(task);
    task->entry = *entry;
    task->owns_payload = false;
    task->before = m->meta;
    task->phase = KV_TASK_AUTHORIZE;
    task->permission = (struct kv_permission_progress){0};
    task->changes = kv__changes_begin(m);
    task->sweeps_left = 0;
    task->skipped_before = m->view.skipped;
    task->response = (struct kv_response){.status = STATUS_OK};
    return kv__command_decode(entry->payload, &task->command);
}

void kv__task_free(struct kv_task *task) {
    if (!task)
        return;
    clear(task);
    arena_close(&task->memory);
    free(task);
}

enum status kv__task_own_payload(struct kv_task *task) {
    if (task->owns_payload)
        return STATUS_OK;
    task->entry.payload = arena_copy(&task->memory, task->entry.payload);
    if (!task->entry.payload.data)
        return STATUS_NO_MEMORY;
    task->owns_payload = true;
    return kv__command_decode(task->entry.payload, &task->command);
}

/* ---- The record ---------------------------------------------------------------------------- */

static struct bytes record_key(void) {
    static const uint8_t key[] = {KV_TABLE_META, 't'};
    return bytes_of(key, sizeof key);
}

static void encode(struct wire_writer *w, const struct kv_task *task) {
    uint8_t before[KV_META_BYTES];
    kv__meta_encode(&task->before, before);
    wire_put_u64(w, task->entry.term);
    wire_put_bytes(w, task->entry.payload);
    wire_put_bytes(w, bytes_of(before, sizeof before));
    wire_put_u8(w, (uint8_t)task->phase);
    wire_put_u32(w, task->changes.count);
    wire_put_u64(w, task->sweeps_left);
    if (task->plan && task->plan->pass == KV_PASS_EXECUTE)
        kv__plan_save(task->plan, w);
}

enum status kv__task_store(struct kv_machine *m) {
    if (!m->is_paused)
        return m->is_flush_partial ? kv__memtable_delete(m->view.active, record_key()) : STATUS_OK;
    struct wire_writer w = wire_counter();
    encode(&w, m->task);
    size_t len = KV_SEAL_BYTES + w.len;
    uint8_t *record;
    enum status status = kv__memtable_put(m->view.active, record_key(), len, &record);
    if (status != STATUS_OK)
        return status;
    w = wire_writer_of(record + KV_SEAL_BYTES, w.len);
    encode(&w, m->task);
    kv__record_seal(record_key(), record, len);
    m->task->skipped_before = m->view.skipped;
    return STATUS_OK;
}

static enum status decode_progress(struct kv_machine *m, struct wire_reader *r) {
    struct kv_task *task = m->task;
    enum status status = kv__meta_decode(wire_get_bytes(r), &task->before);
    uint8_t phase = wire_get_u8(r);
    if (status != STATUS_OK || phase > KV_TASK_SWEEP)
        return STATUS_CORRUPT;
    task->phase = (enum kv_task_phase)phase;
    task->changes.count = wire_get_u32(r);
    task->sweeps_left = wire_get_u64(r);
    if (r->len > 0)
        status = kv__plan_new(m, task->command.request.txn, &task->memory, &task->plan);
    if (status != STATUS_OK)
        return status;
    if (task->plan)
        kv__plan_restore(task->plan, r);
    return wire_reader_is_done(r) ? STATUS_OK : STATUS_CORRUPT;
}

enum status kv__task_load(struct kv_machine *m) {
    struct bytes record;
    enum status status = kv__view_get(&m->view, record_key(), &record);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    struct wire_reader r = kv__machine_body(record);
    struct raft_entry entry = {.index = m->meta.applied_index + 1, .type = RAFT_ENTRY_COMMAND};
    entry.term = wire_get_u64(&r);
    entry.payload = wire_get_bytes(&r);
    m->meta.is_partial = false;
    m->is_flush_partial = true;
    m->is_paused = true;
    status = kv__task_begin(m, &entry);
    if (status == STATUS_OK)
        status = kv__task_own_payload(m->task);
    return status == STATUS_OK ? decode_progress(m, &r) : status;
}
