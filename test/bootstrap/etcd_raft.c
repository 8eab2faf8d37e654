/* Raft as etcd runs it: a member change takes effect when it is committed, one at a time. */
#include "bootstrap/etcd.h"

static bool is_majority(unsigned set, unsigned voters) {
    return 2 * __builtin_popcount(set & voters) > __builtin_popcount(voters);
}

static const struct etcd_entry *applied(const struct etcd_node *node) {
    return &node->log.entries[node->commit];
}

static bool is_as_new(const struct etcd_log *a, const struct etcd_log *b) {
    raft_term term = a->entries[a->last].term, other = b->entries[b->last].term;
    return term != other ? term > other : a->last >= b->last;
}

bool etcd_log_has(const struct etcd_log *log, const struct etcd_log *other, raft_index index) {
    return index <= log->last && log->entries[index].term == other->entries[index].term;
}

void etcd_raft_begin(struct world *w, size_t voter_count) {
    struct etcd *etcd = w->etcd;
    etcd->used = (1U << voter_count) - 1;
    etcd->committed = (struct etcd_log){.entries[1] = {1, etcd->used, etcd->used}, .last = 1};
    for (size_t i = 0; i < ETCD_MACHINES; i++) {
        etcd->nodes[i] = (struct etcd_node){.runs = true, .term = 1};
        if (i >= voter_count)
            continue;
        etcd->nodes[i].log = etcd->committed;
        etcd->nodes[i].commit = etcd->nodes[i].synced_commit = 1;
    }
}

void etcd_raft_kill(struct etcd_node *node) {
    node->runs = node->leads = false;
    node->commit = node->synced_commit;
}

/* ---- Elections ------------------------------------------------------------------------------- */

/* 0: it would lose. */
static unsigned votes_for(const struct etcd *etcd, size_t candidate, unsigned reached) {
    const struct etcd_node *node = &etcd->nodes[candidate];
    unsigned votes = 0, voters = applied(node)->voters;
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        if ((reached & voters) >> i & 1 && is_as_new(&node->log, &etcd->nodes[i].log))
            votes |= 1U << i;
    return (votes >> candidate & 1) && is_majority(votes, voters) ? votes : 0;
}

bool etcd_raft_has_quorum(const struct etcd *etcd, unsigned alive) {
    if (!is_majority(alive, etcd->committed.entries[etcd->committed.last].voters))
        return false;
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        if (votes_for(etcd, i, alive) != 0)
            return true;
    return false;
}

static void append(struct etcd_node *leader, struct etcd_entry entry) {
    entry.term = leader->term;
    leader->log.entries[++leader->log.last] = entry;
    leader->synced_commit = leader->commit;
}

static void elect(struct world *w, size_t candidate) {
    struct etcd_node *nodes = w->etcd->nodes, *node = &nodes[candidate];
    unsigned reached = 0;
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        reached |= (unsigned)(nodes[i].runs && sim_random_percent(&w->random, 80)) << i;
    unsigned votes = votes_for(w->etcd, candidate, reached);
    raft_term term = 0;
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        if (votes >> i & 1 && nodes[i].term > term)
            term = nodes[i].term;
    for (size_t i = 0; i < ETCD_MACHINES; i++)
        if (votes >> i & 1) {
            nodes[i].term = term + 1;
            nodes[i].leads = i == candidate;
        }
    if (votes == 0)
        return;
    memset(node->match, 0, sizeof node->match);
    append(node, node->log.entries[node->log.last]);
}

/* ---- A leader -------------------------------------------------------------------------------- */

static void change_members(struct world *w, struct etcd_entry *entry) {
    unsigned bit = 1U << sim_random_below(&w->random, ETCD_MACHINES);
    if (!(w->etcd->used & bit)) {
        w->etcd->used |= bit;
        entry->members |= bit;
        entry->voters |= sim_random_percent(&w->random, 60) ? bit : 0;
    } else if ((entry->members & ~entry->voters & bit) && sim_random_percent(&w->random, 50)) {
        entry->voters |= bit;
    } else if (entry->voters != bit && sim_random_percent(&w->random, 40)) {
        entry->members &= ~bit;
        entry->voters &= ~bit;
    }
}

static void propose(struct world *w, struct etcd_node *leader) {
    struct etcd_entry entry = leader->log.entries[leader->log.last];
    bool may_change = applied(leader)->term == leader->term &&
                      applied(leader)->members == entry.members &&
                      applied(leader)->voters == entry.voters;
    if (may_change && sim_random_percent(&w->random, w->etcd->change_percent))
        change_members(w, &entry);
    append(leader, entry);
}

static void replicate(struct etcd_node *leader, size_t to, struct etcd_node *follower) {
    if (follower == leader || !follower->runs || !(applied(leader)->members >> to & 1))
        return;
    if (follower->term > leader->term) {
        leader->leads = false;
        return;
    }
    bool has_news = !etcd_log_has(&follower->log, &leader->log, leader->log.last);
    follower->term = leader->term;
    follower->leads = false;
    follower->log = leader->log;
    follower->commit = follower->commit > leader->commit ? follower->commit : leader->commit;
    follower->synced_commit = has_news ? follower->commit : follower->synced_commit;
    leader->match[to] = leader->log.last;
}

static void commit(struct world *w, size_t self) {
    struct etcd_node *leader = &w->etcd->nodes[self];
    struct etcd_log *committed = &w->etcd->committed;
    leader->match[self] = leader->log.last;
    for (raft_index index = leader->log.last;
         index > leader->commit && leader->log.entries[index].term == leader->term; index--) {
        unsigned holders = 0;
        for (size_t i = 0; i < ETCD_MACHINES; i++)
            holders |= (unsigned)(leader->match[i] >= index) << i;
        if (is_majority(holders, applied(leader)->voters))
            leader->commit = index;
    }
    leader->leads &= applied(leader)->voters >> self & 1;
    if (leader->commit <= committed->last)
        return;
    CHECK(etcd_log_has(&leader->log, committed, committed->last));
    *committed = leader->log;
    committed->last = leader->commit;
    LOG(w, "etcd commits %llu, with members %x and voters %x", (unsigned long long)leader->commit,
        applied(leader)->members, applied(leader)->voters);
    etcd_check_clusters(w);
}

void etcd_raft_step(struct world *w) {
    size_t self = sim_random_below(&w->random, ETCD_MACHINES);
    struct etcd_node *node = &w->etcd->nodes[self];
    if (!node->runs || node->log.last + 1 == ETCD_ENTRIES_MAX)
        return;
    if (!node->leads) {
        if (sim_random_percent(&w->random, 10))
            elect(w, self);
        return;
    }
    if (sim_random_percent(&w->random, 50))
        propose(w, node);
    for (size_t i = 0; i < ETCD_MACHINES && node->leads; i++)
        if (sim_random_percent(&w->random, 45))
            replicate(node, i, &w->etcd->nodes[i]);
    if (node->leads)
        commit(w, self);
}
