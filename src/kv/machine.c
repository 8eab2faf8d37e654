#include "kv/machine.h"

#include "base/mix.h"
#include "base/plant.h"
#include "kv/alarm.h"
#include "kv/auth.h"
#include "kv/compaction.h"
#include "kv/lease.h"
#include "kv/permission.h"
#include "kv/range.h"
#include "kv/session.h"
#include "kv/setting.h"
#include "kv/times.h"
#include "kv/txn.h"

#include <stdlib.h>

/* The sweep of what was compacted takes as many versions as a command adds, so it keeps up with any
 * load. It takes more if members of 2.0 have to do the same, or if disk space is short. */
#define SWEEP_STEPS_MIN 4
#define SWEEP_STEPS_IDLE 1000 /* of a command that does nothing else */

/* A start applies again what was not flushed. So flush at the latest when the log has grown by this
 * many times the memtable's budget. An entry takes about so many bytes besides its payload. */
#define LOG_BUDGETS 3
#define ENTRY_OVERHEAD_BYTES 64

enum status kv_machine_new(const struct kv_machine_config *config,
                           struct kv_machine **ret_machine) {
    CHECK(config->memtable_bytes > 0);
    struct kv_machine *m = calloc(1, sizeof *m);
    if (!m)
        return STATUS_NO_MEMORY;
    m->view.base = config->base;
    m->meta = config->meta;
    if (m->meta.revision == 0)
        m->meta.revision = 1; /* of the empty store, as etcd counts */
    if (PLANTED(repeat_revision) && m->meta.revision > 1)
        m->meta.revision--;
    m->memtable_bytes = config->memtable_bytes;
    m->flush_seed = config->flush_seed;
    m->slice_work = config->slice_work > 0 ? config->slice_work : KV_SLICE_WORK;
    m->frozen_index = config->meta.applied_index;
    m->flush.generation = config->generation;
    m->items = calloc(SCAN_ITEMS_MAX, sizeof *m->items);
    if (!m->items || kv__memtable_new(&m->view.active) != STATUS_OK) {
        kv_machine_free(m);
        return STATUS_NO_MEMORY;
    }
    *ret_machine = m;
    return STATUS_OK;
}

void kv_machine_free(struct kv_machine *m) {
    if (!m)
        return;
    kv__memtable_free(m->view.active);
    kv__memtable_free(m->view.frozen);
    free(m->items);
    arena_close(&m->results);
    arena_close(&m->scratch);
    free(m);
}

const struct kv_meta *kv_machine_meta(const struct kv_machine *m) {
    return &m->meta;
}

uint64_t kv_machine_sessions_retired(const struct kv_machine *m) {
    return m->sessions_retired;
}

uint64_t kv_machine_damaged(const struct kv_machine *m) {
    return m->view.damaged;
}

/* ---- Records ------------------------------------------------------------------------------- */

static bool is_of_session(struct bytes key) {
    return key.data[0] == KV_TABLE_SESSION;
}

enum status kv__machine_put(struct kv_machine *m, struct bytes key, struct bytes old,
                            struct bytes head, struct bytes tail) {
    /* The new record may overwrite the old one in place, so take its hash first. */
    uint64_t old_hash = old.data ? kv__record_hash(old) : 0;
    size_t len = KV_SEAL_BYTES + head.len + tail.len;
    uint8_t *record;
    enum status status = kv__memtable_put(m->view.active, key, len, &record);
    if (status != STATUS_OK)
        return status;
    if (head.len > 0)
        memcpy(record + KV_SEAL_BYTES, head.data, head.len);
    if (tail.len > 0)
        memcpy(record + KV_SEAL_BYTES + head.len, tail.data, tail.len);
    kv__record_seal(key, record, len);
    m->meta.hash += kv__record_hash(bytes_of(record, len)) - old_hash;
    m->meta.record_count += old.data ? 0 : 1;
    m->meta.session_records += !old.data && is_of_session(key);
    return STATUS_OK;
}

enum status kv__machine_remove(struct kv_machine *m, struct bytes key, struct bytes old) {
    CHECK(old.data);
    uint64_t old_hash = kv__record_hash(old);
    bool is_session = is_of_session(key);
    enum status status = kv__memtable_delete(m->view.active, key);
    if (status != STATUS_OK)
        return status;
    m->meta.record_count--;
    m->meta.session_records -= is_session;
    m->meta.hash -= old_hash;
    return STATUS_OK;
}

/* ---- Writes of one key --------------------------------------------------------------------- */

struct kv_response kv__precondition_failed(void) {
    return (struct kv_response){
        .status = STATUS_PRECONDITION,
        .is_not_applied = true,
        .detail = "prev_revision: the key's modification revision is another",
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
    case KV_TXN: return kv__txn_run(m, request->txn, response);
    case KV_COMPACT: return kv__compact(m, request, response);
    case KV_SWEEP: return kv__sweep(m, SWEEP_STEPS_IDLE);
    case KV_ALARM: return kv__alarm_set(m, request, response);
    case KV_LEASE_GRANT: return kv__lease_grant(m, request, index, response);
    case KV_LEASE_REVOKE: return kv__lease_revoke(m, request, response);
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
    if (status != STATUS_OK || verdict != KV_SESSION_APPLY)
        return status;
    status = apply_write(m, request, index, response);
    response->revision = m->meta.revision;
    return status == STATUS_OK ? kv__session_record(m, request, &session, response) : status;
}

static enum status apply_command(struct kv_machine *m, const struct raft_entry *entry,
                                 struct kv_response *response) {
    struct kv_command command;
    uint64_t versions = m->meta.version_count;
    enum status status = kv__command_decode(entry->payload, &command);
    if (status == STATUS_OK)
        status = kv__times_advance(m, m->meta.logged_ms, command.logged_ms);
    if (status != STATUS_OK)
        return status;
    kv__session_clock(m, command.logged_ms);
    status = kv__permission_check(m, &command.request, response);
    if (status != STATUS_OK)
        return status;
    if (response->problem != KV_PROBLEM_NONE || kv__alarm_refuses(m, &command.request, response))
        status = STATUS_OK;
    else if (command.request.has_request_id)
        status = apply_in_session(m, &command.request, entry->index, response);
    else
        status = apply_write(m, &command.request, entry->index, response);
    if (status != STATUS_OK || m->meta.sweep_revision == 0)
        return status;
    uint64_t added = m->meta.version_count > versions ? m->meta.version_count - versions : 0;
    if (!command.request.sweeps_little)
        return kv__sweep(m, SWEEP_STEPS_MIN + 2 * added);
    return kv__sweep(m, added > 0 ? added : 1);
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

/* Apply one entry. Entries of the Raft engine itself have no response. */
static enum status apply_effect(struct kv_machine *m, const struct raft_entry *entry,
                                struct kv_response *response) {
    switch (entry->type) {
    case RAFT_ENTRY_NOOP: return STATUS_OK;
    case RAFT_ENTRY_COMMAND: return apply_command(m, entry, response);
    case RAFT_ENTRY_CONFIGURATION: return apply_configuration(m, entry);
    }
    return STATUS_UNSUPPORTED;
}

enum status kv_machine_apply(struct kv_machine *m, const struct raft_entry *entry,
                             struct kv_response *ret_response) {
    CHECK(entry->index == m->meta.applied_index + 1);
    CHECK(entry->term >= m->meta.applied_term);
    struct kv_response response = {.status = STATUS_OK};
    arena_clear(&m->results);
    arena_clear(&m->scratch);
    enum status status = apply_effect(m, entry, &response);
    if (status != STATUS_OK)
        return status;
    if (response.revision == 0) /* a retry gets the revision of the first time */
        response.revision = m->meta.revision;
    response.term = entry->term;
    response.index = entry->index;
    m->meta.applied_index = entry->index;
    m->meta.applied_term = entry->term;
    m->unflushed_log_bytes += entry->payload.len + ENTRY_OVERHEAD_BYTES;
    *ret_response = response;
    return STATUS_OK;
}

/* ---- Flushes ------------------------------------------------------------------------------- */

bool kv_machine_has_room(const struct kv_machine *m) {
    return kv__memtable_bytes(m->view.active) < m->memtable_bytes;
}

/* All members apply the same, and would flush at the same moment: then the whole cluster is slower
 * for as long as a flush takes. */
static bool is_flush_due(const struct kv_machine *m) {
    size_t early =
        m->memtable_bytes / 3 / 1024 * (mix_bits(m->flush_seed + m->flush.number) % 1024);
    return kv__memtable_bytes(m->view.active) >= m->memtable_bytes - (m->flush_seed ? early : 0);
}

size_t kv_machine_unflushed_bytes(const struct kv_machine *m) {
    size_t frozen = m->view.frozen ? kv__memtable_bytes(m->view.frozen) : 0;
    return frozen + kv__memtable_bytes(m->view.active);
}

bool kv_machine_is_dirty(const struct kv_machine *m) {
    return m->meta.applied_index > m->frozen_index;
}

/* Commands that change nothing make the log longer, but not the memtable. */
static bool is_log_long(const struct kv_machine *m) {
    return m->unflushed_log_bytes >= LOG_BUDGETS * m->memtable_bytes;
}

bool kv_machine_wants_flush(const struct kv_machine *m) {
    return !m->view.frozen && (is_flush_due(m) || is_log_long(m));
}

const struct kv_flush *kv_machine_freeze(struct kv_machine *m) {
    CHECK(!m->view.frozen);
    struct kv_memtable *fresh;
    if (kv__memtable_new(&fresh) != STATUS_OK)
        return NULL;
    m->view.frozen = m->view.active;
    m->view.active = fresh;
    m->frozen_index = m->meta.applied_index;
    m->unflushed_log_bytes = 0;
    m->flush = (struct kv_flush){
        .generation = m->flush.generation,
        .number = m->flush.number + 1,
        .meta = m->meta,
        .memtable = m->view.frozen,
        .bytes = kv__memtable_bytes(m->view.frozen),
    };
    return &m->flush;
}

enum status kv_machine_flush_renew(struct kv_machine *m, uint64_t generation, uint64_t number) {
    if (!m->view.frozen || generation != m->flush.generation || number != m->flush.number)
        return STATUS_STALE;
    return m->view.base.ops->renew(m->view.base.context);
}

enum status kv_machine_flushed(struct kv_machine *m, uint64_t generation, uint64_t number) {
    enum status status = kv_machine_flush_renew(m, generation, number);
    if (status != STATUS_OK)
        return status;
    kv__memtable_free(m->view.frozen);
    m->view.frozen = NULL;
    return STATUS_OK;
}
