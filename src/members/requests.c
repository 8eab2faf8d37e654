/* The operator's calls: list the members, change them, transfer leadership. The leader answers; any
 * other node forwards the call to it. */
#include "members/internal.h"
#include "members/invitation.h"
#include "os/clock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A call on its way to the loop. */
struct member_request {
    struct callback event;
    struct members *members;
    struct rpc_call *rpc;
    uint64_t deadline_ms;
    struct rpc_change change; /* where it changes something */
};

/* A change that the replica carries out. */
struct asked_change {
    struct replica_change replica; /* first: the replica gives it back as this */
    struct members *members;
    struct rpc_call *rpc;
};

/* ---- Names ----------------------------------------------------------------------------------- */

/* Which node a name stands for. A node that lost its directory is new, but has the name of its
 * former self, which may still be a member. */
enum sought {
    SOUGHT_NEWCOMER, /* a connected node that is no member yet */
    SOUGHT_ELECT,    /* the node that is to vote: a learner first */
    SOUGHT_MEMBER,
};

/* How many members have this name, and the identity of one of them. */
static size_t count_called(const struct members *m, const char *name, bool is_learner,
                           raft_id *ret_id) {
    const struct raft_configuration *members = replica_configuration(m->replica);
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[i];
        if (strcmp(member->name, name) != 0 || (is_learner && member->rights != RAFT_LEARNER))
            continue;
        *ret_id = member->id;
        count++;
    }
    return count;
}

/* 0: no node has the name, or more than one. */
static raft_id resolve(const struct members *m, const struct rpc_member_name *name,
                       enum sought sought) {
    raft_id id = 0;
    size_t count = 0;
    if (name->id != 0) {
        raft_id guest =
            members__guest(m, name->id); /* which operators may know by its place alone */
        return guest != 0 ? guest : name->id;
    }
    if (name->name[0] == '\0')
        return 0;
    if (sought == SOUGHT_ELECT)
        count = count_called(m, name->name, true, &id);
    if (sought != SOUGHT_NEWCOMER && count == 0)
        count = count_called(m, name->name, false, &id);
    if (count == 0)
        return peers_find(m->config.peers, name->name);
    return count == 1 ? id : 0;
}

static enum sought sought_by(enum rpc_change_kind kind) {
    switch (kind) {
    case RPC_CHANGE_ADD: return SOUGHT_NEWCOMER;
    case RPC_CHANGE_PROMOTE: return SOUGHT_ELECT;
    case RPC_CHANGE_REMOVE:
    case RPC_CHANGE_REPLACE:
    case RPC_CHANGE_TRANSFER: break;
    }
    return SOUGHT_MEMBER;
}

static enum replica_change_kind kind_of(enum rpc_change_kind kind) {
    switch (kind) {
    case RPC_CHANGE_ADD: return REPLICA_CHANGE_ADD;
    case RPC_CHANGE_PROMOTE: return REPLICA_CHANGE_PROMOTE;
    case RPC_CHANGE_REMOVE: return REPLICA_CHANGE_REMOVE;
    case RPC_CHANGE_REPLACE: return REPLICA_CHANGE_REPLACE;
    case RPC_CHANGE_TRANSFER: return REPLICA_CHANGE_TRANSFER;
    }
    return REPLICA_CHANGE_TRANSFER;
}

static bool is_named(const struct rpc_member_name *name) {
    return name->id != 0 || name->name[0] != '\0';
}

/* ---- Changes --------------------------------------------------------------------------------- */

void members__request_done(struct replica_change *replica) {
    struct asked_change *change = (struct asked_change *)replica;
    bool is_begun = replica->status == STATUS_ABORTED || replica->status == STATUS_TIMEOUT;
    if (replica->status == STATUS_OK && rpc_call_wants_members(change->rpc))
        members__tell(change->members, change->rpc);
    else
        rpc_reply_status(change->rpc, replica->status, replica->status != STATUS_OK && !is_begun,
                         replica->detail[0] != '\0' ? replica->detail : NULL);
    free(change);
}

static void refuse_unknown(const struct member_request *request,
                           const struct rpc_member_name *name) {
    char text[160];
    snprintf(text, sizeof text,
             "no connected node, or more than one, is called %s; name it by its identity",
             name->name);
    rpc_reply_status(request->rpc, STATUS_NOT_FOUND, true, text);
}

static void post_change(struct members *m, const struct member_request *request,
                        const struct replica_change *replica) {
    struct asked_change *change = calloc(1, sizeof *change);
    CHECK(change);
    change->members = m;
    change->rpc = request->rpc;
    change->replica = *replica;
    change->replica.event.kind = REPLICA_CHANGE;
    change->replica.deadline_ms = request->deadline_ms;
    event_queue_post(m->config.event_queue, &change->replica.event);
}

/* Adds a learner that holds the place of the node. The node needs a second place when it comes. */
static void invite(struct members *m, const struct member_request *request) {
    const struct raft_configuration *members = replica_configuration(m->replica);
    struct invitation invitation = {.is_to_vote = request->change.is_to_vote};
    const char *address = request->change.address;
    struct replica_change change = {.kind = REPLICA_CHANGE_ADD, .member = invitation_id(address)};
    snprintf(invitation.address, sizeof invitation.address, "%s", address);
    if (raft_configuration_find(members, change.member) || members__guest(m, change.member) != 0)
        rpc_reply_status(request->rpc, STATUS_EXISTS, true, "a member has this address");
    else if (members->count + 2 > MEMBERS_MAX)
        rpc_reply_status(request->rpc, STATUS_PRECONDITION, true, "there are too many members");
    else if (!invitation_name(&invitation, change.name))
        rpc_reply_status(request->rpc, STATUS_INVALID, true, "the address is too long");
    else
        post_change(m, request, &change);
}

static void give_change(struct members *m, const struct member_request *request) {
    const struct rpc_change *asked = &request->change;
    if (asked->kind == RPC_CHANGE_ADD && !is_named(&asked->member)) {
        invite(m, request);
        return;
    }
    raft_id member = resolve(m, &asked->member, sought_by(asked->kind));
    raft_id next = resolve(m, &asked->next, SOUGHT_ELECT);
    bool is_unknown = member == 0 && is_named(&asked->member);
    if (is_unknown || (next == 0 && is_named(&asked->next))) {
        refuse_unknown(request, is_unknown ? &asked->member : &asked->next);
        return;
    }
    struct replica_change change = {.kind = kind_of(asked->kind), .member = member, .other = next};
    if (asked->kind == RPC_CHANGE_REMOVE)
        change.other = members__place(m, member); /* else the node would be let in again */
    if (asked->kind == RPC_CHANGE_TRANSFER)
        change.setting = members__placer_setting(m);
    const char *known = peers_name(m->config.peers, member);
    snprintf(change.name, sizeof change.name, "%s", known ? known : asked->member.name);
    post_change(m, request, &change);
}

/* True: this node does not lead, and has forwarded the call or refused it. */
static bool goes_elsewhere(struct members *m, const struct member_request *request) {
    raft_id leader = m->replica ? replica_leader(m->replica) : 0;
    if (leader == m->config.identity->id)
        return false;
    if (leader == 0 || rpc_call_is_forwarded(request->rpc))
        rpc_reply_status(request->rpc, STATUS_UNAVAILABLE, true, "no leader is known");
    else
        forwarder_send_call(m->config.forwarder, request->rpc, request->deadline_ms,
                            peers_address(m->config.peers, leader));
    return true;
}

static void take_change(struct callback *event) {
    struct member_request *request = CONTAINER_OF(event, struct member_request, event);
    struct members *m = request->members;
    if (!goes_elsewhere(m, request))
        give_change(m, request);
    free(request);
}

/* ---- Members --------------------------------------------------------------------------------- */

/* Without a leader, a node answers from what it knows itself. */
static void take_members(struct callback *event) {
    struct member_request *request = CONTAINER_OF(event, struct member_request, event);
    struct members *m = request->members;
    bool has_leader = m->replica && replica_leader(m->replica) != 0;
    if (!m->replica)
        rpc_reply_status(request->rpc, STATUS_UNAVAILABLE, false,
                         "this node belongs to no cluster yet");
    else if (!has_leader || !goes_elsewhere(m, request))
        members__tell(m, request->rpc);
    free(request);
}

/* ---- On gRPC's threads ----------------------------------------------------------------------- */

static enum status post(struct members *m, struct rpc_call *rpc, const struct rpc_change *change,
                        uint64_t wait_ms, void (*run)(struct callback *event)) {
    struct member_request *request = calloc(1, sizeof *request);
    if (!request)
        return STATUS_OVERLOAD;
    request->members = m;
    request->rpc = rpc;
    request->deadline_ms = clock_ms() + wait_ms;
    if (change)
        request->change = *change;
    enum status status =
        event_queue_post_request(m->config.event_queue, callback_of(&request->event, run));
    if (status != STATUS_OK)
        free(request);
    return status;
}

enum status members_on_change(void *members, struct rpc_call *rpc, const struct rpc_change *change,
                              uint64_t wait_ms) {
    return post(members, rpc, change, wait_ms, take_change);
}

enum status members_on_list(void *members, struct rpc_call *rpc, uint64_t wait_ms) {
    return post(members, rpc, NULL, wait_ms, take_members);
}
