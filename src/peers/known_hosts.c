#include "peers/known_hosts.h"

#include "base/address.h"
#include "os/perimeter.h"
#include "peers/internal.h"
#include "resolver/resolver.h"

/* Dialling a name keeps its addresses in the resolver's cache. */
static void add(struct perimeter_hosts *hosts, const char *text) {
    struct address address;
    struct resolver_result found;
    if (resolver_is_name(text)) {
        resolver_get(text, &found);
        for (size_t i = 0; i < found.count; i++)
            perimeter_hosts_add(hosts, ip_parse(found.ips[i]));
    } else if (address_split(text, &address)) {
        perimeter_hosts_add(hosts, ip_parse(address.host));
    }
}

void peers__known_hosts_tell(const struct peers *peers) {
    struct perimeter_hosts hosts = {0};
    if (!peers->config.perimeter)
        return;
    for (size_t i = 0; i < peers->config.target_count; i++)
        add(&hosts, peers->targets[i].address);
    for (size_t i = 0; i < peers->listed_count; i++)
        add(&hosts, peers->listed[i].address);
    for (size_t i = 0; i < peers->peer_count; i++) {
        const struct peers_peer *peer = &peers->peers[i];
        if (raft_configuration_find(&peers->members, peer->id) ||
            raft_configuration_find(peers->newest, peer->id))
            add(&hosts, peer->address);
    }
    perimeter_set_hosts(peers->config.perimeter, PERIMETER_MEMBERS, &hosts);
}
