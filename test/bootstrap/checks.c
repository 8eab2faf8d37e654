#include "bootstrap/etcd.h"
#include "bootstrap/startup.h"
#include "bootstrap/story.h"

struct cluster *check_cluster(struct world *w, uint64_t id) {
    for (size_t i = 0; i < w->cluster_count; i++)
        if (w->clusters[i].id == id)
            return &w->clusters[i];
    return NULL;
}

static struct identity *identity_of(struct world *w, raft_id id) {
    for (size_t i = 0; i < w->identity_count; i++)
        if (w->identities[i].id == id)
            return &w->identities[i];
    CHECK(false);
}

/* Members that may still take part: not wiped, and not taken out by their operator. One that is
 * lost for ever counts, since nobody can know. */
static size_t remaining(struct world *w, const struct cluster *cluster) {
    size_t count = 0;
    for (size_t i = 0; i < cluster->configuration.count; i++) {
        struct identity *identity = identity_of(w, cluster->configuration.members[i].id);
        count += !identity->is_wiped && (!identity->was_reset || identity->found == cluster->id);
    }
    return count;
}

static bool may_commit(struct world *w, const struct cluster *cluster) {
    return 2 * remaining(w, cluster) > cluster->configuration.count;
}

static void check_one_cluster(struct world *w) {
    size_t count = 0;
    for (size_t i = 0; i < w->cluster_count; i++)
        count += may_commit(w, &w->clusters[i]);
    if (count > 1 && !(w->etcd && w->etcd->has_split))
        verdict_fail(&w->verdict, "two clusters, and each may have a majority");
}

static bool is_same(const struct raft_configuration *a, const struct raft_configuration *b) {
    uint8_t x[RAFT_CONFIGURATION_BYTES_MAX], y[RAFT_CONFIGURATION_BYTES_MAX];
    size_t len = raft_configuration_encode(a, x, sizeof x);
    return raft_configuration_encode(b, y, sizeof y) == len && memcmp(x, y, len) == 0;
}

static void check_members(struct world *w, const struct machine *m, const struct cluster *cluster,
                          const struct raft_configuration *members) {
    if (!is_same(&cluster->first, members))
        verdict_fail(&w->verdict, "%s founds a cluster with other members than the others",
                     m->name);
    if ((cluster->base.digest == 0 && members->count != w->expect) ||
        !raft_configuration_find(members, machine_identity(w, m)->id))
        verdict_fail(&w->verdict, "%s founds a cluster of others", m->name);
    if (cluster->base.digest != m->disk.data.digest)
        verdict_fail(&w->verdict, "%s founds a cluster with another state than the others",
                     m->name);
    if (cluster->base.digest == 0 && w->past == PAST_LOST_AUTO)
        verdict_fail(&w->verdict, "%s founds an empty cluster beside the backup", m->name);
}

/* Nobody leaves a cluster that could go on. */
static void check_leaves(struct world *w, struct machine *m, uint64_t next) {
    struct identity *identity = machine_identity(w, m);
    struct cluster *cluster = check_cluster(w, identity->found);
    if (!w->story && cluster && identity->found != next && may_commit(w, cluster))
        verdict_fail(&w->verdict, "%s leaves a cluster that has a majority%s", m->name,
                     cluster->has_committed ? " and has committed" : "");
}

void check_found(struct world *w, struct machine *m, uint64_t cluster_id,
                 const struct raft_configuration *members) {
    if (!check_cluster(w, cluster_id)) {
        CHECK(w->cluster_count < CLUSTERS_MAX);
        struct cluster *cluster = &w->clusters[w->cluster_count++];
        *cluster = (struct cluster){.id = cluster_id, .base = m->disk.data, .first = *members};
        cluster->first.index = m->disk.data.index + 1;
        cluster->configuration = cluster->first;
        cluster->content = cluster->base.content;
    }
    if (m->disk.cluster_id != 0)
        verdict_fail(&w->verdict, "%s founds a cluster and belongs to one", m->name);
    if (w->story) {
        story_check_found(w, m, check_cluster(w, cluster_id));
        return;
    }
    if (w->is_operated) {
        if (!check_cluster(w, cluster_id)->has_committed)
            advice_check_found(w, m);
        return;
    }
    check_members(w, m, check_cluster(w, cluster_id), members);
    if (w->etcd)
        etcd_check_clusters(w);
    check_leaves(w, m, cluster_id);
    machine_identity(w, m)->found = cluster_id;
    check_one_cluster(w);
}

void check_join(struct world *w, struct machine *m, uint64_t cluster_id) {
    uint64_t digest = m->disk.data.digest;
    if (m->disk.cluster_id != 0)
        verdict_fail(&w->verdict, "%s joins a cluster and belongs to one", m->name);
    if (digest != 0 && digest != check_cluster(w, cluster_id)->base.digest)
        verdict_fail(&w->verdict, "%s joins a cluster with another state than its own", m->name);
    check_leaves(w, m, cluster_id);
}

static void check_drop(struct world *w, struct machine *m) {
    if (m->disk.has_committed)
        verdict_fail(&w->verdict, "%s drops a cluster that it knows to have committed", m->name);
    check_leaves(w, m, 0);
    machine_identity(w, m)->found = 0;
}

static void check_superseded(struct world *w, const struct machine *m) {
    for (size_t i = 0; i < w->cluster_count; i++)
        if (w->clusters[i].has_committed && w->clusters[i].base.index >= m->disk.data.index)
            return;
    verdict_fail(&w->verdict, "%s sets aside writes that no cluster has", m->name);
}

/* No directory is a copy here. */
void check_stop(struct world *w, struct machine *m) {
    enum lifecycle_reason reason = lifecycle_status(m->l)->reason;
    LOG(w, "%s stops for reason %d", m->name, (int)reason);
    if ((reason == LIFECYCLE_REASON_ADDED_AGAIN && m->is_invited) ||
        (reason == LIFECYCLE_REASON_TWO_STORES && w->etcd && w->etcd->has_split))
        return;
    if (reason == LIFECYCLE_REASON_NEVER_STARTED)
        check_drop(w, m);
    else if (reason == LIFECYCLE_REASON_SUPERSEDED && w->etcd && !w->is_operated)
        etcd_check_superseded(w, m);
    else if (reason == LIFECYCLE_REASON_SUPERSEDED)
        check_superseded(w, m);
    else if (reason != LIFECYCLE_REASON_RESTORED && reason != LIFECYCLE_REASON_RESET_REFUSED &&
             reason != LIFECYCLE_REASON_LOG_NEEDED &&
             (reason != LIFECYCLE_REASON_ALL_EMPTY || m->disk.has_committed))
        verdict_fail(&w->verdict, "%s is healthy, and stops for reason %d", m->name, (int)reason);
}

void check_give_up(struct world *w, const struct machine *m) {
    size_t voters = m->disk.members.count;
    if (m->disk.is_log_corrupt && 2 * (voters - 1) <= voters)
        verdict_fail(&w->verdict, "%s gives up its log, and the others are no quorum", m->name);
}

void check_restore(struct world *w, const struct machine *m) {
    if (w->now_ms < w->old_cluster_ends_ms)
        verdict_fail(&w->verdict, "%s restores a cluster that still runs", m->name);
    for (size_t i = 0; i < w->machine_count; i++)
        if (!w->machines[i].has_started)
            verdict_fail(&w->verdict, "%s restores, and %s may still have its data", m->name,
                         w->machines[i].name);
}

void check_reason(struct world *w, const struct machine *m) {
    char text[LIFECYCLE_TEXT_BYTES_MAX];
    enum lifecycle_phase phase = lifecycle_status(m->l)->phase;
    lifecycle_waiting(m->l, text);
    if (text[0] == '\0' && phase != LIFECYCLE_OPENING && phase != LIFECYCLE_SERVING &&
        phase != LIFECYCLE_STOPPING)
        verdict_fail(&w->verdict, "%s waits in phase %d without a reason", m->name, (int)phase);
}

bool check_can_lose(struct world *w, const struct machine *m) {
    if (w->is_careless)
        return true;
    for (size_t i = 0; i < w->machine_count; i++)
        if (w->machines[i].disk.is_log_corrupt) /* that loss is not counted yet */
            return false;
    for (size_t i = 0; i < w->cluster_count; i++) {
        const struct cluster *cluster = &w->clusters[i];
        if (cluster->has_committed &&
            raft_configuration_find(&cluster->configuration, machine_identity(w, m)->id) &&
            2 * remaining(w, cluster) <= cluster->configuration.count + 2)
            return false;
    }
    return true;
}

static bool is_settled_in(struct world *w, const struct machine *m, const struct cluster *cluster) {
    const struct lifecycle_status *status = lifecycle_status(m->l);
    raft_id id = machine_identity(w, m)->id;
    bool is_owed_vote = cluster->base.digest != 0 && !w->has_wiped;
    if (w->is_operated)
        return advice_is_settled_in(w, m, cluster);
    if (w->etcd)
        return etcd_is_settled_in(w, m, cluster);
    if (status->is_refusing && w->forced && cluster->base.family == 0 && m->disk.data.digest != 0)
        return m->disk.data.digest != cluster->base.digest ||
               cluster->configuration.count == w->expect;
    if (status->is_refusing) /* it has newer writes, or came after the cluster was complete */
        return m->disk.data.index > cluster->base.index ||
               cluster->configuration.count == w->expect;
    if (status->phase != LIFECYCLE_SERVING || status->cluster_id != cluster->id)
        return false;
    if (w->past == PAST_LOST && raft_configuration_find(&cluster->first, id))
        return status->lineage.replaced_id != 0;
    return !is_owed_vote || raft_configuration_find(&cluster->configuration, id);
}

static bool are_all_settled_in(struct world *w, const struct cluster *cluster) {
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *m = &w->machines[i];
        if (!m->is_lost && !(m->l && is_settled_in(w, m, cluster)))
            return false;
    }
    return true;
}

bool check_is_settled(struct world *w) {
    for (size_t i = 0; i < w->cluster_count; i++)
        if (w->clusters[i].has_committed && are_all_settled_in(w, &w->clusters[i]))
            return true;
    return false;
}
