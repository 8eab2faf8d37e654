/* The connected nodes. */
#include "lifecycle/internal.h"

#include <stdio.h>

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

bool lifecycle__is_fellow(const struct lifecycle *l, const struct lifecycle_known *peer) {
    return peer->cluster_id == l->status.cluster_id &&
           raft_configuration_find(&l->members, peer->id) != NULL;
}

bool lifecycle__is_expected(const struct lifecycle *l, const struct lifecycle_known *peer) {
    for (size_t i = 0; i < l->config.name_count; i++)
        if (strcmp(l->names[i], peer->name) == 0)
            return true;
    return l->config.name_count == 0 || peer->standing.etcd.count > 0 ||
           (peer->standing.is_restored && peer->standing.voter_count > l->config.expect);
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
        l->restore.met_id = peer->cluster_id;
    lifecycle__adopt_restored(l, known);
    return lifecycle__introduce(l, known);
}

/* Bootstrap waits for an unreachable member until its name returns. With BACKUP_RESTORE=auto the
 * archive says whether members may survive, and a new machine may have a new name. */
static void forget_cluster(struct lifecycle *l, struct lifecycle_known peer) {
    peer.cluster_id = 0;
    if (l->config.restores_backup && !l->standing.is_restored && lifecycle__seeks_cluster(l))
        (void)lifecycle__introduce(l, &peer); /* bootstrap already knows this peer */
}

enum status lifecycle__disconnected(struct lifecycle *l, raft_id id) {
    size_t place = place_of(l, id);
    if (place < l->peer_count)
        forget_cluster(l, l->peers[place]);
    if (place < l->peer_count)
        l->peers[place] = l->peers[--l->peer_count];
    return lifecycle__tell_bootstrap(l,
                                     (struct bootstrap_event){.kind = BOOTSTRAP_EVENT_DISCONNECTED,
                                                              .disconnected = id});
}
