/* The operator switches machines between etcd and Phalanx. One that runs etcd is `is_lost`. */
#include "bootstrap/etcd.h"

#define FAMILY 1

static struct etcd_node *node_of(struct world *w, const struct machine *m) {
    return &w->etcd->nodes[m - w->machines];
}

/* Equal logs give equal states. */
static uint64_t digest_of(struct etcd *etcd, const struct etcd_log *log) {
    for (uint64_t digest = 1; digest <= etcd->converted_count; digest++)
        if (etcd->converted[digest].last == log->last &&
            etcd_log_has(&etcd->converted[digest], log, log->last))
            return digest;
    CHECK(etcd->converted_count + 1 < IDENTITIES_MAX);
    etcd->converted[++etcd->converted_count] = *log;
    return etcd->converted_count;
}

static struct node_conversion conversion_of(const struct etcd_node *node) {
    const struct etcd_entry *last = &node->log.entries[node->log.last];
    const struct etcd_entry *committed = &node->log.entries[node->commit];
    struct node_conversion c = {.commit_term = committed->term, .commit_index = node->commit};
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        node_conversion_set(&c, i + 1,
                            NODE_ETCD_MEMBER * (last->members >> i & 1) |
                                NODE_ETCD_VOTER * (last->voters >> i & 1) |
                                NODE_ETCD_ELECTOR * (committed->voters >> i & 1));
    return c;
}

static struct data member_folder_of(struct world *w, const struct etcd_node *node) {
    return (struct data){.digest = digest_of(w->etcd, &node->log),
                         .family = FAMILY,
                         .term = node->log.entries[node->log.last].term,
                         .index = node->log.last,
                         .etcd = conversion_of(node)};
}

/* --initial-cluster may name any of the machines. */
static void choose_settings(struct world *w, struct machine *m) {
    uint64_t percent = 50 * sim_random_below(&w->random, 3);
    m->setup = (struct setup){0};
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        if (&w->machines[i] == m || sim_random_percent(&w->random, percent))
            memcpy(m->setup.names[m->setup.name_count++], w->machines[i].name, 2);
    m->setup.expect = m->setup.name_count;
}

static void switch_to_phalanx(struct world *w, struct machine *m) {
    struct etcd_node *node = node_of(w, m);
    if (!node->runs)
        return;
    etcd_raft_kill(node);
    if (node->log.last == 0 || sim_random_percent(&w->random, 8)) {
        LOG(w, "%s is down for good", m->name);
        return;
    }
    LOG(w, "%s switches to Phalanx at %llu, committed %llu", m->name,
        (unsigned long long)node->log.last, (unsigned long long)node->commit);
    bool is_voter =
        w->etcd->committed.entries[w->etcd->committed.last].voters >> (m - w->machines) & 1;
    m->disk.files.member = member_folder_of(w, node);
    if (is_voter && m->setup.name_count > 1 && sim_random_percent(&w->random, 8)) {
        LOG(w, "%s has lost member/", m->name);
        m->disk.files.member = (struct data){0};
    }
    m->is_lost = false;
    machine_later(w, m, EVENT_START, sim_random_below(&w->random, 20 * w->retry_ms), 0);
}

/* The old image starts wherever nothing keeps it out. A careless operator removes the guard. */
static void go_back(struct world *w, struct machine *m) {
    struct files *files = &m->disk.files;
    if (m->is_lost || files->member.digest == 0 || (files->has_guard && !w->is_careless))
        return;
    LOG(w, "%s goes back to etcd", m->name);
    w->etcd->has_split |= files->has_guard;
    files->has_guard = false;
    machine_crash(w, m);
    m->is_lost = true;
    node_of(w, m)->runs = true;
}

static void lose(struct world *w, struct machine *m) {
    if (m->is_lost || w->seed % 3 != 0)
        return;
    LOG(w, "%s is lost after its conversion", m->name);
    machine_crash(w, m);
    m->is_lost = true;
}

static void run_etcd(struct world *w, uint64_t steps_max) {
    for (uint64_t left = sim_random_below(&w->random, steps_max); left > 0; left--)
        etcd_raft_step(w);
}

void etcd_begin(struct world *w, struct etcd *etcd) {
    w->etcd = etcd;
    w->past = PAST_ETCD;
    w->machine_count = w->identity_count = ETCD_MACHINES;
    for (size_t i = 0; i < ETCD_MACHINES; i++) {
        w->machines[i] =
            (struct machine){.name = {(char)('a' + i)}, .identity = i, .is_lost = true};
        w->identities[i] = (struct identity){.id = sim_random_next(&w->random) | 1, .machine = i};
    }
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        choose_settings(w, &w->machines[i]);
    etcd->change_percent = 45 * sim_random_below(&w->random, 3);
    etcd_raft_begin(w, sim_random_between(&w->random, 1, 5));
    run_etcd(w, 300);
    events_add(w, 1, (struct event){.kind = EVENT_FAULT});
    events_add(w, 1, (struct event){.kind = EVENT_RAFT});
}

void etcd_go_on(struct world *w) {
    for (size_t i = 0; i < ETCD_MACHINES; i++) {
        if (sim_random_percent(&w->random, 15))
            switch_to_phalanx(w, &w->machines[i]);
        else if (sim_random_percent(&w->random, 10))
            go_back(w, &w->machines[i]);
        else if (sim_random_percent(&w->random, 4))
            lose(w, &w->machines[i]);
    }
    run_etcd(w, 60);
}

/* It is lost after a promise, or its last member change would cost etcd its majority too. */
static bool may_block(struct world *w, const struct machine *m, unsigned converted) {
    const struct etcd_log *log = &node_of(w, m)->log;
    unsigned voters = log->entries[log->last].voters;
    if (m->is_lost)
        return m->disk.files.has_guard;
    return log->last > w->etcd->committed.last &&
           2 * __builtin_popcount(voters & converted) <= __builtin_popcount(voters);
}

void etcd_end(struct world *w) {
    unsigned converted = 0;
    for (size_t i = 0; i < ETCD_MACHINES; i++) {
        switch_to_phalanx(w, &w->machines[i]);
        converted |= (unsigned)(!w->machines[i].is_lost && w->machines[i].disk.files.member.digest)
                     << i;
    }
    w->is_careless = w->etcd->has_split || converted == 0;
    w->needs_operator = !etcd_raft_has_quorum(w->etcd, converted);
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        w->needs_operator |= may_block(w, &w->machines[i], converted);
}
