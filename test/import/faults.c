#include "world.h"

#include <inttypes.h>
#include <stdio.h>

#define DELAYED_MAX 64

static struct delayed {
    struct cluster *cluster; /* NULL: this slot is free */
    struct kv_request request;
    uint64_t at_ms;
    struct bytes keys[128]; /* those of its conditions, if it has no witness (import/guard.h) */
    size_t key_count;
} delayed[DELAYED_MAX];

static bool has(enum fault fault) {
    return (world.faults & FAULT_BIT(fault)) != 0;
}

void faults_choose(void) {
    world.faults = (unsigned)world_below(FAULTS_ORDINARY + 1);
    if (world_below(2) == 0)
        world.faults &= (unsigned)world_below(FAULTS_ORDINARY + 1);
    if (world_below(2) == 0)
        world.faults |= FAULT_BIT(FAULT_OTHER_KEY + world_below(FAULT_COUNT - FAULT_OTHER_KEY));
    world.fault_every_ms = 2000 << world_below(5);
    if (has(FAULT_LAGGING_MEMBER))
        world.servers[PORT_SOURCE + world_below(2)].lag_ms = 1000 + world_below(5000);
}

/* ---- Ordinary faults ------------------------------------------------------------------------- */

static void cut(enum port first, size_t count, uint64_t for_ms) {
    bool is_silent = world_below(2) == 0;
    world_trace("FAULT: %zu servers from port %d on are %s for %" PRIu64 " ms", count, first,
                is_silent ? "silent" : "down", for_ms);
    for (struct server *server = &world.servers[first]; count-- > 0; server++) {
        server->down_until_ms = world.now_ms + for_ms;
        server->is_silent = is_silent;
        server->outage_count++;
    }
}

static void cut_side(enum port first) {
    cut(first, 1 + world_below(2), world_below(1U << (8 + world_below(9))));
}

static void compact_source(void) {
    const struct kv_request request = {KV_COMPACT, .revision = cluster_revision(world_source())};
    world_trace("FAULT: the source compacts at %" PRId64, request.revision);
    (void)cluster_serve(world_source(), &request);
}

/* A compaction between two pages, or between Ctrl-C and the comparison. */
static void overtake_reader(void) {
    applications_write();
    applications_write();
    compact_source();
}

bool faults_hit(enum fault fault, uint64_t percent) {
    /* These two are harmless enough to continue through the switch. */
    bool is_lasting = fault == FAULT_LATE_REQUEST || fault == FAULT_READ_RULE;
    return has(fault) && (is_lasting || world.now_ms < world.faults_end_at_ms) &&
           world_below(100) < percent;
}

/* ---- Late requests --------------------------------------------------------------------------- */

static void note_keys(struct delayed *slot, const struct kv_txn *txn) {
    CHECK(txn->compare_count <= sizeof slot->keys / sizeof *slot->keys);
    for (size_t i = 0; i < txn->compare_count && txn->compares[i].relation == KV_LESS; i++) {
        const struct bytes key = txn->compares[i].span.key;
        slot->keys[slot->key_count++] = bytes_of(strndup((const char *)key.data, key.len), key.len);
    }
}

/* The worst case for an attempt without a witness, which random writes would rarely produce. */
static void delete_keys_in_source(const struct delayed *slot) {
    if (world.now_ms >= world.writes_end_at_ms || (world.struck & FAULTS_OF_LOST_SOURCE) != 0)
        return;
    for (size_t i = 0; i < slot->key_count; i++)
        if (!bytes_equal(slot->keys[i], bytes_of_text(STABLE_KEY)))
            cluster_delete(world_source(), (const char *)slot->keys[i].data);
}

void faults_delay(struct cluster *cluster, const struct kv_request *request,
                  const struct kv_txn *txn) {
    for (struct delayed *slot = delayed; slot < delayed + DELAYED_MAX; slot++) {
        if (slot->cluster != NULL)
            continue;
        *slot = (struct delayed){cluster, *request,
                                 .at_ms = world.now_ms + world_below(250U << world_below(8))};
        if (txn != NULL)
            note_keys(slot, txn);
        if (world_below(2) == 0)
            delete_keys_in_source(slot);
        return;
    }
}

/* A limit that docs/internals/recovery.md states: an attempt without a witness, whose keys have all
 * been deleted, brings them back if it arrives after the comparison. */
static bool is_beyond_guard(const struct delayed *slot) {
    bool may_have_compared = !world.follows || world.now_ms >= world.interrupt_at_ms;
    for (size_t i = 0; i < slot->key_count; i++)
        if (cluster_has_key(slot->cluster, slot->keys[i]))
            return false;
    return may_have_compared && slot->key_count > 0;
}

/* The other limit: a late grant of an expired lease hides that loss until the comparison. */
static bool hides_lost_lease(const struct delayed *slot) {
    const struct lease_timer *timer = &slot->cluster->leases[slot->request.lease];
    return slot->request.operation == KV_LEASE_GRANT && timer->ttl_s == 0 &&
           timer->granted_at_ms != 0;
}

static void deliver_until(uint64_t at_ms) {
    for (struct delayed *slot = delayed; slot < delayed + DELAYED_MAX; slot++) {
        if (slot->cluster == NULL || slot->at_ms > at_ms)
            continue;
        world.has_hidden_loss |= hides_lost_lease(slot);
        if (!is_beyond_guard(slot)) {
            struct kv_response response = cluster_serve(slot->cluster, &slot->request);
            world_trace("FAULT: a late request arrives; revision %" PRId64, response.revision);
        }
        slot->cluster = NULL;
    }
}

void faults_deliver_delayed(void) {
    deliver_until(UINT64_MAX);
}

/* ---- Faults that may end the import ---------------------------------------------------------- */

static void replace(enum port first, struct cluster *cluster) {
    cut(first, 2, 1000);
    world.servers[first].cluster = world.servers[first + 1].cluster = cluster;
}

/* Phalanx gives a restored cluster a new ID and a higher revision. A copied directory has
 * neither. */
static void restore_target(bool has_new_id) {
    struct cluster *restored = cluster_restore(world_target(), 1 + world_below(4));
    if (has_new_id) {
        cluster_raise_revision(restored, 2 * cluster_revision(world_target()), true);
        restored->id += 10;
    }
    replace(PORT_TARGET, restored);
    world.has_other_key &= cluster_has_key(restored, bytes_of_text(OTHER_KEY));
}

static void pass_revision(int64_t revision) {
    while (cluster_revision(world_source()) <= revision)
        applications_write();
}

static void restore_source(void) {
    int64_t revision = cluster_revision(world_source());
    replace(PORT_SOURCE, cluster_restore(world_source(), 1 + world_below(20)));
    pass_revision(revision);
}

static void lose_source(bool has_new_id) {
    int64_t revision = cluster_revision(world_source());
    world.had_stable_key = cluster_has_key(world_target(), bytes_of_text(STABLE_KEY));
    replace(PORT_SOURCE, cluster_new(world_source()->id + (has_new_id ? 10 : 0)));
    if (has_new_id)
        pass_revision(revision);
}

static void overwrite_stable_key(void) {
    world.has_other_put = cluster_has_key(world_target(), bytes_of_text(STABLE_KEY));
    if (world.has_other_put)
        cluster_put(world_target(), STABLE_KEY, "other", 0);
}

static void strike(enum fault fault) {
    char key[32];
    snprintf(key, sizeof key, "key/%" PRIu64, world_below(world.key_count));
    const struct kv_request revoke = {KV_LEASE_REVOKE, .lease = world.newest_lease};
    world_trace("FAULT: number %d of enum fault", fault);
    world.struck |= FAULT_BIT(fault);
    world.has_other_key |= fault == FAULT_OTHER_KEY;
    switch ((int)fault) {
    case FAULT_OTHER_KEY: cluster_put(world_target(), OTHER_KEY, "1", 0); break;
    case FAULT_OTHER_PUT: overwrite_stable_key(); break;
    case FAULT_OTHER_DELETE: cluster_delete(world_target(), key); break;
    case FAULT_OTHER_REVOKE: (void)cluster_serve(world_target(), &revoke); break;
    case FAULT_TARGET_REPLACED: restore_target(true); break;
    case FAULT_TARGET_RESTORED: restore_target(false); break;
    case FAULT_SOURCE_RESTORED: restore_source(); break;
    case FAULT_SOURCE_EMPTIED: lose_source(false); break;
    case FAULT_SOURCE_REPLACED: lose_source(true); break;
    default: CHECK(!"a fault that may end the import");
    }
}

/* A run has at most one of them, once. */
static void strike_if_chosen(void) {
    unsigned pending = world.faults & ~FAULTS_ORDINARY & ~world.struck;
    if (pending != 0)
        strike((enum fault)__builtin_ctz(pending));
}

/* ---- When they happen ------------------------------------------------------------------------ */

static bool is_due(enum fault fault) {
    return has(fault) && world_happens_every(world.fault_every_ms);
}

void faults_tick(void) {
    deliver_until(world.now_ms);
    bool is_faulty = world.now_ms < world.faults_end_at_ms;
    world.servers[PORT_SOURCE].is_learner = is_faulty && has(FAULT_LEARNER);
    if (!is_faulty)
        return;
    if (is_due(FAULT_SOURCE_OUTAGE))
        cut_side(PORT_SOURCE);
    if (is_due(FAULT_TARGET_OUTAGE))
        cut_side(PORT_TARGET);
    if (is_due(FAULT_COMPACTION))
        compact_source();
    if (world.follows && world.has_import_written && world_happens_every(world.fault_every_ms))
        strike_if_chosen();
}

/* A fault at a random time would rarely hit a request. */
void faults_after_request(const struct server *server, const struct kv_request *request) {
    bool is_source = server->cluster == world_source();
    if (faults_hit(is_source ? FAULT_SOURCE_OUTAGE : FAULT_TARGET_OUTAGE, 3))
        cut_side(is_source ? PORT_SOURCE : PORT_TARGET);
    bool is_switching = !world.follows || world.now_ms >= world.interrupt_at_ms;
    if (has(FAULT_COMPACTION) && request->operation == KV_RANGE && is_switching &&
        !(world.struck & (FAULT_BIT(FAULT_COMPACTION) | FAULTS_OF_LOST_SOURCE)) &&
        world_below(6) == 0) {
        world.struck |= FAULT_BIT(FAULT_COMPACTION);
        overtake_reader();
    }
}

/* Without -follow, only a write of the import shows that its comparison is still to come. */
void faults_after_batch(void) {
    world.has_import_written = true;
    if (!world.follows && world.now_ms < world.faults_end_at_ms)
        strike_if_chosen();
}
