/* What differs for a restored node. It advertises the digest of its state until its cluster has all
 * its voters. */
#include "lifecycle/internal.h"

bool lifecycle__is_restored(const struct lifecycle *l) {
    return lifecycle__note(l, LIFECYCLE_NOTE_RESTORED).len == LIFECYCLE_DIGEST_BYTES;
}

bool lifecycle__is_detached(const struct lifecycle *l) {
    return lifecycle__is_restored(l) && l->status.cluster_id == 0;
}

bool lifecycle__is_alike(const struct lifecycle *l, const struct lifecycle_known *peer) {
    return peer->is_restored && bytes_equal(bytes_of(peer->digest, sizeof peer->digest),
                                            lifecycle__note(l, LIFECYCLE_NOTE_RESTORED));
}

static void advertise(struct lifecycle *l) {
    lifecycle__do(l,
                  (struct lifecycle_action){.kind = LIFECYCLE_ACTION_ADVERTISE,
                                            .digest = lifecycle__note(l, LIFECYCLE_NOTE_RESTORED)});
}

static bool has_never_run(const struct lifecycle *l) {
    return l->last_index < l->first_index && l->members.count == 1 &&
           l->members.index == l->last_index;
}

/* A restore makes a cluster of one. The node leaves that one if it expects others. */
void lifecycle__open_restored(struct lifecycle *l) {
    if (!lifecycle__is_restored(l))
        return;
    advertise(l);
    if (l->config.expect < 2 || l->config.forces_new_cluster || !has_never_run(l))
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
    if (!lifecycle__is_restored(l) || voters < l->config.expect)
        return;
    lifecycle__write_note(l, LIFECYCLE_NOTE_RESTORED, (struct bytes){0});
    advertise(l);
}
