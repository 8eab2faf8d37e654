/* The URLs, addresses and IDs under which others know this node. */
#include "server/internal.h"

void server__make_profile(struct server *s) {
    const struct settings *settings = s->settings;
    struct peers_profile *profile = &s->profile;
    _Static_assert(sizeof settings->advertise_peer_urls <= sizeof profile->peer_urls, "they fit");
    if (settings->advertise_peer_address[0] != '\0')
        memcpy(s->peer_address, settings->advertise_peer_address, sizeof s->peer_address);
    if (s->peer_address[0] != '\0' && s->address[0] != ':')
        memcpy(profile->client_address, s->address, sizeof profile->client_address);
    memcpy(profile->peer_urls, settings->advertise_peer_urls, SETTINGS_LIST_BYTES_MAX);
    memcpy(profile->client_urls, settings->advertise_client_urls, SETTINGS_LIST_BYTES_MAX);
    urls_sort(profile->peer_urls); /* as etcd lists them */
    urls_sort(profile->client_urls);
}

const char *server__peer_address(const struct server *s) {
    return s->peer_address[0] != '\0' ? s->peer_address : s->address;
}

/* A node that joins learns its ID from the log, and must not report another one until then. */
void server__fill_etcd_member(const struct server *s, struct node_status *status) {
    bool is_joining =
        s->settings->joins_existing && !lifecycle_status(s->lifecycle)->has_been_member;
    status->member_id = is_joining ? 0 : members_etcd_id(s->members, status->identity);
    status->leader_member_id = members_etcd_id(s->members, status->leader);
    const struct lifecycle_profile own = {
        .standing = {s->profile.standing, s->profile.standing_len}};
    unsigned roles =
        0; /* a voter of a converted cluster is a learner only until it has caught up */
    if (status->role == NODE_LEARNER)
        (void)lifecycle_etcd_roles(s->lifecycle, &own, &roles);
    status->is_etcd_learner =
        status->role == NODE_LEARNER && !is_joining && !(roles & NODE_ETCD_VOTER) &&
        !health_awaits_promotion(status, replica_configuration(s->replica),
                                 members_is_to_vote(s->members, status->identity),
                                 s->status.awaits_promotion);
}
