#include "peers/peers.h"

#include "base/plant.h"
#include "os/clock.h"
#include "os/logger.h"
#include "peers/internal.h"
#include "peers/known_hosts.h"

#include <stdio.h>
#include <stdlib.h>

/* The shortest keepalive interval; otherwise it is half an election timeout. A dead connection is
 * noticed within two intervals: one until the keepalive, one to wait for its answer. */
#define KEEPALIVE_MS_MIN 1000

/* How often the log says that an address is invalid. */
#define INVALID_LOG_MS 60000

static bool find_start(void *context, uint64_t counter, uint64_t *ret_nonce) {
    struct peers *peers = context;
    return store_log_start_nonce(peers->config.log, counter, ret_nonce) == STATUS_OK;
}

enum status peers_new(const struct peers_config *config, struct peers **ret_peers) {
    struct peers *peers = calloc(1, sizeof *peers);
    CHECK(config->target_count <= MEMBERS_MAX);
    if (!peers)
        return STATUS_NO_MEMORY;
    peers->config = *config;
    for (size_t i = 0; i < config->target_count; i++)
        peers->targets[i] = config->targets[i];
    peers->config.targets = peers->targets;
    peers->members = config->members;
    peers->newest = &peers->members;
    peers->proof = (struct proof_self){.identity = config->identity, .keys = config->keys};
    snprintf(peers->label, sizeof peers->label, "%s", config->label);
    peers->self = (struct handshake_self){
        .id = config->identity->id,
        .cluster_id = config->identity->cluster_id,
        .current = {.counter = config->identity->start_counter,
                    .nonce = config->identity->start_nonce},
        .last_index = config->last_index,
        .find_start = find_start,
        .context = peers,
    };
    LIST_INIT(&peers->links);
    STAILQ_INIT(&peers->stuck_notes);
    start_history_init(&peers->memory);
    peers__detours_init(peers);
    start_inquiry_begin(&peers->inquiry, &peers->memory, &peers->members, peers->self.id,
                        config->election_ms);
    peers->started_ms = clock_ms();
    enum status status = peers__peers_load(peers);
    if (status == STATUS_OK)
        status = peers__vouchers_load(peers);
    if (status != STATUS_OK) {
        free(peers);
        return status;
    }
    peers__known_hosts_tell(peers);
    *ret_peers = peers;
    return STATUS_OK;
}

void peers_free(struct peers *peers) {
    if (!peers)
        return;
    CHECK(LIST_EMPTY(&peers->links));
    if (peers->detours.knocked != 0)
        (void)rpc_knock_end(&peers->knock); /* nobody waits for the result any more */
    peers__notes_drop(peers);
    free(peers);
}

/* ---- Dialling -------------------------------------------------------------------------------- */

struct rpc_dial *peers__dial(struct peers *peers, const char *address) {
    uint64_t keepalive_ms = peers->config.election_ms / 2;
    struct rpc_dial *made = NULL;
    struct rpc_dial_config config = {.address = address};
    config.keepalive_ms = keepalive_ms > KEEPALIVE_MS_MIN ? keepalive_ms : KEEPALIVE_MS_MIN;
    config.keepalive_timeout_ms = config.keepalive_ms;
    enum status status = rpc_dial_new(peers->server, &config, &made);
    if (status != STATUS_OK)
        log_warn("cannot dial", log_text("address", address), log_status("status", status));
    return made;
}

void peers_start(struct peers *peers, struct rpc_server *server) {
    peers->server = server;
    for (size_t i = 0; i < peers->config.target_count; i++)
        peers->dials[i] = peers__dial(peers, peers->config.targets[i].address);
    peers__found_start(peers);
}

void peers_stop(struct peers *peers) {
    if (!peers || !peers->server)
        return;
    for (size_t i = 0; i < peers->config.target_count; i++)
        rpc_dial_free(peers->dials[i]);
    for (size_t i = 0; i < peers->peer_count; i++)
        rpc_dial_free(peers->peers[i].dial);
    peers__found_stop(peers);
    peers_dial_urls(peers, NULL, 0);
    struct peers_link *link;
    LIST_FOREACH (link, &peers->links, link) {
        link->is_ended = true;
        rpc_link_cancel(link->rpc);
    }
    peers->server = NULL;
}

/* A member that PEERS does not name, or names with another address, is dialled at the address that
 * it reports. */
static bool is_to_dial(const struct peers *peers, const struct peers_peer *peer) {
    bool is_member = raft_configuration_find(&peers->members, peer->id) != NULL;
    bool is_target = false;
    for (size_t i = 0; i < peers->config.target_count; i++)
        is_target = is_target || strcmp(peers->config.targets[i].name, peer->name) == 0;
    return is_member && !is_target && !peer->dial && peer->address[0] != '\0' &&
           !peers__finding(peers, peer->id) && !peers__is_listed(peers, peer->address);
}

/* A peer that has moved reports its new address on the connections that it dials. */
static void follow(const struct peers_peer *peer) {
    if (rpc_dial_set_address(peer->dial, peer->address) != STATUS_OK)
        log_every(INVALID_LOG_MS, LOG_LEVEL_WARN, "cannot dial a peer's new address",
                  log_text("peer", peer->name), log_text("address", peer->address));
}

void peers_tend(struct peers *peers) {
    for (size_t i = 0; i < peers->peer_count; i++) {
        struct peers_peer *peer = &peers->peers[i];
        if (is_to_dial(peers, peer))
            peer->dial = peers__dial(peers, peer->address);
        else if (peer->dial)
            follow(peer);
    }
    peers__found_tend(peers);
    peers__known_hosts_tell(peers);
    peers__lost_tend(peers);
    peers__notes_retry(peers);
    peers__notes_tend(peers);
    peers__vouchers_write(peers);
    peers__vouchers_relay(peers);
}

/* ---- What this node is ----------------------------------------------------------------------- */

void peers_join(struct peers *peers, uint64_t cluster_id) {
    struct peers_link *link;
    peers->self.cluster_id = cluster_id;
    for (size_t i = 0; i < peers->peer_count; i++)
        detours_forget(&peers->detours, peers->peers[i].id);
    LIST_FOREACH (link, &peers->links, link) {
        if (link->is_ended)
            continue;
        link->is_ended = true;
        rpc_link_close(link->rpc);
    }
}

/* Who is removed gets no more of the log, and may never have got any. So it is told. Not by older
 * configurations, as when this node follows its log after a start: it may be a member again. */
static void tell_removed(struct peers *peers, const struct raft_configuration *before) {
    struct peers_link *link;
    if (peers->newest->index != peers->members.index)
        return;
    LIST_FOREACH (link, &peers->links, link) {
        raft_id id = link->handshake.peer;
        bool is_open = !link->is_ended && link->handshake.state == HANDSHAKE_OPEN;
        if (is_open && raft_configuration_find(before, id) &&
            !raft_configuration_find(&peers->members, id))
            peers__link_note_u64(link, PEERS_REMOVED, peers->members.index);
    }
}

void peers_set_configuration(struct peers *peers, const struct raft_configuration *configuration) {
    const struct raft_configuration before = peers->members;
    struct peers_link *link;
    peers->members = *configuration;
    peers->are_committed = true;
    LIST_FOREACH (link, &peers->links, link)
        peers__link_tell(link);
    tell_removed(peers, &before);
}

/* ---- Sending --------------------------------------------------------------------------------- */

static bool may_speak(struct peers *peers) {
    if (PLANTED(speak_early))
        return true;
    return start_history_may_speak(&peers->memory, &peers->members, peers->config.identity->id,
                                   clock_ms() - peers->started_ms, peers->config.election_ms);
}

void peers__send_to(struct peers *peers, raft_id hop, const struct raft_message *message,
                    const struct raft_entry *entries, size_t count) {
    struct peers_link *link =
        message->kind == RAFT_APPEND ? peers__link_bulk(peers, hop) : peers__link_open(peers, hop);
    if (!link || !may_speak(peers) || !handshake_lets_out(&link->handshake, hop))
        return;
    /* The Raft engine sends again what does not fit; a broken connection is dialled again. */
    if (rpc_link_send_message(link->rpc, message, entries, count) == STATUS_OK)
        return;
    peers->dropped_total++;
    if (link->peer)
        link->peer->traffic.sent_failures_total++;
}

void peers_send(void *context, const struct raft_message *message, const struct raft_entry *entries,
                size_t count) {
    struct peers *peers = context;
    struct raft_message sent = *message;
    start_history_sending(&peers->memory, message);
    raft_id hop = detours_send(&peers->detours, &sent, count, clock_ms());
    peers__send_to(peers, hop, &sent, entries, count);
}

void peers_send_bootstrap(struct peers *peers, raft_id to, struct bytes bytes) {
    struct peers_link *link;
    LIST_FOREACH (link, &peers->links, link) {
        if (link->is_ended || !link->is_seen || link->peer->id != to)
            continue;
        if (rpc_link_send_bytes(link->rpc, RPC_BYTES_BOOTSTRAP, bytes) != STATUS_OK)
            peers->dropped_total++;
        return;
    }
}

bool peers_ask_state(struct peers *peers, raft_id id, raft_index index) {
    struct peers_link *link = peers__link_open(peers, id);
    if (link)
        peers__link_note_u64(link, PEERS_WANT, index);
    return link != NULL;
}

const char *peers_label(const struct peers *peers) {
    return peers->label;
}

bool peers_stranger(const struct peers *peers, char ret_text[static PEERS_STRANGER_BYTES_MAX]) {
    if (peers->stranger[0] == '\0')
        return false;
    memcpy(ret_text, peers->stranger, sizeof peers->stranger);
    return true;
}

/* ---- What it knows --------------------------------------------------------------------------- */

/* Of a node with peer URLs, the one that is known to work. */
const char *peers_address(const struct peers *peers, raft_id id) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    bool has_urls = peer && peer->profile.peer_urls[0] != '\0';
    const struct peers_link *link = has_urls ? peers__link_open(peers, id) : NULL;
    if (link && !rpc_link_is_incoming(link->rpc))
        return rpc_link_dialled(link->rpc);
    return peer && peer->address[0] != '\0' ? peer->address : NULL;
}

const char *peers_name(const struct peers *peers, raft_id id) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    if (id == peers->self.id)
        return peers->config.identity->name;
    return peer ? peer->name : NULL;
}

const char *peers_region(const struct peers *peers, raft_id id) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    return peer ? peer->region : "";
}

const char *peers_version(const struct peers *peers, raft_id id) {
    const struct peers_peer *peer = peers__peer_find((struct peers *)(uintptr_t)peers, id);
    return peer ? peer->version : "";
}

raft_id peers_find(const struct peers *peers, const char *name) {
    raft_id found = 0;
    for (size_t i = 0; i < peers->peer_count; i++) {
        const struct peers_peer *peer = &peers->peers[i];
        if (peer->links == 0 || strcmp(peer->name, name) != 0)
            continue;
        if (found != 0)
            return 0;
        found = peer->id;
    }
    return found;
}

struct rpc_start peers_start_of(const struct peers *peers, raft_id id) {
    const struct handshake_peer *peer = start_history_find(&peers->memory, id);
    return peer ? (struct rpc_start){peer->newest.counter, peer->newest.nonce}
                : (struct rpc_start){0};
}

uint64_t peers_cluster_of(const struct peers *peers, raft_id id) {
    const struct peers_link *link = peers__link_seen(peers, id);
    return link ? link->handshake.heard.cluster_id : 0;
}

bool peers_is_open(const struct peers *peers, raft_id id) {
    return peers__link_open(peers, id) != NULL;
}

struct rpc_link *peers_link(const struct peers *peers, raft_id id) {
    const struct peers_link *link = peers__link_open(peers, id);
    return link ? link->rpc : NULL;
}

size_t peers_outsiders(const struct peers *peers, raft_id *ids, size_t max) {
    size_t count = 0;
    for (size_t i = 0; i < peers->peer_count && count < max; i++) {
        raft_id id = peers->peers[i].id;
        if (peers_is_open(peers, id) && !raft_configuration_find(&peers->members, id))
            ids[count++] = id;
    }
    return count;
}

uint64_t peers_refused_total(const struct peers *peers) {
    return peers->memory.refused_messages_total;
}

uint64_t peers_crowded_out_total(const struct peers *peers) {
    return peers->crowded_out_total;
}
