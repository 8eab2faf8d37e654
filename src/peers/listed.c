/* Dials the peer URLs in the member list. They lead to members that have not started yet, that have
 * moved, or whose first URL cannot be reached from here. */
#include "peers/internal.h"

#include <strings.h>

bool peers__is_listed(const struct peers *peers, const char *address) {
    for (size_t i = 0; i < peers->listed_count; i++)
        if (strcasecmp(peers->listed[i].address, address) == 0)
            return true;
    return false;
}

static bool is_dialled(const struct peers *peers, const char *address) {
    for (size_t i = 0; i < peers->config.target_count; i++)
        if (strcasecmp(peers->targets[i].address, address) == 0)
            return true;
    for (size_t i = 0; i < peers->peer_count; i++)
        if (peers->peers[i].dial && strcasecmp(peers->peers[i].address, address) == 0)
            return true;
    return peers__is_listed(peers, address);
}

static void drop_unlisted(struct peers *peers, const char *const *lists, size_t count) {
    for (size_t at = peers->listed_count; at-- > 0;) {
        bool is_kept = false;
        for (size_t i = 0; i < count && !is_kept; i++)
            is_kept = urls_have_address(lists[i], peers->listed[at].address);
        if (is_kept)
            continue;
        rpc_dial_free(peers->listed[at].dial);
        peers->listed[at] = peers->listed[--peers->listed_count];
    }
}

static void dial_list(struct peers *peers, const char *list) {
    struct url url;
    while (peers->listed_count < PEERS_LISTED_MAX && url_take(&list, &url)) {
        if (is_dialled(peers, url.address))
            continue;
        struct peers_listed *listed = &peers->listed[peers->listed_count++];
        memcpy(listed->address, url.address, sizeof listed->address);
        listed->dial = peers__dial(peers, url.address);
    }
}

void peers_dial_urls(struct peers *peers, const char *const *lists, size_t count) {
    drop_unlisted(peers, lists, count);
    for (size_t i = 0; i < count; i++)
        dial_list(peers, lists[i]);
}

bool peers_is_reached_at(const struct peers *peers, raft_id id, const char *address) {
    const struct peers_link *link;
    LIST_FOREACH (link, &peers->links, link)
        if (!link->is_ended && link->is_seen && link->peer->id == id &&
            !rpc_link_is_incoming(link->rpc) &&
            strcasecmp(rpc_link_dialled(link->rpc), address) == 0)
            return true;
    return false;
}

bool peers_is_target(const struct peers *peers, raft_id id) {
    const char *name = peers_name(peers, id);
    for (size_t i = 0; name && i < peers->config.target_count; i++)
        if (strcmp(peers->targets[i].name, name) == 0)
            return peers_is_reached_at(peers, id, peers->targets[i].address);
    return false;
}
