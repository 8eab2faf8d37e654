#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"
#include "rpc/transport/channel.h"

#include "phalanx/v1/cluster.upb.h"

const int32_t rpc__role_numbers[] = {
    [NODE_FOLLOWER] = phalanx_v1_ROLE_FOLLOWER,
    [NODE_CANDIDATE] = phalanx_v1_ROLE_CANDIDATE,
    [NODE_LEADER] = phalanx_v1_ROLE_LEADER,
    [NODE_LEARNER] = phalanx_v1_ROLE_LEARNER,
};

/* ---- Changes ------------------------------------------------------------------------------- */

static void map_name(struct rpc__map *m, phalanx_v1_MemberName *message,
                     struct rpc_member_name *name) {
    RPC__MAP(MemberName, id, name->id);
    if (!RPC__MAP_TEXT(MemberName, name, name->name))
        m->problem = "member.name: at most 253 bytes, none of them zero";
}

static void map_add(struct rpc__map *m, phalanx_v1_AddMemberRequest *message,
                    struct rpc_change *change) {
    RPC__MAP_CHILD(AddMemberRequest, member, map_name, &change->member);
    if (!RPC__MAP_TEXT(AddMemberRequest, address, change->address) ||
        (change->address[0] != '\0' && !rpc__address_is_valid(change->address)))
        m->problem = "address: host:port, or empty";
}

static void map_replace(struct rpc__map *m, phalanx_v1_ReplaceMemberRequest *message,
                        struct rpc_change *change) {
    RPC__MAP_CHILD(ReplaceMemberRequest, old_member, map_name, &change->member);
    RPC__MAP_CHILD(ReplaceMemberRequest, new_member, map_name, &change->next);
}

/* The requests to promote a member, and to transfer leadership to it, have the same one field. */
static void map_remove(struct rpc__map *m, phalanx_v1_RemoveMemberRequest *message,
                       struct rpc_change *change) {
    RPC__MAP_CHILD(RemoveMemberRequest, member, map_name, &change->member);
}

grpc_slice rpc__change_encode(const struct rpc_change *change) {
    struct rpc__map m;
    struct rpc_change copy = *change;
    CHECK(change->kind != RPC_CHANGE_UPDATE);
    if (change->kind == RPC_CHANGE_ADD)
        map_add(&m, RPC__MAP_NEW(&m, AddMemberRequest), &copy);
    else if (change->kind == RPC_CHANGE_REPLACE)
        map_replace(&m, RPC__MAP_NEW(&m, ReplaceMemberRequest), &copy);
    else
        map_remove(&m, RPC__MAP_NEW(&m, RemoveMemberRequest), &copy);
    return rpc__map_encode(&m);
}

static bool is_named(const struct rpc_member_name *name) {
    return name->id != 0 || name->name[0] != '\0';
}

static const char *check_names(const struct rpc_change *change) {
    if (change->kind != RPC_CHANGE_TRANSFER && !is_named(&change->member))
        return change->kind == RPC_CHANGE_REPLACE ? "old_member: an id or a name is needed"
                                                  : "member: an id or a name is needed";
    if (change->kind == RPC_CHANGE_REPLACE && !is_named(&change->next))
        return "new_member: an id or a name is needed";
    return NULL;
}

const char *rpc__change_decode(enum rpc_change_kind kind, struct bytes body,
                               struct rpc_change *ret_change) {
    struct rpc__map m;
    struct rpc_change change = {.kind = kind};
    if (kind == RPC_CHANGE_ADD)
        map_add(&m, RPC__MAP_PARSE(&m, AddMemberRequest, body), &change);
    else if (kind == RPC_CHANGE_REPLACE)
        map_replace(&m, RPC__MAP_PARSE(&m, ReplaceMemberRequest, body), &change);
    else
        map_remove(&m, RPC__MAP_PARSE(&m, RemoveMemberRequest, body), &change);
    const char *problem = rpc__map_finish(&m);
    if (problem == NULL)
        problem = check_names(&change);
    if (problem == NULL)
        *ret_change = change;
    return problem;
}

/* ---- Members ------------------------------------------------------------------------------- */

static void map_member(struct rpc__map *m, phalanx_v1_Member *message, struct rpc_member *member) {
    static const int32_t states[] = {[NODE_ALIVE] = phalanx_v1_GOSSIP_STATE_ALIVE,
                                     [NODE_SUSPECT] = phalanx_v1_GOSSIP_STATE_SUSPECT,
                                     [NODE_DEAD] = phalanx_v1_GOSSIP_STATE_DEAD,
                                     [NODE_LEFT] = phalanx_v1_GOSSIP_STATE_LEFT};
    RPC__MAP(Member, id, member->id);
    RPC__MAP_TEXT(Member, name, member->name);
    RPC__MAP_ENUM(Member, role, member->role, rpc__role_numbers);
    RPC__MAP(Member, is_voter, member->is_voter);
    RPC__MAP(Member, is_leader, member->is_leader);
    RPC__MAP(Member, member_id, member->member_id);
    RPC__MAP_TEXT(Member, address, member->address);
    RPC__MAP_OPTIONAL(Member, lag, member->lag, member->has_progress);
    RPC__MAP_OPTIONAL(Member, match_index, member->match_index, member->has_progress);
    RPC__MAP_OPTIONAL(Member, silent_ms, member->silent_ms, member->is_heard);
    RPC__MAP_TEXT(Member, region, member->region);
    RPC__MAP_TEXT(Member, version, member->version);
    if (m->is_decoding || member->has_gossip)
        RPC__MAP_ENUM(Member, gossip_state, member->gossip, states);
    if (m->is_decoding) /* there may be no state, or one of a later version */
        member->has_gossip = states[member->gossip] == RPC__GET(Member, gossip_state);
}

static void map_members(struct rpc__map *m, phalanx_v1_ListMembersResponse *message,
                        struct rpc_members *members) {
    RPC__MAP_COUNT(ListMembersResponse, members, members->count, MEMBERS_MAX);
    for (size_t i = 0; i < members->count; i++)
        map_member(m, RPC__MAP_ITEM(ListMembersResponse, members, i), &members->members[i]);
    RPC__MAP(ListMembersResponse, configuration_index, members->configuration_index);
    RPC__MAP(ListMembersResponse, is_joint, members->is_joint);
    RPC__MAP(ListMembersResponse, term, members->term);
    RPC__MAP(ListMembersResponse, leader, members->leader);
}

grpc_slice rpc__members_encode(const struct rpc_members *members) {
    struct rpc__map m;
    map_members(&m, RPC__MAP_NEW(&m, ListMembersResponse), (struct rpc_members *)members);
    return rpc__map_encode(&m);
}

enum status rpc__members_decode(struct bytes body, struct rpc_members *ret_members) {
    struct rpc__map m;
    *ret_members = (struct rpc_members){0};
    map_members(&m, RPC__MAP_PARSE(&m, ListMembersResponse, body), ret_members);
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}
