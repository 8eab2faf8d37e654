/* The operator reads what the nodes wait for, and does what the text says. That must end the stall,
 * and must lose no write that a running machine still has. */
#include "bootstrap/etcd.h"
#include "bootstrap/startup.h"

#define FORCE_ADVICE " once with --force-new-cluster, and the others with --rejoin"

/* ---- Following it ---------------------------------------------------------------------------- */

void advice_use_flag(struct world *w, struct machine *m, enum node_flag flag) {
    machine_crash(w, m);
    m->flags = 0;
    if (m->disk.files.record.obeyed_flags & flag) { /* as the warning says */
        machine_start(w, m);
        machine_crash(w, m);
    }
    m->used_flags = 0;
    m->flags = flag;
    machine_start(w, m);
}

/* The members of etcd get an --initial-cluster of those that are left. */
static void stop_all(struct world *w) {
    struct setup setup = {0};
    for (size_t i = 0; i < w->machine_count; i++)
        if (!w->machines[i].is_lost)
            memcpy(setup.names[setup.name_count++], w->machines[i].name, 2);
    setup.expect = setup.name_count;
    for (size_t i = 0; i < w->machine_count; i++) {
        machine_crash(w, &w->machines[i]);
        if (w->etcd)
            w->machines[i].setup = setup;
    }
}

static void start_all(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++)
        machine_start(w, &w->machines[i]);
}

void advice_force(struct world *w, struct machine *chosen) {
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *m = &w->machines[i];
        if (!m->is_lost &&
            least(m->disk.written_index, w->acknowledged_index) > chosen->disk.written_index)
            verdict_fail(&w->verdict, "%s is to be forced, and %s has newer writes", chosen->name,
                         m->name);
    }
    if (w->etcd)
        etcd_check_forced(w, chosen);
    w->acknowledged_index = least(w->acknowledged_index, chosen->disk.written_index);
    w->is_operated = true;
    stop_all(w);
    for (struct machine *m = w->machines; m < w->machines + w->machine_count; m++)
        advice_use_flag(w, m, m == chosen ? NODE_FLAG_FORCE_NEW_CLUSTER : NODE_FLAG_REJOIN);
}

static void recover_all(struct world *w) {
    raft_index kept = 0;
    for (const struct machine *m = w->machines; m < w->machines + w->machine_count; m++)
        if (!m->is_lost && m->disk.written_index > kept)
            kept = m->disk.written_index;
    if (w->etcd) /* where machines are lost for good */
        w->acknowledged_index = least(w->acknowledged_index, kept);
    w->is_operated = true;
    stop_all(w);
    for (size_t i = 0; i < w->machine_count; i++)
        if (!w->machines[i].is_lost)
            directory_recover(w, &w->machines[i]);
    start_all(w);
}

static void convert_again(struct world *w) {
    stop_all(w);
    for (struct machine *m = w->machines; m < w->machines + w->machine_count; m++) {
        const struct data member = m->disk.files.member;
        if (!m->is_lost && m->disk.written_index != 0)
            verdict_fail(&w->verdict, "%s is to convert again, and has newer writes", m->name);
        machine_renew(w, m); /* also the lost ones, which never return */
        m->disk.files.member = member;
    }
    w->acknowledged_index = 0;
    start_all(w);
}

static bool follow(struct world *w, const char *text) {
    const char *forced = strstr(text, FORCE_ADVICE);
    if (forced)
        advice_force(w, &w->machines[forced[-1] - 'a']);
    else if (strstr(text, "move everything but member/"))
        convert_again(w);
    else if (strstr(text, "`phalanx recover"))
        recover_all(w);
    else
        return false;
    return true;
}

/* No message covers this for a complete cluster, so the operator follows the manual. */
static bool has_lost_its_majority(struct world *w, const struct machine *survivor) {
    const struct cluster *cluster = check_cluster(w, survivor->disk.cluster_id);
    size_t voters = 0, running = 0;
    if (!cluster || survivor->disk.members.count == 0 || (w->etcd && survivor->digest.len > 0))
        return false;
    for (size_t i = 0; i < cluster->configuration.count; i++) {
        const struct raft_member *member = &cluster->configuration.members[i];
        const struct machine *m = machine_of(w, member->id);
        voters += member->rights != RAFT_LEARNER;
        running += member->rights != RAFT_LEARNER && m && m->l;
    }
    return 2 * running <= voters;
}

static bool has_a_leader(const struct world *w) {
    for (size_t i = 0; i < w->cluster_count; i++)
        if (w->clusters[i].leader)
            return true;
    return false;
}

/* A running cluster needs an operator only for a member whose place a newcomer has taken. */
static bool add_displaced(struct world *w, const struct cluster *cluster) {
    char text[LIFECYCLE_TEXT_BYTES_MAX];
    if (!w->etcd || !cluster->leader || !etcd_has_newcomer(w, cluster) ||
        lifecycle_writes(cluster->leader->l, w->now_ms) != NODE_WRITES_OPEN)
        return false;
    for (struct machine *m = w->machines; m < w->machines + w->machine_count; m++) {
        if (!m->l || etcd_is_settled_in(w, m, cluster))
            continue;
        lifecycle_waiting(m->l, text);
        m->is_invited = strstr(text, "`phalanx member add") != NULL;
        unsigned roles = node_conversion_roles(&cluster->base.etcd, m->disk.files.record.etcd.id);
        m->stays_learner = strstr(text, "unless it was a learner") && !(roles & NODE_ETCD_VOTER);
        if (strstr(text, "empty this data directory")) {
            m->setup.name_count = 0;
            machine_wipe(w, m);
        }
    }
    return true;
}

bool advice_follow(struct world *w) {
    for (size_t i = 0; i < w->cluster_count; i++)
        if (add_displaced(w, &w->clusters[i]))
            return true;
    if (!w->needs_operator)
        return false;
    char text[LIFECYCLE_TEXT_BYTES_MAX];
    size_t first = sim_random_below(&w->random, w->machine_count);
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[(first + i) % w->machine_count];
        if (!m->l)
            continue;
        lifecycle_waiting(m->l, text);
        LOG(w, "the operator reads at %s: %s", m->name, text);
        if (follow(w, text))
            return true;
    }
    for (size_t i = 0; i < w->machine_count && !w->has_runbooks; i++)
        if (w->machines[i].l && has_lost_its_majority(w, &w->machines[i])) {
            if (has_a_leader(w)) /* the others have started a cluster without it */
                advice_use_flag(w, &w->machines[i], NODE_FLAG_REJOIN);
            else
                recover_all(w);
            return true;
        }
    return false;
}

/* ---- What must hold -------------------------------------------------------------------------- */

void advice_replicate(struct world *w, struct cluster *cluster) {
    struct machine *leader = cluster->leader;
    raft_index index = cluster->base.index + 1 + ++cluster->entry_count;
    if (lifecycle_writes(leader->l, w->now_ms) == NODE_WRITES_OPEN)
        w->acknowledged_index = index;
    for (struct machine *m = w->machines; m < w->machines + w->machine_count; m++) {
        if (m->disk.cluster_id != cluster->id || (m != leader && !network_can_talk(w, leader, m)))
            continue;
        if (raft_configuration_find(&cluster->configuration, machine_identity(w, m)->id)) {
            m->disk.written_index = index;
            m->disk.written_term = cluster->base.term + 1;
            m->disk.members = cluster->configuration;
        } else if (m->disk.has_committed) {
            machine_step(w, m,
                         (struct lifecycle_event){.kind = LIFECYCLE_EVENT_OUTSIDE,
                                                  .members = {.index = cluster->configuration.index,
                                                              .newest = &m->disk.members}});
        }
    }
}

void advice_check_found(struct world *w, const struct machine *m) {
    if (m->disk.data.index < w->acknowledged_index)
        verdict_fail(&w->verdict, "%s founds %s", m->name,
                     m->disk.data.digest == 0 ? "an empty cluster" : "a cluster that lacks writes");
}

bool advice_is_settled_in(struct world *w, const struct machine *m, const struct cluster *cluster) {
    const struct lifecycle_status *status = lifecycle_status(m->l);
    return status->phase == LIFECYCLE_SERVING && status->cluster_id == cluster->id &&
           m->disk.has_committed && m->write_count == 0 && m->digest.len == 0 &&
           m->disk.written_index == w->acknowledged_index && m->disk.written_index != 0 &&
           raft_configuration_find(&cluster->configuration, machine_identity(w, m)->id);
}
