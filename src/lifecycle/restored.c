/* What a restored node stores and advertises, until its cluster has all its voters. */
#include "lifecycle/internal.h"

#define FLAG_CAN_WITNESS 1
#define FLAG_RESTORES_BACKUP 2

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

/* The standing is a byte of flags and the origin. Later versions may append more. */
struct lifecycle_standing lifecycle__standing_of(const struct lifecycle_profile *profile) {
    struct wire_reader r = wire_reader_of(profile->standing);
    uint8_t flags = wire_get_u8(&r);
    struct lifecycle_standing standing = {.origin = get_origin(&r),
                                          .can_witness = flags & FLAG_CAN_WITNESS,
                                          .restores_backup = flags & FLAG_RESTORES_BACKUP};
    take_digest(&standing, profile->digest);
    return standing;
}

static void advertise(struct lifecycle *l) {
    const struct lifecycle_standing *own = &l->standing;
    struct wire_writer w = wire_writer_of(l->advertised, sizeof l->advertised);
    wire_put_u8(&w, (uint8_t)((own->can_witness ? FLAG_CAN_WITNESS : 0) |
                              (own->restores_backup ? FLAG_RESTORES_BACKUP : 0)));
    put_origin(&w, &own->origin);
    CHECK(!w.has_failed);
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

/* ---- This node ------------------------------------------------------------------------------- */

/* Both notes begin with the digest. The origin follows in one of them. */
static enum lifecycle_note note_of(const struct lifecycle_standing *standing) {
    return standing->origin.family != 0 ? LIFECYCLE_NOTE_RELATED : LIFECYCLE_NOTE_RESTORED;
}

static void read_standing(struct lifecycle *l) {
    struct bytes related = lifecycle__note(l, LIFECYCLE_NOTE_RELATED);
    struct wire_reader r =
        wire_reader_of(related.len > 0 ? related : lifecycle__note(l, LIFECYCLE_NOTE_RESTORED));
    take_digest(&l->standing, wire_get(&r, LIFECYCLE_DIGEST_BYTES));
    l->standing.origin = get_origin(&r);
    l->standing.can_witness =
        !l->standing.is_restored && (!l->is_given_up || PLANTED(witness_after_giving_up));
    l->standing.restores_backup =
        l->config.restores_backup && !l->config.joins_existing && !l->is_given_up;
}

static bool has_never_run(const struct lifecycle *l) {
    return l->last_index < l->first_index && l->members.count == 1 &&
           l->members.index == l->last_index;
}

/* A restore makes a cluster of one. The node leaves that one if it expects others. */
void lifecycle__open_restored(struct lifecycle *l) {
    read_standing(l);
    if (PLANTED(forced_hides_state) && l->config.forces_new_cluster)
        l->standing = (struct lifecycle_standing){0};
    advertise(l);
    if (!l->standing.is_restored || !has_never_run(l))
        return;
    if (l->config.expect < 2 || l->config.forces_new_cluster)
        return;
    if (PLANTED(recovered_serves_at_once) && l->standing.origin.family != 0)
        return;
    l->status.cluster_id = 0;
    l->members = (struct raft_configuration){0};
    lifecycle__ask(l, LIFECYCLE_ACTION_DETACH);
}

bool lifecycle__is_left_behind(const struct lifecycle *l, const struct raft_configuration *applied,
                               const struct raft_configuration *newest) {
    return applied->count == 1 && applied->members[0].id == l->self &&
           applied->index + 1 == l->first_index && applied->index != newest->index;
}

/* Otherwise a later restore of the same data would join this cluster, and so be undone. */
void lifecycle__follow_restored(struct lifecycle *l, const struct raft_configuration *applied) {
    size_t voters = 0;
    for (size_t i = 0; i < applied->count; i++)
        voters += applied->members[i].rights != RAFT_LEARNER;
    if (!l->standing.is_restored || voters < l->config.expect)
        return;
    lifecycle__write_note(l, note_of(&l->standing), (struct bytes){0});
    l->standing = (struct lifecycle_standing){0};
    advertise(l);
}

/* The leader of a restored cluster makes a voter of each node that advertises its digest. A node
 * that has set its own restore aside is one of them, although it joins blank. So is every node
 * that comes to a leader with BACKUP_RESTORE=auto, because no operator will add it. */
void lifecycle__adopt_restored(struct lifecycle *l, const struct lifecycle_known *peer) {
    uint8_t memory[LIFECYCLE_DIGEST_BYTES + LIFECYCLE_STANDING_BYTES];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    bool is_entitled = l->is_given_up || peer->standing.restores_backup;
    bool is_newcomer = l->has_replica && !l->status.has_been_member && !l->standing.is_restored;
    if (!is_entitled || !is_newcomer || peer->cluster_id != l->status.cluster_id ||
        !peer->standing.is_restored)
        return;
    l->standing = peer->standing;
    wire_put(&w, l->standing.digest, sizeof l->standing.digest);
    if (l->standing.origin.family != 0)
        put_origin(&w, &l->standing.origin);
    lifecycle__write_note(l, note_of(&l->standing), bytes_of(memory, w.len));
    advertise(l);
}
