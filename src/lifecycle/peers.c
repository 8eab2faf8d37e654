/* The connected nodes. */
#include "lifecycle/internal.h"

/* Returns the peer's index in `peers`, or peer_count if the peer is not connected. */
static size_t place_of(const struct lifecycle *l, raft_id id) {
    size_t place = 0;
    while (place < l->peer_count && l->peers[place].id != id)
        place++;
    return place;
}

const struct lifecycle_known *lifecycle__peer(const struct lifecycle *l, raft_id id) {
    size_t place = place_of(l, id);
    return place < l->peer_count ? &l->peers[place] : NULL;
}

/* A restored node can join only a cluster that has all of its data, so bootstrap learns of no
 * other. */
static enum status introduce(struct lifecycle *l, const struct lifecycle_known *peer) {
    bool is_hidden = l->standing.is_restored && l->status.cluster_id == 0 &&
                     !lifecycle__may_yield(l, &peer->standing);
    const struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_CONNECTED,
                                          .connected = {peer->id, peer->name,
                                                        is_hidden ? 0 : peer->cluster_id}};
    return lifecycle__tell_bootstrap(l, event);
}

enum status lifecycle__connected(struct lifecycle *l, const struct lifecycle_peer *peer) {
    size_t place = place_of(l, peer->id);
    if (place == BOOTSTRAP_NODES_MAX)
        return STATUS_OVERLOAD;
    l->peer_count += place == l->peer_count;
    struct lifecycle_known *known = &l->peers[place];
    *known = (struct lifecycle_known){.id = peer->id,
                                      .cluster_id = peer->cluster_id,
                                      .standing = lifecycle__standing_of(&peer->profile)};
    (void)snprintf(known->name, sizeof known->name, "%s", peer->name);
    if (peer->cluster_id != 0)
        l->met_id = peer->cluster_id;
    lifecycle__adopt_restored(l, known);
    return introduce(l, known);
}

/* Bootstrap waits for an unreachable member until its name returns. Without BACKUP_RESTORE=off the
 * archive says whether members may survive, and a new machine may have a new name. */
static void forget_cluster(struct lifecycle *l, struct lifecycle_known peer) {
    peer.cluster_id = 0;
    if (l->config.restores_backup && !l->standing.is_restored && lifecycle__seeks_cluster(l))
        (void)introduce(l, &peer); /* bootstrap already knows this peer */
}

enum status lifecycle__disconnected(struct lifecycle *l, raft_id id) {
    size_t place = place_of(l, id);
    if (place < l->peer_count) {
        forget_cluster(l, l->peers[place]);
        l->peers[place] = l->peers[--l->peer_count];
    }
    return lifecycle__tell_bootstrap(l,
                                     (struct bootstrap_event){.kind = BOOTSTRAP_EVENT_DISCONNECTED,
                                                              .disconnected = id});
}
