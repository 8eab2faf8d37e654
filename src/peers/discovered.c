/* Nodes found by gossip. They are dialled at the address that gossip knows, for as long as gossip
 * knows them. */
#include "peers/internal.h"

#include "os/logger.h"

#include <stdio.h>

/* How often the log says that an address is invalid. */
#define INVALID_LOG_MS 60000

const struct peers_finding *peers__finding(const struct peers *peers, raft_id id) {
    for (size_t i = 0; i < peers->found_count; i++)
        if (peers->found[i].id == id)
            return &peers->found[i];
    return NULL;
}

/* PEERS has this address, so it is already dialled. */
static bool is_target(const struct peers *peers, const char *address) {
    for (size_t i = 0; i < peers->config.target_count; i++)
        if (strcmp(peers->targets[i].address, address) == 0)
            return true;
    return false;
}

/* A dial that exists is kept, and follows to the new address. */
static void dial(struct peers *peers, struct peers_finding *finding) {
    struct peers_peer *peer = peers__peer_find(peers, finding->id);
    if (!finding->dial && peer) {
        finding->dial = peer->dial;
        peer->dial = NULL;
    }
    if (!finding->dial && !is_target(peers, finding->address))
        finding->dial = peers__dial(peers, finding->address);
    else if (finding->dial && rpc_dial_set_address(finding->dial, finding->address) != STATUS_OK)
        log_every(INVALID_LOG_MS, LOG_LEVEL_WARN, "cannot dial an address found by gossip",
                  log_hex("identity", finding->id), log_text("address", finding->address));
}

/* The new address may be that of a copy of the node. The handshake finds that out only while the
 * original stays connected. */
static void keep_connection(const struct peers *peers, struct peers_finding *finding) {
    if (finding->kept_dial || !peers_is_reached_at(peers, finding->id, finding->address))
        return;
    finding->kept_dial = finding->dial;
    finding->dial = NULL;
    memcpy(finding->kept_address, finding->address, sizeof finding->kept_address);
}

static void drop_kept_dial(struct peers_finding *finding) {
    rpc_dial_free(finding->kept_dial);
    finding->kept_dial = NULL;
}

void peers_found(void *context, raft_id id, const char *address) {
    struct peers *peers = context;
    struct peers_finding *finding = (struct peers_finding *)(uintptr_t)peers__finding(peers, id);
    if (finding && !finding->is_lost && strcmp(finding->address, address) == 0)
        return;
    if (!finding && peers->found_count == PEERS_FOUND_MAX)
        return;
    if (!finding) {
        finding = &peers->found[peers->found_count++];
        *finding = (struct peers_finding){.id = id};
    }
    if (strcmp(finding->address, address) != 0)
        keep_connection(peers, finding);
    snprintf(finding->address, sizeof finding->address, "%s", address);
    finding->is_lost = false;
    if (peers->server)
        dial(peers, finding);
}

void peers_lost(void *context, raft_id id) {
    struct peers *peers = context;
    struct peers_finding *finding = (struct peers_finding *)(uintptr_t)peers__finding(peers, id);
    if (finding)
        finding->is_lost = true;
}

void peers__found_tend(struct peers *peers) {
    for (size_t i = 0; i < peers->found_count; i++) {
        struct peers_finding *finding = &peers->found[i];
        if (finding->kept_dial && !peers_is_reached_at(peers, finding->id, finding->kept_address))
            drop_kept_dial(finding);
        if (!finding->is_lost || raft_configuration_find(&peers->members, finding->id))
            continue;
        rpc_dial_free(finding->dial);
        finding->dial = NULL;
    }
}

/* A member is still dialled: its peer takes over the dial. */
void peers_forget(void *context, raft_id id) {
    struct peers *peers = context;
    struct peers_finding *finding = (struct peers_finding *)(uintptr_t)peers__finding(peers, id);
    struct peers_peer *peer = peers__peer_find(peers, id);
    if (!finding)
        return;
    drop_kept_dial(finding);
    if (peer && raft_configuration_find(&peers->members, id))
        peer->dial = finding->dial;
    else
        rpc_dial_free(finding->dial);
    *finding = peers->found[--peers->found_count];
}

void peers__found_start(struct peers *peers) {
    for (size_t i = 0; i < peers->found_count; i++)
        dial(peers, &peers->found[i]);
}

void peers__found_stop(struct peers *peers) {
    for (size_t i = 0; i < peers->found_count; i++) {
        rpc_dial_free(peers->found[i].dial);
        drop_kept_dial(&peers->found[i]);
    }
    peers->found_count = 0;
}
