/* Whose messages count. A connection proves which identity sends, but anybody can make an identity,
 * and each node tells its cluster's id to whoever asks. So without GOSSIP_KEY or TLS_NAME to keep
 * strangers away, Raft messages, snapshots and statements about this node's membership count only
 * if they come from members. A member is whoever is in this node's own log, or in a later
 * configuration that another member reports and that this node has yet to receive. Such reports are
 * signed, so that they count when their sender is gone (voucher.c). A node that knows no members
 * yet accepts everybody of the cluster that it joined. */
#include "peers/internal.h"

#include "base/wire.h"
#include "os/logger.h"

/* How often the log says that a non-member is ignored. */
#define STRANGER_LOG_MS 10000

/* The newest voucher; an empty one unless it is ahead of the committed configuration that this node
 * knows. */
static const struct voucher *vouched(const struct peers *peers) {
    static const struct voucher none;
    const struct vouchers *kept = &peers->vouchers;
    const struct voucher *newest = kept->count > 0 ? &kept->list[kept->count - 1] : &none;
    return peers->are_committed && newest->index <= peers->members.index ? &none : newest;
}

static bool is_vouched(const struct peers *peers, raft_id id) {
    const struct voucher *voucher = vouched(peers);
    for (size_t i = 0; i < voucher->count; i++)
        if (voucher->ids[i] == id)
            return true;
    return false;
}

bool peers__trusts(const struct peers *peers, raft_id id) {
    return peers->config.is_guarded || peers->newest->count == 0 ||
           raft_configuration_find(peers->newest, id) != NULL ||
           raft_configuration_find(&peers->members, id) != NULL || is_vouched(peers, id);
}

bool peers_trusts(struct peers *peers, raft_id id) {
    if (peers__trusts(peers, id))
        return true;
    peers->memory.refused_messages_total++;
    log_every(STRANGER_LOG_MS, LOG_LEVEL_WARN,
              "ignoring messages from a node that is not a known member", log_hex("identity", id));
    return false;
}

size_t peers_trusted(const struct peers *peers, raft_id ids[static PEERS_TRUSTED_MAX]) {
    const struct voucher *voucher = vouched(peers);
    size_t count = 0;
    if (peers->config.is_guarded || peers->newest->count == 0)
        return 0;
    for (size_t i = 0; i < peers->newest->count; i++)
        ids[count++] = peers->newest->members[i].id;
    for (size_t i = 0; i < voucher->count; i++)
        ids[count++] = voucher->ids[i];
    return count;
}

void peers_follow(struct peers *peers, const struct raft_configuration *newest) {
    peers->newest = newest;
    peers->detours.members = newest;
}

/* ---- Reports of members ---------------------------------------------------------------------- */

static void pass_on(struct peers_link *link, const struct voucher *voucher) {
    uint8_t bytes[1 + VOUCHER_BYTES_MAX];
    struct wire_writer w = wire_writer_of(bytes, sizeof bytes);
    wire_put_u8(&w, PEERS_MEMBERS);
    peers__voucher_put(&w, voucher);
    peers__link_note(link, bytes_of(bytes, w.len));
}

void peers__vouch(struct peers_link *link) {
    const struct peers *peers = link->peers;
    const struct raft_configuration *members = &peers->members;
    struct voucher own = {.index = members->index, .count = members->count};
    for (size_t i = 0; i < members->count; i++)
        own.ids[i] = members->members[i].id;
    proof_sign_voucher(&peers->proof, peers->self.cluster_id, &own);
    pass_on(link, &own);
}

void peers__vouchers_pass_on(struct peers_link *link) {
    const struct vouchers *kept = &link->peers->vouchers;
    for (size_t i = 0; i < kept->count; i++)
        pass_on(link, &kept->list[i]);
}

void peers__vouchers_relay(struct peers *peers) {
    struct peers_link *link;
    if (!peers->vouchers.is_to_relay)
        return;
    peers->vouchers.is_to_relay = false;
    LIST_FOREACH (link, &peers->links, link)
        if (!link->is_ended && link->handshake.state == HANDSHAKE_OPEN)
            peers__vouchers_pass_on(link);
}

static void vouchers_changed(struct peers *peers) {
    struct peers_link *link;
    peers->vouchers.is_to_relay = true;
    peers__vouchers_write(peers); /* what changes meanwhile is written by peers_tend() */
    LIST_FOREACH (link, &peers->links, link)
        if (!link->is_ended && link->is_seen)
            rpc_link_trust(link->rpc, peers__trusts(peers, link->handshake.peer));
}

/* A node that knows no members cannot check the signer, so it only holds the voucher in memory. */
void peers__take_members(struct peers_link *link, struct bytes bytes) {
    struct peers *peers = link->peers;
    bool knows_members = peers->newest->count > 0;
    struct vouchers *kept = knows_members ? &peers->vouchers : &link->offered;
    struct wire_reader r = wire_reader_of(bytes);
    struct voucher voucher;
    if (link->handshake.state != HANDSHAKE_OPEN || !peers__voucher_get(&r, &voucher) ||
        !wire_reader_is_done(&r))
        return;
    if (!peers__voucher_is_newer(kept, &voucher) || voucher.from == peers->self.id ||
        !peers__trusts(peers, voucher.from) ||
        !proof_check_voucher(peers->self.cluster_id, &voucher))
        return;
    peers__voucher_keep(kept, &voucher);
    if (knows_members)
        vouchers_changed(peers);
    else if (voucher.from == peers->leader && voucher.from == link->handshake.peer)
        peers__adopt_vouchers(link); /* a snapshot may arrive before the leader's next message */
}

/* The start of the log names the founders, who may all be gone. So a new node takes the vouchers of
 * its leader, which sends it the log. They replace those of any earlier sender. */
void peers__adopt_vouchers(const struct peers_link *link) {
    struct peers *peers = link->peers;
    struct vouchers *kept = &peers->vouchers;
    const struct vouchers *offered = &link->offered;
    size_t size = offered->count * sizeof offered->list[0];
    raft_id sender = link->handshake.peer;
    bool may_lead = peers->leader == 0 || peers->leader == sender;
    /* On a second connection, a heartbeat can overtake the vouchers. The sender's own is last. */
    bool is_incomplete = peers__voucher_find(kept, sender) && !peers__voucher_find(offered, sender);
    if (peers->newest->count > 0 || !may_lead || is_incomplete ||
        (kept->count == offered->count && memcmp(kept->list, offered->list, size) == 0))
        return;
    memcpy(kept->list, offered->list, size);
    kept->count = offered->count;
    kept->is_dirty = true;
    vouchers_changed(peers);
}
