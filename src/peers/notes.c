/* Notes between nodes: small messages beside Raft's, whose first byte is an enum peers_note. */
#include "base/wire.h"
#include "peers/internal.h"

void peers__link_note(struct peers_link *link, struct bytes bytes) {
    if (rpc_link_send_bytes(link->rpc, RPC_BYTES_NOTE, bytes) != STATUS_OK)
        link->peers->dropped_total++;
}

void peers__link_note_u64(struct peers_link *link, enum peers_note note, uint64_t value) {
    uint8_t bytes[9];
    struct wire_writer w = wire_writer_of(bytes, sizeof bytes);
    wire_put_u8(&w, (uint8_t)note);
    wire_put_u64(&w, value);
    peers__link_note(link, bytes_of(bytes, w.len));
}

void peers__link_tell(struct peers_link *link) {
    const struct peers *peers = link->peers;
    if (link->is_ended || !link->is_seen)
        return;
    rpc_link_trust(link->rpc, peers__trusts(peers, link->handshake.peer));
    if (!peers->are_committed)
        return;
    if (link->handshake.state == HANDSHAKE_BOOTSTRAP)
        peers__link_note_u64(link, PEERS_INVITE, peers->config.identity->cluster_id);
    if (link->handshake.state != HANDSHAKE_OPEN)
        return;
    peers__vouch(link);
    if (!raft_configuration_find(&peers->members, link->handshake.peer))
        peers__link_note_u64(link, PEERS_OUTSIDE, peers->members.index);
}

void peers__take_note(struct peers_link *link, struct bytes bytes) {
    const struct peers_handlers *handlers = &link->peers->config.handlers;
    struct wire_reader r = wire_reader_of(bytes);
    uint8_t note = wire_get_u8(&r);
    if (note == PEERS_MEMBERS)
        peers__take_members(link, bytes_of(r.data, r.len));
    else if (note == PEERS_HELD)
        peers__take_held(link, bytes_of(r.data, r.len));
    else if (note == PEERS_RELAYED)
        peers__take_relayed(link, bytes_of(r.data, r.len));
    else
        peers__take_talk(link, note, bytes_of(r.data, r.len));
    uint64_t value = wire_get_u64(&r);
    if (r.has_failed)
        return;
    if (note == PEERS_INVITE && link->handshake.state == HANDSHAKE_BOOTSTRAP)
        handlers->on_invited(handlers->context, value);
    bool is_of_member = note == PEERS_OUTSIDE || note == PEERS_REMOVED || note == PEERS_WANT;
    if (!is_of_member || link->handshake.state != HANDSHAKE_OPEN ||
        !peers_trusts(link->peers, link->handshake.peer))
        return;
    if (note == PEERS_OUTSIDE)
        handlers->on_outside(handlers->context, value);
    else if (note == PEERS_REMOVED)
        handlers->on_removed(handlers->context, value);
    else
        handlers->on_wanted(handlers->context, link->handshake.peer, value);
}
