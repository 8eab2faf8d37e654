/* What nodes advertise. It is the first note of a connection. The note has five byte strings: peer
 * URLs, client URLs, client address, the digest of a restored snapshot, and the standing. Later
 * versions may append more. */
#include "peers/internal.h"

void peers__profile_send(struct peers_link *link) {
    const struct peers_profile *own = link->peers->config.profile;
    uint8_t memory[sizeof *own + 32];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    if (!own)
        return;
    wire_put_u8(&w, PEERS_PROFILE);
    wire_put_bytes(&w, bytes_of_text(own->peer_urls));
    wire_put_bytes(&w, bytes_of_text(own->client_urls));
    wire_put_bytes(&w, bytes_of_text(own->client_address));
    wire_put_bytes(&w, bytes_of(own->restored_digest, own->is_restored ? SHA256_BYTES : 0));
    wire_put_bytes(&w, bytes_of(own->standing, own->standing_len));
    CHECK(!w.has_failed);
    peers__link_note(link, bytes_of(memory, w.len));
}

void peers_send_profile(struct peers *peers) {
    struct peers_link *link;
    LIST_FOREACH (link, &peers->links, link)
        if (!link->is_ended && link->is_seen)
            peers__profile_send(link);
}

void peers__profile_take(struct peers_peer *peer, struct bytes bytes) {
    struct wire_reader r = wire_reader_of(bytes);
    struct peers_profile profile = {0};
    wire_get_long_text(&r, profile.peer_urls, sizeof profile.peer_urls);
    wire_get_long_text(&r, profile.client_urls, sizeof profile.client_urls);
    wire_get_long_text(&r, profile.client_address, sizeof profile.client_address);
    struct bytes digest = wire_get_bytes(&r);
    struct bytes standing = wire_get_bytes(&r);
    if (r.has_failed)
        return;
    if (standing.len > 0) {
        profile.standing_len = least(standing.len, sizeof profile.standing);
        memcpy(profile.standing, standing.data, profile.standing_len);
    }
    profile.is_restored = digest.len == SHA256_BYTES;
    if (profile.is_restored)
        memcpy(profile.restored_digest, digest.data, digest.len);
    peer->profile = profile;
    peer->has_profile = true;
}

const struct peers_profile *peers_profile(const struct peers *peers, raft_id id) {
    if (id == peers->self.id)
        return peers->config.profile;
    for (size_t i = 0; i < peers->peer_count; i++)
        if (peers->peers[i].id == id && peers->peers[i].has_profile)
            return &peers->peers[i].profile;
    return NULL;
}

const char *peers_client_address(const struct peers *peers, raft_id id) {
    const struct peers_profile *profile = peers_profile(peers, id);
    return profile && profile->client_address[0] != '\0' ? profile->client_address
                                                         : peers_address(peers, id);
}

bool peers_is_restored_alike(const struct peers *peers, raft_id id) {
    const struct peers_profile *own = peers->config.profile, *other = peers_profile(peers, id);
    return own && other && own->is_restored && other->is_restored &&
           memcmp(own->restored_digest, other->restored_digest, SHA256_BYTES) == 0;
}
