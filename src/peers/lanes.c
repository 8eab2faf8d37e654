/* Which connection carries what. Two nodes dial each other, so each can send on two TCP streams:
 *
 *   control lane  the connection that the sender dialed: heartbeats, votes, read indexes, notes
 *   bulk lane     the connection that the sender accepted: appends and large forwarded writes
 *
 * The receiver of the bulk lane is a gRPC client, whose flow-control window is large without
 * enlarging those of the server's clients. Nodes of all versions receive on both connections. */
#include "kv/kv.h"
#include "peers/internal.h"

/* Only the dialing side notices a dead connection quickly. But it sends a ping every second, so an
 * accepted connection is not used once it has been silent this much longer than its peer. */
#define SILENT_MS_MAX 3000

struct peers_link *peers__link_bulk(const struct peers *peers, raft_id id) {
    struct peers_link *link;
    LIST_FOREACH (link, &peers->links, link)
        if (!link->is_ended && link->handshake.peer == id && link->is_seen &&
            link->handshake.state == HANDSHAKE_OPEN && rpc_link_is_incoming(link->rpc) &&
            link->peer->heard_ms <= link->heard_at_ms + SILENT_MS_MAX)
            return link;
    return peers__link_open(peers, id);
}

/* A response returns on the connection of its request. So a read goes out on the bulk lane while
 * that is free, and its response does not wait behind the leader's appends. */
struct rpc_link *peers_link_for(const struct peers *peers, raft_id id,
                                const struct kv_request *request, const struct rpc_call *call) {
    const struct peers_link *bulk = peers__link_bulk(peers, id);
    if (!bulk)
        return NULL;
    bool is_bulk = rpc_link_request_is_large(call) ||
                   (!kv_request_is_write(request) && !rpc_link_has_large_request(bulk->rpc));
    return is_bulk ? bulk->rpc : peers_link(peers, id);
}

size_t peers_links_without_bbr(const struct peers *peers) {
    const struct peers_link *link;
    size_t count = 0;
    LIST_FOREACH (link, &peers->links, link)
        count += link->is_seen && rpc_link_lacks_bbr(link->rpc);
    return count;
}
