#include "kv/machine.h"

#include "base/mix.h"
#include "base/plant.h"
#include "kv/lease_checks.h"
#include "kv/logins.h"
#include "kv/range.h"
#include "kv/task.h"

#include <stdlib.h>

/* A start applies again what was not flushed. So flush at the latest when the log has grown by this
 * many times the memtable's budget. */
#define LOG_BUDGETS 3

/* The work of a compaction that may stay unflushed while it runs, and after it. */
#define SWEEPING_WORK_MAX (64 * KV_STEP_WORK)
#define SWEPT_WORK_MAX (2 * KV_STEP_WORK)

/* A paused entry may overfill the memtable by this many steps, so most end before a flush. */
#define OVERFILL_STEPS 8

/* A paused entry that has stepped over this many tombstones gets a flush, which removes them. */
#define SKIPPED_MAX ((uint64_t)1 << 20)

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
    m->uncounted_revision = m->meta.revision + config->meta.is_partial;
    m->memtable_bytes = config->memtable_bytes;
    m->growth_bytes_max = config->growth_bytes_max;
    m->flush_seed = config->flush_seed;
    m->frozen_index = config->meta.applied_index;
    m->flush.generation = config->generation;
    m->items = calloc(SCAN_ITEMS_MAX, sizeof *m->items);
    m->step_work = config->step_work;
    m->task = calloc(1, sizeof *m->task);
    enum status status = m->items && m->task ? kv__memtable_new(&m->view.active) : STATUS_NO_MEMORY;
    if (status == STATUS_OK && config->meta.is_partial)
        status = kv__task_load(m);
    if (status != STATUS_OK) {
        kv_machine_free(m);
        return status;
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
    free(m->counts);
    kv__lease_checks_free(m->lease_checks);
    kv__logins_free(m->logins);
    kv__task_free(m->task);
    arena_close(&m->results);
    arena_close(&m->scratch);
    arena_close(&m->expected);
    free(m);
}

const struct kv_meta *kv_machine_meta(const struct kv_machine *m) {
    return m->is_paused ? &m->task->before : &m->meta;
}

bool kv_machine_is_applying(const struct kv_machine *m) {
    return m->is_paused;
}

uint64_t kv_machine_work(const struct kv_machine *m) {
    return m->view.work;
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
    m->view.work += KV_RECORD_WORK + key.len + len;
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
    m->view.work += KV_RECORD_WORK + key.len;
    m->meta.record_count--;
    m->meta.session_records -= is_session;
    m->meta.hash -= old_hash;
    return STATUS_OK;
}

/* ---- Flushes ------------------------------------------------------------------------------- */

/* No snapshot can be taken of a partial state, so the rest of its entry is flushed before another
 * entry begins. */
bool kv_machine_has_room(const struct kv_machine *m) {
    size_t bytes = kv__memtable_bytes(m->view.active);
    if (m->is_paused)
        return bytes < m->memtable_bytes + OVERFILL_STEPS * m->step_work &&
               m->view.skipped - m->task->skipped_before < SKIPPED_MAX;
    return bytes < m->memtable_bytes && !m->is_flush_partial;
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

/* A compaction reads much and writes little. A restart would read it again, from a cold disk. */
static bool is_sweep_long(const struct kv_machine *m) {
    bool is_over = m->meta.sweep_revision == 0;
    return m->unflushed_sweep_work >= (is_over ? SWEPT_WORK_MAX : SWEEPING_WORK_MAX);
}

bool kv_machine_wants_flush(const struct kv_machine *m) {
    if (m->view.frozen)
        return false;
    return !kv_machine_has_room(m) ||
           (!m->is_paused && (is_flush_due(m) || is_log_long(m) || is_sweep_long(m)));
}

/* Above this many keys, few puts of a flush share a page of the key index, so each flush rewrites
 * most of it. The memtable then grows with the keys. With large values, the same memory would hold
 * too few puts to help. */
#define GROWTH_KEYS_MIN 500000
#define GROWTH_ITEM_BYTES_MAX KIB

static size_t wanted_growth(const struct kv_machine *m) {
    uint64_t keys = m->meta.key_count;
    if (keys <= GROWTH_KEYS_MIN || m->meta.key_value_bytes / keys > GROWTH_ITEM_BYTES_MAX)
        return 0;
    uint64_t configured = m->memtable_bytes - m->growth_bytes;
    return (size_t)least(configured * (keys - GROWTH_KEYS_MIN) / GROWTH_KEYS_MIN,
                         m->growth_bytes_max);
}

void kv_machine_grow(struct kv_machine *m, size_t bytes) {
    CHECK(bytes <= m->growth_bytes_max);
    m->memtable_bytes += bytes - m->growth_bytes;
    m->growth_bytes = bytes;
}

const struct kv_flush *kv_machine_freeze(struct kv_machine *m) {
    CHECK(!m->view.frozen);
    struct kv_memtable *fresh;
    if (kv__memtable_new(&fresh) != STATUS_OK)
        return NULL;
    if (kv__task_store(m) != STATUS_OK) {
        kv__memtable_free(fresh);
        return NULL;
    }
    kv__memtable_memory_pass_spares(kv__memtable_memory(m->view.active),
                                    kv__memtable_memory(fresh));
    m->view.frozen = m->view.active;
    m->view.active = fresh;
    m->frozen_index = m->meta.applied_index;
    m->unflushed_log_bytes = 0;
    m->unflushed_sweep_work = 0;
    m->flush = (struct kv_flush){
        .generation = m->flush.generation,
        .number = m->flush.number + 1,
        .meta = m->meta,
        .memtable = m->view.frozen,
        .bytes = kv__memtable_bytes(m->view.frozen),
        .growth_bytes = wanted_growth(m),
    };
    m->flush.meta.is_partial = m->is_flush_partial = m->is_paused;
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
    kv__memtable_recycle(m->view.frozen, m->view.active, m->memtable_bytes);
    m->view.frozen = NULL;
    return STATUS_OK;
}

bool kv_machine_can_trim(const struct kv_machine *m) {
    return kv__memtable_memory(m->view.active)->has_recycled;
}

void kv_machine_trim(struct kv_machine *m) {
    kv__memtable_memory_trim(kv__memtable_memory(m->view.active));
}

const struct kv_request *kv_machine_request(const struct kv_machine *m) {
    return &m->task->command.request;
}
