/* Applies log entries to the machine. */
#include "kv/alarm.h"
#include "kv/auth.h"
#include "kv/compaction.h"
#include "kv/lease.h"
#include "kv/origin.h"
#include "kv/permission.h"
#include "kv/reuse.h"
#include "kv/session.h"
#include "kv/setting.h"
#include "kv/tally.h"
#include "kv/task.h"
#include "kv/times.h"
#include "kv/txn.h"

/* Each command removes as many compacted versions as it adds, so compaction keeps up with any load.
 * It removes more in entries of KV_FORMAT_2_0, or if disk space is short. */
#define SWEEP_STEPS_MIN 4
#define SWEEP_STEPS_IDLE 1000 /* steps for a command that only sweeps */

/* The approximate size of an entry in the log, besides its payload. */
#define ENTRY_OVERHEAD_BYTES 64

/* ---- Writes of one key --------------------------------------------------------------------- */

struct kv_response kv__precondition_failed(void) {
    return (struct kv_response){
        .status = STATUS_PRECONDITION,
        .is_not_applied = true,
        .detail = "prev_revision: the key's modification revision does not match",
    };
}

static bool revision_matches(const struct kv_request *request, const struct kv_slot *slot) {
    int64_t mod_revision = slot->is_found ? slot->entry.place.revision : 0;
    return !request->has_prev_revision || request->prev_revision == mod_revision;
}

static enum status apply_key_write(struct kv_machine *m, const struct kv_request *request,
                                   struct kv_response *response) {
    struct kv_changes changes = kv__changes_begin(m);
    struct kv_put put = {.key = request->key, .value = request->value};
    struct kv_slot slot;
    enum status status = STATUS_OK;
    if (request->has_prev_revision || request->operation == KV_DELETE)
        status = kv__key_find(m, KV_TABLE_KEY, request->key, &slot);
    if (status != STATUS_OK)
        return status;
    if (request->has_prev_revision && !revision_matches(request, &slot)) {
        *response = kv__precondition_failed();
        return STATUS_OK;
    }
    bool is_delete = request->operation == KV_DELETE;
    *response = (struct kv_response){.is_found = is_delete && slot.is_found};
    if (!is_delete)
        status = kv__change_put(m, &changes, &put);
    else if (slot.is_found)
        status = kv__change_delete(m, &changes, request->key, &slot);
    kv__changes_end(m, &changes);
    response->revision = m->meta.revision;
    return status;
}

/* ---- Commands ------------------------------------------------------------------------------ */

/* Carry out a write, without regard to sessions. */
static enum status apply_write(struct kv_machine *m, const struct kv_request *request,
                               raft_index index, struct kv_response *response) {
    switch (request->operation) {
    case KV_PUT:
    case KV_DELETE: return apply_key_write(m, request, response);
    case KV_TXN: return kv__txn_apply(m, m->task);
    case KV_COMPACT: return kv__compact(m, request, response);
    case KV_SWEEP: m->task->sweeps_left = SWEEP_STEPS_IDLE; return STATUS_OK;
    case KV_ALARM: return kv__alarm_set(m, request, response);
    case KV_LEASE_GRANT: return kv__lease_grant(m, request, index, response);
    case KV_LEASE_REVOKE: return kv__revoke(m, m->task);
    case KV_LEASE_CHECKPOINT: return kv__lease_checkpoint(m, request->value);
    case KV_AUTH_CHANGE: return kv__auth_change(m, &request->auth, response);
    case KV_SETTING: return kv__setting_put(m, request, index, response);
    case KV_GET:
    case KV_SCAN:
    case KV_RANGE:
    case KV_READ_TXN:
    case KV_LEASE_RENEW:
    case KV_LEASE_READ:
    case KV_LEASE_LIST:
    case KV_ALARM_LIST:
    case KV_HASH:
    case KV_AUTH_READ:
    case KV_INSPECT:
    case KV_ORIGINS:
    case KV_REVISION_AT:
    case KV_PERMIT: break;
    }
    return STATUS_CORRUPT;
}

static enum status apply_in_session(struct kv_machine *m, const struct kv_request *request,
                                    raft_index index, struct kv_response *response) {
    struct kv_session session;
    enum kv_session_verdict verdict;
    enum status status = kv__session_sweep(m);
    if (status == STATUS_OK)
        status = kv__session_make_room(m, request->client_id);
    if (status == STATUS_OK)
        status = kv__session_begin(m, request, &session, response, &verdict);
    if (status == STATUS_OK && verdict == KV_SESSION_SEEN)
        return kv__reuse_check(m, request, response);
    if (status != STATUS_OK || verdict != KV_SESSION_APPLY)
        return status;
    status = apply_write(m, request, index, response);
    kv__changes_end(m, &m->task->changes);
    response->revision = m->meta.revision;
    return status == STATUS_OK ? kv__session_record(m, request, &session, response) : status;
}

/* ---- The phases of a command (task.h) -------------------------------------------------------- */

static void begin_sweep(const struct kv_machine *m, struct kv_task *task) {
    uint64_t added = m->meta.version_count - task->before.version_count;
    task->phase = KV_TASK_SWEEP;
    if (task->command.request.sweeps_little)
        task->sweeps_left += added > 0 ? added : 1;
    else
        task->sweeps_left += SWEEP_STEPS_MIN + 2 * added;
}

static enum status run_authorize(struct kv_machine *m, struct kv_task *task) {
    const struct kv_request *request = &task->command.request;
    enum status status = kv__permission_step(m, request, &task->permission, &task->response);
    if (status != STATUS_OK)
        return status;
    task->phase = KV_TASK_WRITE;
    if (task->response.problem != KV_PROBLEM_NONE || kv__alarm_refuses(m, request, &task->response))
        begin_sweep(m, task);
    return STATUS_OK;
}

/* Other commands are small, and reads would see their effects at once. */
static bool can_pause(const struct kv_request *request) {
    enum kv_operation operation = request->operation;
    return !request->has_request_id &&
           (operation == KV_TXN || operation == KV_LEASE_REVOKE || operation == KV_SWEEP);
}

static enum status run_write(struct kv_machine *m, struct kv_task *task) {
    const struct kv_request *request = &task->command.request;
    enum status status = request->has_request_id
                             ? apply_in_session(m, request, task->entry.index, &task->response)
                             : apply_write(m, request, task->entry.index, &task->response);
    if (status != STATUS_OK)
        return status;
    kv__tally(m, task);
    begin_sweep(m, task);
    return STATUS_OK;
}

static enum status run_sweep(struct kv_machine *m, struct kv_task *task) {
    enum status status = STATUS_OK;
    while (status == STATUS_OK && task->sweeps_left > 0 && m->meta.sweep_revision != 0) {
        if (kv__machine_should_pause(m))
            return STATUS_BUSY;
        uint64_t work = m->view.work;
        status = kv__sweep(m, &task->sweeps_left);
        m->unflushed_sweep_work += m->view.work - work;
    }
    return status;
}

static enum status run_phases(struct kv_machine *m, struct kv_task *task) {
    enum status status = task->phase == KV_TASK_AUTHORIZE ? run_authorize(m, task) : STATUS_OK;
    if (status == STATUS_OK && task->phase == KV_TASK_WRITE)
        status = run_write(m, task);
    return status == STATUS_OK ? run_sweep(m, task) : status;
}

static enum status run_step(struct kv_machine *m, struct kv_response *ret_response) {
    struct kv_task *task = m->task;
    m->is_paused = false;
    if (m->step_work > 0 && can_pause(&task->command.request))
        m->pause_at_work = m->view.work + m->step_work;
    enum status status = run_phases(m, task);
    m->pause_at_work = 0;
    if (status == STATUS_OK) {
        kv__changes_end(m, &task->changes);
        *ret_response = task->response;
        if (task->command.request.has_origin)
            status = kv__origin_apply(m, &task->command.request, &task->before);
    }
    if (status != STATUS_BUSY)
        return status;
    m->is_paused = true;
    status = kv__task_own_payload(task);
    return status == STATUS_OK ? STATUS_BUSY : status;
}

static enum status apply_command(struct kv_machine *m, const struct raft_entry *entry,
                                 struct kv_response *ret_response) {
    enum status status = kv__task_begin(m, entry);
    if (status == STATUS_OK)
        status = kv__times_advance(m, m->meta.logged_ms, m->task->command.logged_ms);
    if (status != STATUS_OK)
        return status;
    kv__session_clock(m, m->task->command.logged_ms);
    return run_step(m, ret_response);
}

/* ---- The configuration --------------------------------------------------------------------- */

enum status kv_machine_configuration(struct kv_machine *m,
                                     struct raft_configuration *ret_configuration) {
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__configuration_key(), &record);
    if (status != STATUS_OK)
        return status;
    struct wire_reader r = kv__machine_body(record);
    return kv__configuration_decode(bytes_of(r.data, r.len), ret_configuration);
}

/* Kept in the state, so that a snapshot says who the members were at its index. */
static enum status apply_configuration(struct kv_machine *m, const struct raft_entry *entry) {
    struct bytes old = {0};
    struct raft_configuration configuration;
    if (raft_configuration_decode(entry->payload, &configuration) != STATUS_OK)
        return STATUS_CORRUPT;
    enum status status = kv__view_get(&m->view, kv__configuration_key(), &old);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    uint8_t head[8];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u64(&w, entry->index);
    return kv__machine_put(m, kv__configuration_key(), old, bytes_of(head, sizeof head),
                           entry->payload);
}

/* ---- Entries ------------------------------------------------------------------------------- */

/* Entries of the Raft engine itself have an empty response. */
static enum status apply_effect(struct kv_machine *m, const struct raft_entry *entry,
                                struct kv_response *ret_response) {
    enum status status = STATUS_UNSUPPORTED;
    switch (entry->type) {
    case RAFT_ENTRY_COMMAND: return apply_command(m, entry, ret_response);
    case RAFT_ENTRY_NOOP: status = STATUS_OK; break;
    case RAFT_ENTRY_CONFIGURATION: status = apply_configuration(m, entry); break;
    }
    if (status == STATUS_OK)
        *ret_response = (struct kv_response){.status = STATUS_OK};
    return status;
}

static void finish(struct kv_machine *m, const struct raft_entry *entry,
                   struct kv_response *response) {
    if (response->revision == 0) /* a retry keeps the revision of the original request */
        response->revision = m->meta.revision;
    response->term = entry->term;
    response->index = entry->index;
    m->meta.applied_index = entry->index;
    m->meta.applied_term = entry->term;
    m->unflushed_log_bytes += entry->payload.len + ENTRY_OVERHEAD_BYTES;
}

enum status kv_machine_apply(struct kv_machine *m, const struct raft_entry *entry,
                             struct kv_response *ret_response) {
    CHECK(!m->is_paused);
    CHECK(entry->index == m->meta.applied_index + 1);
    CHECK(entry->term >= m->meta.applied_term);
    arena_clear(&m->results);
    arena_clear(&m->scratch);
    enum status status = apply_effect(m, entry, ret_response);
    if (status == STATUS_OK)
        finish(m, entry, ret_response);
    return status;
}

enum status kv_machine_resume(struct kv_machine *m, struct kv_response *ret_response) {
    CHECK(m->is_paused);
    arena_clear(&m->results);
    arena_clear(&m->scratch);
    enum status status = run_step(m, ret_response);
    if (status == STATUS_OK)
        finish(m, &m->task->entry, ret_response);
    return status;
}
