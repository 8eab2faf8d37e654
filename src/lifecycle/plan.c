/* Decides with which peers a node without a cluster may create a cluster.
 *
 * Blank nodes among themselves follow bootstrap's own rule. Once a restored node is connected, the
 * one with the newest data proposes, and among equals the smallest identity. It needs a majority of
 * the expected nodes. Those with its digest become the first voters; blank ones, and those with
 * another state of its family, are witnesses. Any two majorities share a node, and bootstrap lets
 * that node help with one cluster only.
 *
 * Converted members of etcd need a majority of its voters instead, none with a newer log. So etcd
 * could have elected the proposer (thesis 3.6.1), and what still runs etcd can commit nothing. */
#include "lifecycle/internal.h"

#include <inttypes.h>
#include <stdlib.h>

/* How long a majority waits for the remaining nodes, in multiples of retry_ms. One of those may
 * have newer data. */
#define LATE_RETRIES 25
#define LATE_ETCD_RETRIES 5 /* a majority of etcd has every acknowledged write */

/* Say why the node does not simply follow bootstrap. Only an operator can end a refusal. */
#define WAIT(l, ...) ((l)->status.is_refusing = false, SAY((l)->obstacle, __VA_ARGS__))
#define REFUSE(l, ...) ((l)->status.is_refusing = true, SAY((l)->obstacle, __VA_ARGS__))
#define PROPOSER_TEXT "waiting for %s, which was restored, to create the cluster"

static void clear_obstacle(struct lifecycle *l) {
    l->status.is_refusing = false;
    l->obstacle[0] = '\0';
    l->status.lineage.restoring = NODE_RESTORING_NONE;
    l->status.lineage.restoring_id = 0;
}

/* ---- The proposer ---------------------------------------------------------------------------- */

/* The proposer becomes a voter, so a learner does not propose. Of the members with equal logs, some
 * may know that the last change is committed, and one may be removed by it. */
static unsigned rank_of(const struct lifecycle_standing *standing) {
    const struct node_conversion *etcd = &standing->etcd;
    unsigned roles = node_conversion_roles(etcd, standing->etcd_member_id);
    bool is_in_doubt = node_conversion_count(etcd, NODE_ETCD_VOTER) !=
                       node_conversion_count(etcd, NODE_ETCD_ELECTOR);
    if (etcd->count == 0 || (roles & NODE_ETCD_VOTER) || PLANTED(learner_proposes))
        return is_in_doubt && !PLANTED(doubt_is_ignored) ? 2 : 3;
    return (roles & NODE_ETCD_ELECTOR) != 0;
}

static bool precedes(const struct lifecycle_known *a, const struct lifecycle_known *b) {
    unsigned rank = rank_of(&a->standing), other = rank_of(&b->standing);
    return lifecycle__covers(&a->standing, &b->standing) &&
           (!lifecycle__covers(&b->standing, &a->standing) ||
            (rank != other ? rank > other : a->id < b->id));
}

static bool are_related(const struct lifecycle_standing *a, const struct lifecycle_standing *b) {
    return lifecycle__covers(a, b) || lifecycle__covers(b, a);
}

/* All connected nodes name the oldest of their sources, so that they advise the same command. */
static void refuse_unrelated(struct lifecycle *l, const struct lifecycle_known *peer) {
    struct node_source oldest =
        l->standing.is_restored ? l->standing.source : peer->standing.source;
    char flags[128] = "";
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_standing *other = &l->peers[i].standing;
        if (other->is_restored && other->source.revision < oldest.revision)
            oldest = other->source;
    }
    if (oldest.cluster_id != 0 && peer->standing.etcd.count == 0)
        (void)snprintf(flags, sizeof flags,
                       " (for a backup, use `-cluster %016" PRIx64 " -revision %" PRId64
                       "`, not -time)",
                       oldest.cluster_id, oldest.revision);
    REFUSE(l,
           "%.64s was restored from a different snapshot or point than %s: stop all members, and "
           "restore each again with -replace and the same source and bump%s. To join a member that "
           "already serves, start once with --rejoin",
           peer->name, l->standing.is_restored ? "this node" : "another member", flags);
}

/* NULL: no restored node is connected, or two have unrelated data. Only `self` may have rank 0. */
static const struct lifecycle_known *find_proposer(struct lifecycle *l,
                                                   const struct lifecycle_known *self) {
    const struct lifecycle_known *best = self->standing.is_restored ? self : NULL;
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        if (!peer->standing.is_restored || peer->standing.is_empty ||
            !lifecycle__is_expected(l, peer))
            continue;
        if (best && !are_related(&peer->standing, &best->standing)) {
            refuse_unrelated(l, peer);
            return NULL;
        }
        if (peer->cluster_id == 0 && rank_of(&peer->standing) > 0 &&
            (!best || rank_of(&best->standing) == 0 || precedes(peer, best)))
            best = peer;
    }
    return best;
}

/* A restored node creates no cluster if a cluster of its family, or of half the nodes, exists. */
static bool sees_other_cluster(struct lifecycle *l) {
    size_t foreign = 0;
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        if (peer->cluster_id == 0 || peer->standing.is_restored || !lifecycle__is_expected(l, peer))
            continue;
        if (2 * ++foreign >= l->config.expect)
            REFUSE(l,
                   "this node was restored, and %s belongs to another cluster: restore it too, or "
                   "empty it if it is new. Only if that cluster has a quorum, "
                   "empty this data directory to join it",
                   peer->name);
    }
    const struct lifecycle_known *member = NULL; /* if possible, not one that has joined blank */
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        if (peer->cluster_id != 0 && peer->standing.is_restored &&
            lifecycle__is_expected(l, peer) && (!member || member->standing.can_witness))
            member = peer;
    }
    if (!member)
        return l->status.is_refusing;
    clear_obstacle(l);
    if (!lifecycle__may_yield(l, &member->standing))
        REFUSE(
            l,
            "this node was recovered with newer writes than %s, whose cluster has already started. "
            "To keep them, stop the other members and start them once with --rejoin; to discard "
            "them, start this node once with --rejoin",
            member->name);
    return true;
}

/* ---- Its proposal ---------------------------------------------------------------------------- */

static void add_member(struct raft_configuration *members, const struct lifecycle_known *node,
                       unsigned rights) {
    struct raft_member *member = &members->members[members->count++];
    *member = (struct raft_member){.id = node->id, .rights = rights};
    memcpy(member->name, node->name, sizeof member->name);
}

static void add_peers(const struct lifecycle *l, unsigned rights,
                      struct raft_configuration *members) {
    for (size_t i = 0; i < l->peer_count && members->count < l->config.expect; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        bool is_fit = rights == RAFT_LEARNER
                          ? peer->standing.is_restored || peer->standing.can_witness
                          : lifecycle__is_alike(&peer->standing, &l->standing);
        if (is_fit && peer->cluster_id == 0 && lifecycle__is_expected(l, peer) &&
            !lifecycle__has_name(members, peer->name))
            add_member(members, peer, rights);
    }
}

static int compare_members(const void *left, const void *right) {
    const struct raft_member *a = left;
    const struct raft_member *b = right;
    if (a->rights != b->rights)
        return a->rights == RAFT_LEARNER ? 1 : -1;
    return (a->id > b->id) - (a->id < b->id);
}

static const char *first_missing(const struct lifecycle *l,
                                 const struct raft_configuration *members, const char *fallback) {
    for (size_t i = 0; i < l->config.name_count; i++)
        if (!lifecycle__has_name(members, l->names[i]) && strcmp(l->names[i], l->name) != 0)
            return l->names[i];
    return fallback;
}

/* False: the gathered nodes are not a majority, and the obstacle names a missing node. */
static bool gather_restored(struct lifecycle *l, const struct lifecycle_known *self,
                            struct raft_configuration *members) {
    add_member(members, self, RAFT_VOTER_NEW);
    add_peers(l, RAFT_VOTER_NEW, members);
    add_peers(l, RAFT_LEARNER, members);
    if (2 * members->count > l->config.expect || PLANTED(alone_in_silence))
        return true;
    WAIT(l,
         "this node was restored, and has %zu of the %zu nodes that are a majority: %s has to "
         "start first, restored or blank. To go on without the others, start only this node "
         "once with --force-new-cluster",
         members->count, l->config.expect / 2 + 1,
         first_missing(l, members, "another member or a seed"));
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        if (peer->cluster_id == 0 && lifecycle__is_expected(l, peer) &&
            !lifecycle__has_name(members, peer->name))
            WAIT(l,
                 "this node was restored and needs a majority, but %s has set its data aside. "
                 "If no other member serves, start it once with --rejoin",
                 peer->name);
    }
    return false;
}

/* Like gather_restored(), for etcd. Bootstrap needs the proposer to be the lowest voter ID. */
static bool gather_converted(struct lifecycle *l, const struct lifecycle_known *self,
                             const struct lifecycle_known *proposer,
                             struct raft_configuration *members) {
    const struct lifecycle_standing *newest = &proposer->standing;
    struct node_conversion present = {0};
    for (size_t i = 0; i <= l->peer_count && members->count < MEMBERS_MAX; i++) {
        const struct lifecycle_known *node = i == 0 ? self : &l->peers[i - 1];
        unsigned roles = node_conversion_roles(&newest->etcd, node->standing.etcd_member_id);
        if (node->cluster_id != 0 || lifecycle__has_name(members, node->name) ||
            !(lifecycle__covers(newest, &node->standing) || PLANTED(blank_member_counts)) ||
            !((roles & NODE_ETCD_MAY_VOTE) || PLANTED(learner_proposes)))
            continue;
        bool is_voter = node->id > proposer->id && (roles & NODE_ETCD_VOTER) &&
                        lifecycle__is_alike(newest, &node->standing);
        add_member(members, node, is_voter || node == proposer ? RAFT_VOTER_NEW : RAFT_LEARNER);
        node_conversion_set(&present, node->standing.etcd_member_id, roles);
    }
    unsigned role = PLANTED(uncommitted_change_counts) ? NODE_ETCD_VOTER : NODE_ETCD_ELECTOR;
    size_t count = node_conversion_count(&present, role);
    size_t needed = node_conversion_count(&newest->etcd, role) / 2 + 1;
    if ((count >= needed && rank_of(newest) > 0) || PLANTED(etcd_minority))
        return true;
    WAIT(l,
         "a majority of etcd's voters: %zu of the %zu that are needed have converted their "
         "data. Start %.64s with Phalanx too. To go back, stop this node%s and start etcd",
         count, needed, first_missing(l, members, "the other members"),
         l->record.is_converting ? "" : ", remove the file `proxy` from its data directory,");
    return false;
}

static void plan_as_restored(struct lifecycle *l, const struct lifecycle_known *self,
                             const struct lifecycle_known *proposer, uint64_t propose_at_ms,
                             struct bootstrap_plan *plan) {
    struct raft_configuration members = {0};
    const struct node_conversion *etcd = &proposer->standing.etcd;
    bool is_converted = etcd->count > 0;
    size_t expect = is_converted ? node_conversion_count(etcd, NODE_ETCD_VOTER) : l->config.expect;
    plan->proposer = proposer->id;
    if (!(is_converted ? gather_converted(l, self, proposer, &members)
                       : gather_restored(l, self, &members)))
        return;
    qsort(members.members, members.count, sizeof *members.members, compare_members);
    uint64_t late = is_converted ? LATE_ETCD_RETRIES : LATE_RETRIES;
    l->propose_at_ms = propose_at_ms != 0 ? propose_at_ms : lifecycle__after(l, l->now_ms, late);
    if (proposer != self)
        WAIT(l, PROPOSER_TEXT, proposer->name);
    else if (members.count < expect && l->now_ms < l->propose_at_ms)
        WAIT(l, "this node was restored, and waits a few seconds for the remaining members");
    else if (members.members[0].id == self->id)
        plan->members = members;
    if (PLANTED(witnesses_promise_nothing))
        while (plan->members.count > 0 &&
               plan->members.members[plan->members.count - 1].rights == RAFT_LEARNER)
            plan->members.count--;
}

static void plan_as_blank(struct lifecycle *l, const struct lifecycle_known *proposer,
                          struct bootstrap_plan *plan) {
    plan->is_set =
        proposer || l->joins_only || l->status.is_refusing || lifecycle__awaits_backup(l);
    lifecycle__explain_restore(l);
    if (!proposer || !l->standing.can_witness)
        return;
    plan->proposer = proposer->id;
    WAIT(l, PROPOSER_TEXT, proposer->name);
}

void lifecycle__plan(struct lifecycle *l) {
    struct bootstrap_plan plan = {.is_set = true};
    struct lifecycle_known self = {.id = l->self, .standing = l->standing};
    uint64_t propose_at_ms = l->propose_at_ms; /* kept only while a majority is connected */
    l->propose_at_ms = 0;
    clear_obstacle(l);
    if (!lifecycle__seeks_cluster(l))
        return;
    memcpy(self.name, l->name, sizeof self.name);
    const struct lifecycle_known *proposer = find_proposer(l, &self);
    if (!l->standing.is_restored)
        plan_as_blank(l, proposer, &plan);
    else if (proposer && !sees_other_cluster(l))
        plan_as_restored(l, &self, proposer, propose_at_ms, &plan);
    if (!l->status.is_refusing && !bootstrap_is_free(l->bootstrap))
        clear_obstacle(l); /* a proposal or a cluster is the better reason */
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_PLAN, .plan = &plan};
    CHECK(lifecycle__tell_bootstrap(l, event) == STATUS_OK);
}
