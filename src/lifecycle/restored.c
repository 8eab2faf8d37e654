/* What a restored node stores and advertises: its state, until its cluster has all its voters, and
 * its source for good. */
#include "lifecycle/internal.h"
#include "node/node_source.h"
#include "raft/tolerance.h"

#define FLAG_CAN_WITNESS 1
#define FLAG_RESTORES_BACKUP 2
#define FLAG_IS_EMPTY 4
#define FLAG_IS_RUNNING 16 /* 8 is reserved */
#define FLAG_IS_STANDBY 32
#define FLAG_IS_SEALED 64

/* ---- Standings ------------------------------------------------------------------------------- */

static void put_origin(struct wire_writer *w, const struct lifecycle_origin *origin) {
    wire_put_u64(w, origin->family);
    wire_put_u64(w, origin->term);
    wire_put_u64(w, origin->index);
}

static struct lifecycle_origin get_origin(struct wire_reader *r) {
    struct lifecycle_origin origin = {.family = wire_get_u64(r)};
    origin.term = wire_get_u64(r);
    origin.index = wire_get_u64(r);
    return r->has_failed ? (struct lifecycle_origin){0} : origin;
}

static void take_digest(struct lifecycle_standing *standing, struct bytes digest) {
    standing->is_restored = digest.len == sizeof standing->digest;
    if (standing->is_restored)
        memcpy(standing->digest, digest.data, digest.len);
}

/* The standing is a byte of flags, the origin, the source, the conversion, the end of the log and
 * `serving_at_ms`. Later versions may append more. */
struct lifecycle_standing lifecycle__standing_of(const struct lifecycle_profile *profile) {
    struct wire_reader r = wire_reader_of(profile->standing);
    uint8_t flags = wire_get_u8(&r);
    struct lifecycle_standing standing = {.origin = get_origin(&r),
                                          .can_witness = flags & FLAG_CAN_WITNESS,
                                          .restores_backup = flags & FLAG_RESTORES_BACKUP,
                                          .is_empty = flags & FLAG_IS_EMPTY,
                                          .is_running = flags & FLAG_IS_RUNNING,
                                          .is_sealed = flags & FLAG_IS_SEALED,
                                          .is_standby = flags & FLAG_IS_STANDBY};
    standing.voter_count = node_source_get(&r, &standing.source);
    standing.etcd_member_id = wire_get_u64(&r);
    standing.etcd = node_conversion_get(&r);
    standing.log.term = wire_get_u64(&r);
    standing.log.index = wire_get_u64(&r);
    standing.serving_at_ms = wire_get_u64(&r);
    take_digest(&standing, profile->digest);
    return standing;
}

static void advertise(struct lifecycle *l) {
    const struct lifecycle_standing *own = &l->standing;
    uint8_t memory[LIFECYCLE_STANDING_BYTES] = {0};
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put_u8(&w, (uint8_t)((own->can_witness ? FLAG_CAN_WITNESS : 0) |
                              (own->restores_backup ? FLAG_RESTORES_BACKUP : 0) |
                              (own->is_empty ? FLAG_IS_EMPTY : 0) |
                              (own->is_running ? FLAG_IS_RUNNING : 0) |
                              (own->is_sealed ? FLAG_IS_SEALED : 0) |
                              (own->is_standby ? FLAG_IS_STANDBY : 0)));
    put_origin(&w, &own->origin);
    node_source_put(&w, &own->source, own->voter_count);
    wire_put_u64(&w, own->etcd_member_id);
    node_conversion_put(&w, &own->etcd);
    wire_put_u64(&w, own->log.term);
    wire_put_u64(&w, own->log.index);
    wire_put_u64(&w, own->serving_at_ms);
    CHECK(!w.has_failed);
    if (l->is_started && l->advertises_digest == own->is_restored &&
        memcmp(memory, l->advertised, sizeof memory) == 0)
        return;
    memcpy(l->advertised, memory, sizeof memory);
    l->advertises_digest = own->is_restored;
    lifecycle__do(l,
                  (struct lifecycle_action){
                      .kind = LIFECYCLE_ACTION_ADVERTISE,
                      .profile = {bytes_of(own->digest, own->is_restored ? sizeof own->digest : 0),
                                  bytes_of(l->advertised, w.len)}});
}

bool lifecycle__is_alike(const struct lifecycle_standing *a, const struct lifecycle_standing *b) {
    return a->is_restored && b->is_restored && memcmp(a->digest, b->digest, sizeof a->digest) == 0;
}

/* Raft's comparison of logs (thesis 3.6.1). */
bool lifecycle__covers(const struct lifecycle_standing *a, const struct lifecycle_standing *b) {
    const struct lifecycle_origin *x = &a->origin;
    const struct lifecycle_origin *y = &b->origin;
    if (lifecycle__is_alike(a, b))
        return true;
    if (!a->is_restored || !b->is_restored || x->family == 0 || x->family != y->family)
        return false;
    return PLANTED(any_survivor_wins) ||
           (x->term != y->term ? x->term > y->term : x->index >= y->index);
}

/* The rest of the log cannot have been committed, unless an operator went back to etcd. */
bool lifecycle__may_yield(const struct lifecycle *l, const struct lifecycle_standing *base) {
    struct lifecycle_standing own = l->standing;
    if (own.etcd.count > 0 && !PLANTED(uncommitted_entries_count)) {
        own.origin.term = PLANTED(yield_committed_entries) ? 0 : own.etcd.commit_term;
        own.origin.index = own.etcd.commit_index;
    }
    return lifecycle__covers(base, &own);
}

/* ---- This node ------------------------------------------------------------------------------- */

/* Both notes begin with the digest. In LIFECYCLE_NOTE_RELATED, the origin follows. */
static enum lifecycle_note note_of(const struct lifecycle_standing *standing) {
    return standing->origin.family != 0 ? LIFECYCLE_NOTE_RELATED : LIFECYCLE_NOTE_RESTORED;
}

static void read_standing(struct lifecycle *l) {
    struct bytes related = lifecycle__note(l, LIFECYCLE_NOTE_RELATED);
    struct wire_reader r =
        wire_reader_of(related.len > 0 ? related : lifecycle__note(l, LIFECYCLE_NOTE_RESTORED));
    take_digest(&l->standing, wire_get(&r, LIFECYCLE_DIGEST_BYTES));
    l->standing.origin = get_origin(&r);
    l->standing.etcd = node_conversion_get(&r);
    l->standing.etcd_member_id = l->record.etcd.id;
    l->config.is_alone &= l->record.etcd.id == 0; /* the other members know its address */
    r = wire_reader_of(lifecycle__note(l, LIFECYCLE_NOTE_SOURCE));
    l->standing.voter_count = node_source_get(&r, &l->standing.source);
    l->standing.can_witness = !l->standing.is_restored && (l->record.founding != NODE_FOUNDS_NONE ||
                                                           PLANTED(witness_after_giving_up));
    l->standing.restores_backup = l->config.restores_backup && !lifecycle__has_set_aside(l) &&
                                  !(PLANTED(existing_never_restores) && l->config.joins_existing);
}

static bool has_never_run(const struct lifecycle *l) {
    if (l->status.cluster_id == 0)
        return lifecycle__note(l, LIFECYCLE_NOTE_BOOTSTRAP).len == 0;
    return l->last_index < l->first_index && l->members.count == 1 &&
           l->members.index == l->last_index;
}

/* A forced start uses up its flag, and may then crash before it writes its first entry. */
static bool was_forced(const struct lifecycle *l) {
    if (PLANTED(forced_start_is_forgotten))
        return false;
    return l->status.cluster_id != 0 && l->status.cluster_id == l->record.forced_id;
}

/* A restore creates a single-member cluster, which the node leaves if it expects others. Its
 * directory may be a copy, so it takes a new identity at each start until it joins a bootstrap. */
void lifecycle__open_restored(struct lifecycle *l) {
    bool is_forced = l->flags & NODE_FLAG_FORCE_NEW_CLUSTER;
    read_standing(l);
    if (PLANTED(forced_hides_state) && is_forced)
        l->standing = (struct lifecycle_standing){0};
    advertise(l);
    if (!l->standing.is_restored || !has_never_run(l))
        return;
    if ((l->config.expect < 2 && l->standing.etcd.count == 0) || is_forced || was_forced(l))
        return;
    if (PLANTED(recovered_serves_at_once) && l->standing.origin.family != 0)
        return;
    l->status.cluster_id = 0;
    l->members = (struct raft_configuration){0};
    lifecycle__ask(l, LIFECYCLE_ACTION_DETACH);
}

bool lifecycle__is_left_behind(const struct lifecycle *l, const struct raft_configuration *applied,
                               const struct raft_configuration *newest) {
    return applied->count == 1 && (applied->members[0].id == l->self || l->first_index > 1) &&
           applied->index + 1 == l->first_index && applied->index != newest->index;
}

static size_t count_expected(const struct lifecycle *l) {
    if (l->standing.etcd.count > 0)
        return node_conversion_count(&l->standing.etcd, NODE_ETCD_VOTER);
    return l->standing.voter_count > l->config.expect ? l->standing.voter_count : l->config.expect;
}

static void write_standing(struct lifecycle *l) {
    uint8_t memory[LIFECYCLE_DIGEST_BYTES + LIFECYCLE_STANDING_BYTES];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put(&w, l->standing.digest, sizeof l->standing.digest);
    if (l->standing.origin.family != 0)
        put_origin(&w, &l->standing.origin);
    if (l->standing.etcd.count > 0)
        node_conversion_put(&w, &l->standing.etcd);
    lifecycle__write_note(l, note_of(&l->standing), bytes_of(memory, w.len));
}

bool lifecycle__awaits_voters(const struct lifecycle *l) {
    size_t electors = node_conversion_count(&l->standing.etcd, NODE_ETCD_ELECTOR);
    return l->has_replica && electors > 0 && !PLANTED(founder_writes_alone) &&
           2 * tolerance_count_voters(&l->members) <= least(electors, count_expected(l));
}

/* Ends lifecycle__awaits_voters() permanently, because an operator may remove voters later. */
static void forget_electors(struct lifecycle *l) {
    struct node_conversion *etcd = &l->standing.etcd;
    if (node_conversion_count(etcd, NODE_ETCD_ELECTOR) == 0 || lifecycle__awaits_voters(l))
        return;
    for (size_t i = 0; i < etcd->count; i++)
        etcd->members[i].roles &= ~(unsigned)NODE_ETCD_ELECTOR;
    write_standing(l);
}

/* Forgets the restore once all voters exist, or a later restore of that data would join here. */
void lifecycle__follow_restored(struct lifecycle *l, const struct raft_configuration *applied) {
    forget_electors(l);
    if (!l->standing.is_restored || tolerance_count_voters(applied) < count_expected(l) ||
        applied->count < node_conversion_count(&l->standing.etcd, NODE_ETCD_MEMBER))
        return;
    lifecycle__write_note(l, note_of(&l->standing), (struct bytes){0});
    l->standing.is_restored = false;
    l->standing.origin = (struct lifecycle_origin){0};
    l->standing.etcd = (struct node_conversion){0};
}

/* Only a connected member tells its ID in etcd, so all members must be connected. */
static struct node_conversion find_absent(const struct lifecycle *l) {
    struct node_conversion absent = l->standing.etcd;
    size_t known = 1;
    node_conversion_set(&absent, l->standing.etcd_member_id, 0);
    for (size_t i = 0; i < l->peer_count; i++) {
        node_conversion_set(&absent, l->peers[i].standing.etcd_member_id, 0);
        known += raft_configuration_find(&l->members, l->peers[i].id) != NULL;
    }
    return known == l->members.count ? absent : (struct node_conversion){0};
}

/* A removal must not shrink the majority of etcd's voters that the first write waits for. */
void lifecycle__tend_absent(struct lifecycle *l, struct bytes removed) {
    size_t count = l->standing.etcd.count;
    if (!l->has_replica || lifecycle__awaits_voters(l))
        return;
    for (struct wire_reader r = wire_reader_of(removed); r.len >= sizeof(uint64_t);)
        node_conversion_set(&l->standing.etcd, wire_get_u64(&r), 0);
    if (l->standing.etcd.count != count)
        lifecycle__follow_restored(l, &l->members);
    l->status.absent = find_absent(l);
}

static void adopt_source(struct lifecycle *l, const struct lifecycle_standing *other) {
    uint8_t memory[LIFECYCLE_STANDING_BYTES];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    if (other->source.cluster_id == 0 ||
        (l->standing.source.cluster_id != 0 && other->source.seal <= l->standing.source.seal))
        return;
    l->standing.source = other->source;
    l->standing.voter_count = other->voter_count;
    node_source_put(&w, &l->standing.source, l->standing.voter_count);
    lifecycle__write_note(l, LIFECYCLE_NOTE_SOURCE, bytes_of(memory, w.len));
}

/* Every member may come to lead, and then states the source in the archive. A newcomer connects to
 * the members before its log tells it who they are. */
void lifecycle__adopt_source(struct lifecycle *l) {
    for (size_t i = 0; i < l->peer_count; i++)
        if (lifecycle__is_fellow(l, &l->peers[i]))
            adopt_source(l, &l->peers[i].standing);
}

/* The leader of a restored cluster makes a voter of each expected node that advertises its digest.
 * A node that joins it blank does so too: the cluster has waited for that node. */
void lifecycle__adopt_restored(struct lifecycle *l, const struct lifecycle_known *peer) {
    bool is_newcomer = !l->status.has_been_member && !l->standing.is_restored;
    if (!l->has_replica || peer->cluster_id != l->status.cluster_id)
        return;
    lifecycle__adopt_source(l);
    if (!is_newcomer || !peer->standing.is_restored ||
        (PLANTED(blank_nodes_stay_outside) && !lifecycle__has_set_aside(l)))
        return;
    adopt_source(l, &peer->standing); /* it may vote before it has applied any configuration */
    take_digest(&l->standing, bytes_of(peer->standing.digest, sizeof peer->standing.digest));
    l->standing.origin = peer->standing.origin;
    l->standing.voter_count = peer->standing.voter_count;
    l->standing.etcd = peer->standing.etcd;
    write_standing(l);
}

bool lifecycle_etcd_roles(const struct lifecycle *l, const struct lifecycle_profile *peer,
                          unsigned *ret_roles) {
    uint64_t id = lifecycle__standing_of(peer).etcd_member_id;
    *ret_roles = node_conversion_roles(&l->standing.etcd, id);
    return id != 0 && l->standing.etcd.count > 0;
}

static const char *find_outsider(const struct lifecycle *l) {
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct raft_member *member = raft_configuration_find(&l->members, l->peers[i].id);
        uint64_t etcd_id = l->peers[i].standing.etcd_member_id;
        if (etcd_id != 0 && !(node_conversion_roles(&l->standing.etcd, etcd_id) & NODE_ETCD_VOTER))
            continue;
        if (!member || member->rights == RAFT_LEARNER)
            return l->peers[i].name;
    }
    return "";
}

void lifecycle__tend_standing(struct lifecycle *l) {
    struct node_lineage *lineage = &l->status.lineage;
    if (!l->is_started || l->status.phase == LIFECYCLE_STOPPING)
        return;
    l->standing.is_standby = lifecycle__note(l, LIFECYCLE_NOTE_STANDBY).len > 0;
    advertise(l);
    bool is_incomplete =
        l->has_replica && l->standing.is_restored &&
        (l->standing.etcd.count == 0 || tolerance_count_voters(&l->members) < count_expected(l));
    lineage->voters_expected = is_incomplete ? count_expected(l) : 0;
    (void)snprintf(lineage->outsider, sizeof lineage->outsider, "%s",
                   is_incomplete ? find_outsider(l) : "");
    l->status.facts.source = l->standing.source;
    l->status.facts.voter_count =
        is_incomplete ? count_expected(l) : tolerance_count_voters(&l->members);
}
