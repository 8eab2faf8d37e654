/* The way into a cluster, by bootstrap or by invitation. Bootstrap goes on once there is a replica,
 * because other nodes may still ask how it ended. */
#include "lifecycle/internal.h"

static void seek_cluster(struct lifecycle *l) {
    l->join_id = 0;
    lifecycle__become(l, lifecycle__is_restored(l) ? LIFECYCLE_RESTORED : LIFECYCLE_BLANK);
}

static void start_replica(struct lifecycle *l) {
    CHECK(!l->has_replica);
    l->has_replica = true;
    lifecycle__become(l, l->status.outside_index != 0 ? LIFECYCLE_REMOVED : LIFECYCLE_SERVING);
    lifecycle__ask(l, LIFECYCLE_ACTION_START_REPLICA);
}

/* ---- Start ----------------------------------------------------------------------------------- */

/* PEERS names the first members. Without it, the nodes that are found first become them. */
static enum status make_bootstrap(struct lifecycle *l) {
    struct bytes record = lifecycle__note(l, LIFECYCLE_NOTE_BOOTSTRAP);
    l->joins_only &= record.len == 0; /* the others may depend on what it has accepted */
    const struct bootstrap_config config = {
        .self = l->self,
        .name = l->name,
        .names = l->config.name_count > 0 && !l->joins_only ? l->config.names : NULL,
        .name_count = l->config.name_count,
        /* One that only joins never sees another blank node. */
        .expect = l->joins_only ? MEMBERS_MAX : l->config.expect,
        .record = record,
        .cluster_id = l->status.cluster_id,
        .has_committed = l->applied_index > 0 || l->first_index > 1,
        .retry_ms = l->config.retry_ms,
        .seed = l->seed,
        .now_ms = l->now_ms,
    };
    return bootstrap_new(&config, &l->bootstrap);
}

/* A cluster that is given up gets no replica: it must not acknowledge what is about to be lost. */
static void reset(struct lifecycle *l) {
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_RESET};
    if (lifecycle__tell_bootstrap(l, event) != STATUS_OK)
        lifecycle__stop(l, LIFECYCLE_REASON_RESET_REFUSED);
    else if (l->status.cluster_id != 0)
        lifecycle__become(l, LIFECYCLE_STORING);
    else
        seek_cluster(l);
}

static bool cannot_join(const struct lifecycle *l) {
    return l->config.has_bootstrap_problem || (l->joins_only && l->config.is_alone);
}

enum status lifecycle__started(struct lifecycle *l) {
    bool has_cluster = l->status.cluster_id != 0;
    if (!has_cluster && cannot_join(l)) {
        lifecycle__stop(l, LIFECYCLE_REASON_CANNOT_JOIN);
        return STATUS_OK;
    }
    enum status status = has_cluster && l->config.is_alone ? STATUS_OK : make_bootstrap(l);
    if (status != STATUS_OK)
        lifecycle__fail(l, server_exit_of(status));
    else if (l->bootstrap && l->config.resets_bootstrap)
        reset(l);
    else if (!has_cluster)
        seek_cluster(l);
    else if (!l->needs_state)
        start_replica(l);
    return status;
}

/* ---- Bootstrap's inputs ---------------------------------------------------------------------- */

enum status lifecycle__tell_bootstrap(struct lifecycle *l, struct bootstrap_event event) {
    event.now_ms = l->now_ms;
    return l->bootstrap ? bootstrap_step(l->bootstrap, &event) : STATUS_OK;
}

enum status lifecycle__introduce(struct lifecycle *l, const struct lifecycle_known *peer) {
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_CONNECTED,
                                          .connected = {peer->id, peer->name, peer->cluster_id}};
    bool is_of_use = lifecycle__is_detached(l) ? lifecycle__is_alike(l, peer)
                                               : !l->joins_only || peer->cluster_id != 0;
    return is_of_use ? lifecycle__tell_bootstrap(l, event) : STATUS_OK;
}

/* Only nodes with equal states may start a cluster together. A node in a cluster proposes nothing,
 * and may know the outcome of a proposal. */
static bool listens_to(const struct lifecycle *l, raft_id id) {
    const struct lifecycle_known *peer = lifecycle__peer(l, id);
    if (!lifecycle__is_detached(l))
        return !l->joins_only;
    return peer && (lifecycle__is_alike(l, peer) || peer->cluster_id != 0);
}

enum status lifecycle__receive(struct lifecycle *l, raft_id from, struct bytes bytes) {
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_RECEIVE,
                                          .receive = {from, bytes}};
    return listens_to(l, from) ? lifecycle__tell_bootstrap(l, event) : STATUS_OK;
}

/* ---- Its decisions --------------------------------------------------------------------------- */

void lifecycle__store_cluster(struct lifecycle *l) {
    bool is_joined = l->storing.kind == BOOTSTRAP_JOIN;
    l->store = LIFECYCLE_WRITE_IN_FLIGHT;
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_STORE_CLUSTER,
                                               .store = {l->storing.cluster_id,
                                                         is_joined ? NULL
                                                                   : &l->storing.configuration}});
}

static void enter(struct lifecycle *l, const struct bootstrap_decision *decision) {
    l->storing = *decision;
    lifecycle__become(l, LIFECYCLE_STORING);
    lifecycle__store_cluster(l);
}

/* While the node stops, its next start finds the cluster in the store. */
void lifecycle__cluster_stored(struct lifecycle *l, bool is_done) {
    CHECK(l->store == LIFECYCLE_WRITE_IN_FLIGHT);
    l->store = is_done ? LIFECYCLE_WRITE_NONE : LIFECYCLE_WRITE_FAILED;
    if (!is_done || l->status.phase == LIFECYCLE_STOPPING)
        return;
    l->status.cluster_id = l->storing.cluster_id;
    start_replica(l);
}

/* An invitation may arrive before bootstrap has decided to join. */
void lifecycle__accept_invitation(struct lifecycle *l) {
    if (l->status.phase != LIFECYCLE_JOINING || l->join_id != l->invited_id)
        return;
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_JOINED, .cluster_id = l->join_id};
    if (lifecycle__tell_bootstrap(l, event) == STATUS_OK)
        enter(l, &(struct bootstrap_decision){.kind = BOOTSTRAP_JOIN, .cluster_id = l->join_id});
}

/* After a crash, bootstrap repeats FOUND and DROP until the store reflects them. */
static void decide(struct lifecycle *l, const struct bootstrap_decision *decision) {
    if (decision->kind == BOOTSTRAP_DROP)
        lifecycle__stop(l, LIFECYCLE_REASON_NEVER_STARTED);
    if (!lifecycle__seeks_cluster(l))
        return;
    if (decision->kind == BOOTSTRAP_FOUND) {
        enter(l, decision);
    } else if (decision->kind == BOOTSTRAP_JOIN) {
        l->join_id = decision->cluster_id;
        lifecycle__become(l, LIFECYCLE_JOINING);
    } else {
        seek_cluster(l);
    }
}

void lifecycle__take_bootstrap(struct lifecycle *l, const struct bootstrap_ready *ready) {
    if (ready->has_record) {
        l->record_number = ready->record.number;
        lifecycle__write_note(l, LIFECYCLE_NOTE_BOOTSTRAP, ready->record.bytes);
    }
    bootstrap_advance(l->bootstrap);
    if (ready->has_decision)
        decide(l, &ready->decision);
}
