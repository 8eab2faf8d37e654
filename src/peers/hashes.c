/* The state hashes that members send each other once a second. They have their own note, because
 * bytes at the end of a digest would be taken for its optional backup fields.
 *
 * The note has a u8 count, and a u64 index and a u64 hash for each. Later versions only append. */
#include "peers/internal.h"

#include "os/clock.h"

/* Older hashes no longer count: the peer may be down. */
#define HASHES_AGE_MS_MAX 10000

void peers_tell_hashes(struct peers *peers, const struct node_hashes *hashes) {
    uint8_t bytes[2 + NODE_HASH_LEVELS * 2 * sizeof(uint64_t)] = {PEERS_HASHES};
    struct wire_writer w = wire_writer_of(bytes + 2, sizeof bytes - 2);
    for (size_t level = 0; level < NODE_HASH_LEVELS; level++) {
        if (hashes->levels[level].index == 0)
            continue;
        bytes[1]++;
        wire_put_u64(&w, hashes->levels[level].index);
        wire_put_u64(&w, hashes->levels[level].hash);
    }
    CHECK(!w.has_failed);
    for (size_t i = 0; i < peers->peer_count; i++)
        if (peers_reaches(peers, peers->peers[i].id))
            peers__note(peers, peers->peers[i].id, bytes_of(bytes, 2 + w.len));
}

/* A malformed note changes nothing. */
void peers__take_hashes(struct peers_peer *peer, struct bytes bytes) {
    struct wire_reader r = wire_reader_of(bytes);
    struct node_hashes hashes = {0};
    for (size_t count = wire_get_u8(&r); count > 0; count--) {
        struct node_hash hash = {.index = wire_get_u64(&r)};
        hash.hash = wire_get_u64(&r);
        node_hashes_add(&hashes, hash);
    }
    if (r.has_failed)
        return;
    peer->hashes = hashes;
    peer->hashes_at_ms = clock_ms();
}

const struct node_hashes *peers_hashes(const struct peers *peers, raft_id id) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    bool is_recent =
        peer && peer->hashes_at_ms != 0 && clock_ms() - peer->hashes_at_ms <= HASHES_AGE_MS_MAX;
    return is_recent ? &peer->hashes : NULL;
}
