/* The functions by which src/members does I/O. Each handle is a struct node. Gossip does not run,
 * and no node was restored. */
#include "world.h"

#include "members/internal.h"
#include "os/logger.h"
#include "version.h"

#include <stdio.h>

/* ---- The process ----------------------------------------------------------------------------- */

uint64_t clock_ms(void) {
    return world.now_us / 1000;
}

uint64_t proof_challenge(void) {
    return sim_random_next(&world.random);
}

bool log_is_on(enum log_level level) {
    (void)level;
    return world.options.is_verbose;
}

bool log_pace_take(struct log_pace *pace, uint64_t interval_ms, uint64_t *ret_suppressed) {
    (void)pace, (void)interval_ms;
    *ret_suppressed = 0;
    return true;
}

void log_write(enum log_level level, const char *event, const struct log_field *fields) {
    (void)level, (void)fields;
    world_trace("  logged: %s", event);
}

void event_queue_post(struct event_queue *event_queue, struct replica_event *event) {
    node_post((void *)event_queue, event);
}

enum status event_queue_post_request(struct event_queue *event_queue, struct replica_event *event) {
    event_queue_post(event_queue, event);
    return STATUS_OK;
}

/* ---- The disk -------------------------------------------------------------------------------- */

void log_writer_do(struct log_writer *writer, struct log_job *job) {
    job->status = job->write(job, (void *)writer);
    node_post((void *)writer, job->done);
}

enum status store_log_note_write(struct store_log *log, struct bytes key, struct bytes value) {
    (void)key;
    ((struct node *)log)->disk.note = bytes_of(world_copy(value.data, value.len), value.len);
    return STATUS_OK;
}

enum status store_log_note_read(struct store_log *log, struct bytes key, uint8_t *memory,
                                size_t capacity, size_t *ret_len) {
    struct bytes note = ((struct node *)log)->disk.note;
    (void)key;
    if (note.len == 0)
        return STATUS_NOT_FOUND;
    CHECK(note.len <= capacity);
    memcpy(memory, note.data, note.len);
    *ret_len = note.len;
    return STATUS_OK;
}

/* ---- Requests -------------------------------------------------------------------------------- */

void rpc_reply_status(struct rpc_call *call, enum status status, bool is_not_applied,
                      const char *detail) {
    (void)is_not_applied;
    *call = (struct rpc_call){.is_done = true, .status = status};
    snprintf(call->detail, sizeof call->detail, "%s", detail ? detail : "");
}

void rpc_reply_members(struct rpc_call *call, const struct rpc_members *members) {
    (void)members;
    rpc_reply_status(call, STATUS_OK, false, NULL);
}

bool rpc_call_wants_members(const struct rpc_call *call) {
    (void)call;
    return true;
}

bool rpc_call_may_be_forwarded(const struct rpc_call *call) {
    (void)call;
    return true;
}

/* The operator finds the leader. */
void forwarder_send_call(struct forwarder *forwarder, struct rpc_call *call, uint64_t deadline_ms,
                         const struct rpc_link *link, const char *address) {
    (void)forwarder, (void)deadline_ms, (void)link, (void)address;
    rpc_reply_status(call, STATUS_NOT_LEADER, true, NULL);
}

/* ---- Peers ----------------------------------------------------------------------------------- */

bool peers_is_open(const struct peers *peers, raft_id id) {
    const struct node *peer = world_find(id);
    return peer && ((const struct node *)peers)->from[peer->number].connection != 0;
}

/* There are no detours, so only a move of the leader serves a member behind a broken link. */
bool peers_reaches(const struct peers *peers, raft_id id) {
    return peers_is_open(peers, id);
}

raft_id peers_next_hop(struct peers *peers, raft_id leader, struct rpc_call *call, bool is_write) {
    (void)peers, (void)call, (void)is_write;
    return leader;
}

const char *peers_name(const struct peers *peers, raft_id id) {
    return peers_is_open(peers, id) ? world_find(id)->identity.name : NULL;
}

const char *peers_address(const struct peers *peers, raft_id id) {
    return peers_is_open(peers, id) ? world_find(id)->address : NULL;
}

const char *peers_client_address(const struct peers *peers, raft_id id) {
    return peers_address(peers, id);
}

const char *peers_version(const struct peers *peers, raft_id id) {
    return peers_is_open(peers, id) ? PHALANX_VERSION : "";
}

const struct peers_profile *peers_profile(const struct peers *peers, raft_id id) {
    const struct node *peer = world_find(id);
    return peer == (const struct node *)peers || peers_is_open(peers, id) ? &peer->profile : NULL;
}

bool peers_is_reached_at(const struct peers *peers, raft_id id, const char *address) {
    return peers_is_open(peers, id) && strcmp(world_find(id)->address, address) == 0;
}

bool peers_is_target(const struct peers *peers, raft_id id) {
    return peers_is_open(peers, id);
}

raft_id peers_find(const struct peers *peers, const char *name) {
    FOR_EACH_NODE (peer)
        if (peers_is_open(peers, peer->identity.id) && strcmp(peer->identity.name, name) == 0)
            return peer->identity.id;
    return 0;
}

size_t peers_outsiders(const struct peers *peers, raft_id *ids, size_t max) {
    const struct raft_configuration *applied = &((const struct node *)peers)->members->settled;
    size_t count = 0;
    FOR_EACH_NODE (peer)
        if (count < max && peers_is_open(peers, peer->identity.id) &&
            !raft_configuration_find(applied, peer->identity.id))
            ids[count++] = peer->identity.id;
    return count;
}

const char *peers_region(const struct peers *peers, raft_id id) {
    (void)peers, (void)id;
    return "";
}

bool peers_is_restored_alike(const struct peers *peers, raft_id id) {
    (void)peers, (void)id;
    return false;
}

struct rpc_link *peers_link(const struct peers *peers, raft_id id) {
    (void)peers, (void)id;
    return NULL;
}

void peers_dial_urls(struct peers *peers, const char *const *lists, size_t count) {
    (void)peers, (void)lists, (void)count; /* all nodes dial each other */
}

const struct gossip_member *discovery_find(const struct discovery *g, raft_id id) {
    (void)g, (void)id;
    return NULL;
}

enum node_gossip_state discovery_state_of(enum gossip_state state) {
    (void)state;
    return NODE_ALIVE;
}
