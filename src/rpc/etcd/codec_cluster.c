/* Messages of the services Cluster and Maintenance. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"
#include "rpc/etcd/codec.h"
#include "rpc/transport/channel.h"
#include "rpc/transport/credentials.h"

#include "etcd/cluster.upb.h"
#include "etcd/header.upb.h"
#include "etcd/maintenance.upb.h"

#include <stdio.h>
#include <stdlib.h>

#define PARSE(message, body, arena) RPC__PARSE(etcdserverpb_##message, body, arena)

static const struct rpc__error ok = {GRPC_STATUS_OK, NULL};

/* ---- Changes of the members ------------------------------------------------------------------ */

/* The address in a URL without a path. False: it is no such URL. */
static bool take_url(upb_StringView url, char ret_address[static ADDRESS_BYTES_MAX]) {
    char text[ADDRESS_BYTES_MAX];
    if (url.size >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", (int)url.size, url.data);
    size_t scheme = strncmp(text, "https://", 8) == 0 ? 8 : 7;
    if ((scheme == 7 && strncmp(text, "http://", 7) != 0) || !rpc__address_is_valid(text + scheme))
        return false;
    snprintf(ret_address, ADDRESS_BYTES_MAX, "%s", text + scheme);
    return true;
}

/* A newcomer is named by its address only. A node has one. */
static struct rpc__error take_newcomer(struct bytes body, upb_Arena *arena,
                                       struct rpc_change *change) {
    const etcdserverpb_MemberAddRequest *from = PARSE(MemberAddRequest, body, arena);
    size_t count = 0;
    const upb_StringView *urls =
        from != NULL ? etcdserverpb_MemberAddRequest_peerURLs(from, &count) : NULL;
    if (count != 1 || !take_url(urls[0], change->address))
        return (struct rpc__error){GRPC_STATUS_INVALID_ARGUMENT,
                                   "etcdserver: given member URLs are invalid"};
    change->kind = RPC_CHANGE_ADD;
    change->is_to_vote = !etcdserverpb_MemberAddRequest_isLearner(from);
    return ok;
}

static struct rpc__error take_id(bool is_message, uint64_t id, enum rpc_change_kind kind,
                                 struct rpc_change *change) {
    if (!is_message)
        return rpc__etcd_malformed;
    change->kind = kind;
    change->member.id = id;
    return ok;
}

static struct rpc__error decode_change(enum rpc__method_id method, struct bytes body,
                                       upb_Arena *arena, struct rpc_change *change) {
    if (method == RPC__ETCD_MEMBER_ADD)
        return take_newcomer(body, arena, change);
    if (method == RPC__ETCD_MEMBER_REMOVE) {
        const etcdserverpb_MemberRemoveRequest *from = PARSE(MemberRemoveRequest, body, arena);
        return take_id(from != NULL, from ? etcdserverpb_MemberRemoveRequest_ID(from) : 0,
                       RPC_CHANGE_REMOVE, change);
    }
    if (method == RPC__ETCD_MEMBER_PROMOTE) {
        const etcdserverpb_MemberPromoteRequest *from = PARSE(MemberPromoteRequest, body, arena);
        return take_id(from != NULL, from ? etcdserverpb_MemberPromoteRequest_ID(from) : 0,
                       RPC_CHANGE_PROMOTE, change);
    }
    CHECK(method == RPC__ETCD_MOVE_LEADER);
    const etcdserverpb_MoveLeaderRequest *from = PARSE(MoveLeaderRequest, body, arena);
    return take_id(from != NULL, from ? etcdserverpb_MoveLeaderRequest_targetID(from) : 0,
                   RPC_CHANGE_TRANSFER, change);
}

struct rpc__error rpc__etcd_decode_change(enum rpc__method_id method, struct bytes body,
                                          struct rpc_change *ret_change) {
    upb_Arena *arena = upb_Arena_New();
    *ret_change = (struct rpc_change){0};
    struct rpc__error error = decode_change(method, body, arena, ret_change);
    upb_Arena_Free(arena);
    /* Without an identity, somebody else would be chosen. */
    if (error.code == GRPC_STATUS_OK && method != RPC__ETCD_MEMBER_ADD &&
        ret_change->member.id == 0)
        return rpc__etcd_error_of(method, STATUS_NOT_FOUND, KV_PROBLEM_NONE, NULL);
    return error;
}

/* ---- The members ----------------------------------------------------------------------------- */

/* Clients and other nodes call the same port. Without an address it was never met. */
static void add_urls(etcdserverpb_Member *member, const struct rpc_member *from, upb_Arena *arena) {
    char url[ADDRESS_BYTES_MAX + sizeof "https://"];
    if (from->address[0] == '\0')
        return;
    snprintf(url, sizeof url, "http%s://%s", rpc__credentials_has_tls() ? "s" : "", from->address);
    size_t len = strlen(url);
    char *copy = upb_Arena_Malloc(arena, len);
    CHECK(copy != NULL);
    memcpy(copy, url, len);
    upb_StringView view = upb_StringView_FromDataAndSize(copy, len);
    CHECK(etcdserverpb_Member_add_peerURLs(member, view, arena));
    if (!from->is_invited)
        CHECK(etcdserverpb_Member_add_clientURLs(member, view, arena));
}

/* A member without a name has not started. */
static void fill_member(etcdserverpb_Member *to, const struct rpc_member *from, upb_Arena *arena) {
    CHECK(to != NULL);
    etcdserverpb_Member_set_ID(to, from->id);
    if (!from->is_invited)
        etcdserverpb_Member_set_name(to, upb_StringView_FromString(from->name));
    etcdserverpb_Member_set_isLearner(to, !from->is_voter && !from->is_to_vote);
    add_urls(to, from, arena);
}

static void fill_header_of(etcdserverpb_ResponseHeader *header,
                           const struct rpc__etcd_member *member,
                           const struct rpc_members *members) {
    CHECK(header != NULL);
    etcdserverpb_ResponseHeader_set_cluster_id(header, member->cluster_id);
    etcdserverpb_ResponseHeader_set_member_id(header, member->id);
    etcdserverpb_ResponseHeader_set_raft_term(header, members->term);
}

/* The answers of all methods but MemberAdd have the header and the list at the same places. */
static const char *encode_list(const struct rpc__etcd_member *member,
                               const struct rpc_members *members, upb_Arena *arena,
                               size_t *ret_size) {
    etcdserverpb_MemberListResponse *list = etcdserverpb_MemberListResponse_new(arena);
    fill_header_of(etcdserverpb_MemberListResponse_mutable_header(list, arena), member, members);
    for (size_t i = 0; i < members->count; i++)
        fill_member(etcdserverpb_MemberListResponse_add_members(list, arena), &members->members[i],
                    arena);
    return etcdserverpb_MemberListResponse_serialize(list, arena, ret_size);
}

static const char *encode_added(struct bytes body, const struct rpc__etcd_member *member,
                                const struct rpc_members *members, upb_Arena *arena,
                                size_t *ret_size) {
    struct rpc_change change = {0};
    etcdserverpb_MemberAddResponse *added = etcdserverpb_MemberAddResponse_new(arena);
    (void)take_newcomer(body, arena, &change); /* it was carried out */
    fill_header_of(etcdserverpb_MemberAddResponse_mutable_header(added, arena), member, members);
    for (size_t i = 0; i < members->count; i++) {
        const struct rpc_member *from = &members->members[i];
        if (from->is_invited && strcmp(from->address, change.address) == 0)
            fill_member(etcdserverpb_MemberAddResponse_mutable_member(added, arena), from, arena);
        fill_member(etcdserverpb_MemberAddResponse_add_members(added, arena), from, arena);
    }
    return etcdserverpb_MemberAddResponse_serialize(added, arena, ret_size);
}

/* Nodes tell their addresses themselves, so there is nothing to be changed. But one that has not
 * started is known by its address alone. */
static struct rpc__error check_update(struct bytes body, const struct rpc_members *members,
                                      upb_Arena *arena) {
    const etcdserverpb_MemberUpdateRequest *from = PARSE(MemberUpdateRequest, body, arena);
    for (size_t i = 0; from != NULL && i < members->count; i++) {
        const struct rpc_member *member = &members->members[i];
        if (member->id != etcdserverpb_MemberUpdateRequest_ID(from))
            continue;
        if (member->is_invited)
            return (struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION,
                                       "the member has not started: remove it, and add it with its "
                                       "new address"};
        return ok;
    }
    return rpc__etcd_error_of(RPC__ETCD_MEMBER_UPDATE, STATUS_NOT_FOUND, KV_PROBLEM_NONE, NULL);
}

struct rpc__error rpc__etcd_encode_members(enum rpc__method_id method, struct bytes body,
                                           const struct rpc__etcd_member *member,
                                           const struct rpc_members *members,
                                           grpc_slice *ret_body) {
    upb_Arena *arena = upb_Arena_New();
    size_t size = 0;
    struct rpc__error error =
        method == RPC__ETCD_MEMBER_UPDATE ? check_update(body, members, arena) : ok;
    if (error.code != GRPC_STATUS_OK) {
        upb_Arena_Free(arena);
        return error;
    }
    const char *data = method == RPC__ETCD_MEMBER_ADD
                           ? encode_added(body, member, members, arena, &size)
                           : encode_list(member, members, arena, &size);
    *ret_body = rpc__slice_copied(arena, data, size);
    return ok;
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

static void fill_header(etcdserverpb_ResponseHeader *header, const struct node_status *status) {
    CHECK(header != NULL);
    etcdserverpb_ResponseHeader_set_cluster_id(header, status->cluster_id);
    etcdserverpb_ResponseHeader_set_member_id(header, status->identity);
    etcdserverpb_ResponseHeader_set_revision(header, status->revision);
    etcdserverpb_ResponseHeader_set_raft_term(header, status->term);
}

/* What operators see of a member without looking further. */
static void add_errors(etcdserverpb_StatusResponse *to, const struct node_status *status,
                       upb_Arena *arena) {
    const struct {
        bool is_so;
        const char *text;
    } errors[] = {
        {status->leader == 0, "etcdserver: no leader"},
        {status->disk_is_full, "etcdserver: mvcc: database space exceeded"},
        {status->has_space_alarm, "alarm:NOSPACE"},
        {status->has_corrupt_alarm, "alarm:CORRUPT"},
    };
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (errors[i].is_so)
            CHECK(etcdserverpb_StatusResponse_add_errors(to,
                                                         upb_StringView_FromString(errors[i].text),
                                                         arena));
}

/* All of the file is in use: what is free in it is used again, and nothing has to be run for
 * that. */
static const char *encode_status(const struct node_status *status, upb_Arena *arena,
                                 size_t *ret_size) {
    etcdserverpb_StatusResponse *to = etcdserverpb_StatusResponse_new(arena);
    fill_header(etcdserverpb_StatusResponse_mutable_header(to, arena), status);
    etcdserverpb_StatusResponse_set_version(to, upb_StringView_FromString(RPC_ETCD_VERSION));
    etcdserverpb_StatusResponse_set_dbSize(to, (int64_t)status->state_file_bytes);
    etcdserverpb_StatusResponse_set_dbSizeInUse(to, (int64_t)status->state_file_bytes);
    etcdserverpb_StatusResponse_set_dbSizeQuota(to, (int64_t)status->state_bytes_max);
    etcdserverpb_StatusResponse_set_leader(to, status->leader);
    etcdserverpb_StatusResponse_set_raftIndex(to, status->commit_index);
    etcdserverpb_StatusResponse_set_raftTerm(to, status->term);
    etcdserverpb_StatusResponse_set_raftAppliedIndex(to, status->applied_index);
    etcdserverpb_StatusResponse_set_isLearner(to, status->role == NODE_LEARNER);
    etcdserverpb_StatusResponse_set_storageVersion(to, upb_StringView_FromString(
                                                           RPC_ETCD_STORAGE_VERSION));
    CHECK(etcdserverpb_StatusResponse_mutable_downgradeInfo(to, arena) != NULL);
    add_errors(to, status, arena);
    return etcdserverpb_StatusResponse_serialize(to, arena, ret_size);
}

static const char *encode_hash(const struct node_status *status, upb_Arena *arena,
                               size_t *ret_size) {
    etcdserverpb_HashResponse *to = etcdserverpb_HashResponse_new(arena);
    fill_header(etcdserverpb_HashResponse_mutable_header(to, arena), status);
    etcdserverpb_HashResponse_set_hash(to,
                                       (uint32_t)(status->state_hash ^ status->state_hash >> 32));
    return etcdserverpb_HashResponse_serialize(to, arena, ret_size);
}

grpc_slice rpc__etcd_chunk_encode(struct bytes chunk) {
    upb_Arena *arena = upb_Arena_New();
    etcdserverpb_SnapshotResponse *to = etcdserverpb_SnapshotResponse_new(arena);
    size_t size;
    CHECK(to != NULL);
    etcdserverpb_SnapshotResponse_set_blob(to, rpc__view_of(chunk));
    etcdserverpb_SnapshotResponse_set_version(to,
                                              upb_StringView_FromString(RPC_ETCD_STORAGE_VERSION));
    char *data = etcdserverpb_SnapshotResponse_serialize(to, arena, &size);
    CHECK(data != NULL);
    return rpc__slice_of_arena(arena, data, size);
}

/* Versions of etcd to go back to: there are none. */
static struct rpc__error refuse_downgrade(struct bytes body, upb_Arena *arena) {
    const etcdserverpb_DowngradeRequest *from = PARSE(DowngradeRequest, body, arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    if (etcdserverpb_DowngradeRequest_action(from) == etcdserverpb_DowngradeRequest_CANCEL)
        return (struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION,
                                   "etcdserver: no inflight downgrade job"};
    upb_StringView version = etcdserverpb_DowngradeRequest_version(from);
    unsigned numbers[2];
    char text[32], rest;
    snprintf(text, sizeof text, "%.*s", (int)(version.size < 32 ? version.size : 31), version.data);
    int count = sscanf(text, "%3u.%3u%c", &numbers[0], &numbers[1], &rest);
    if (count < 2 || (count == 3 && rest != '.'))
        return (struct rpc__error){GRPC_STATUS_INVALID_ARGUMENT,
                                   "etcdserver: wrong downgrade target version format"};
    return (struct rpc__error){GRPC_STATUS_INVALID_ARGUMENT,
                               "etcdserver: invalid downgrade target version"};
}

struct rpc__error rpc__etcd_maintain(enum rpc__method_id method, struct bytes body,
                                     const struct node_status *status, grpc_slice *ret_body) {
    upb_Arena *arena = upb_Arena_New();
    const char *data = ""; /* Defragment: there is nothing to do, and nothing to say */
    size_t size = 0;
    if (method == RPC__ETCD_DOWNGRADE) {
        struct rpc__error error = refuse_downgrade(body, arena);
        upb_Arena_Free(arena);
        return error;
    }
    if (method == RPC__ETCD_STATUS)
        data = encode_status(status, arena, &size);
    else if (method == RPC__ETCD_HASH)
        data = encode_hash(status, arena, &size);
    *ret_body = rpc__slice_copied(arena, data, size);
    return ok;
}
