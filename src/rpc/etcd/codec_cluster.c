/* Messages of the services Cluster and Maintenance. */
#include "base/text.h"
#include "health/health.h"
#include "rpc/codec/codec_map.h"
#include "rpc/etcd/codec.h"
#include "rpc/transport/channel.h"

#include "etcd/cluster.upb.h"
#include "etcd/header.upb.h"
#include "etcd/maintenance.upb.h"

#include <stdio.h>
#include <stdlib.h>

#define PARSE(message, body, arena) RPC__PARSE(etcdserverpb_##message, body, arena)

static const struct rpc__error ok = {GRPC_STATUS_OK, NULL};

/* ---- Changes of the members ------------------------------------------------------------------ */

static const struct rpc__error bad_urls = {GRPC_STATUS_INVALID_ARGUMENT,
                                           "etcdserver: given member URLs are invalid"};

/* Appends one URL to a list. False: it is neither http(s)://host:port nor unix(s)://PATH. */
static bool put_url(struct text_writer *w, upb_StringView given) {
    char text[ADDRESS_BYTES_MAX + sizeof "https://"];
    struct url url;
    if (given.size == 0 || given.size >= sizeof text || memchr(given.data, '\0', given.size))
        return false;
    size_t len = given.size;
    while (len > 1 && given.data[len - 1] == ' ')
        len--;
    snprintf(text, sizeof text, "%.*s", (int)len, given.data);
    const char *start = text + strspn(text, " "), *rest = start;
    if (strpbrk(start, ", ") || text[len - 1] == '/' || !url_take(&rest, &url) ||
        !rpc__address_is_valid(url.address))
        return false;
    text_put(w, w->len > 0 ? "," : "");
    text_put(w, start);
    return !w->is_cut;
}

static bool take_urls(const upb_StringView *urls, size_t count, struct rpc_change *change) {
    struct text_writer w = text_writer_of(change->peer_urls, sizeof change->peer_urls - 1);
    for (size_t i = 0; i < count; i++)
        if (!put_url(&w, urls[i]))
            return false;
    change->peer_urls[w.len] = '\0';
    return count > 0;
}

static struct rpc__error take_newcomer(struct bytes body, upb_Arena *arena,
                                       struct rpc_change *change) {
    const etcdserverpb_MemberAddRequest *from = PARSE(MemberAddRequest, body, arena);
    size_t count = 0;
    if (from == NULL)
        return rpc__etcd_malformed;
    const upb_StringView *urls = etcdserverpb_MemberAddRequest_peerURLs(from, &count);
    if (!take_urls(urls, count, change))
        return bad_urls;
    urls_sort(change->peer_urls);
    change->kind = RPC_CHANGE_ADD;
    change->is_to_vote = !etcdserverpb_MemberAddRequest_isLearner(from);
    return ok;
}

static struct rpc__error take_update(struct bytes body, upb_Arena *arena,
                                     struct rpc_change *change) {
    const etcdserverpb_MemberUpdateRequest *from = PARSE(MemberUpdateRequest, body, arena);
    size_t count = 0;
    if (from == NULL)
        return rpc__etcd_malformed;
    const upb_StringView *urls = etcdserverpb_MemberUpdateRequest_peerURLs(from, &count);
    change->kind = RPC_CHANGE_UPDATE;
    change->member.id = etcdserverpb_MemberUpdateRequest_ID(from);
    return count == 0 || take_urls(urls, count, change) ? ok : bad_urls;
}

/* The requests to promote a member, and to transfer leadership to it, have the same one field. */
static struct rpc__error take_id(struct bytes body, upb_Arena *arena, enum rpc_change_kind kind,
                                 struct rpc_change *change) {
    const etcdserverpb_MemberRemoveRequest *from = PARSE(MemberRemoveRequest, body, arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    change->kind = kind;
    change->member.id = etcdserverpb_MemberRemoveRequest_ID(from);
    return ok;
}

static struct rpc__error decode_change(const struct rpc__method *method, struct bytes body,
                                       upb_Arena *arena, struct rpc_change *change) {
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_ADD))
        return take_newcomer(body, arena, change);
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_UPDATE))
        return take_update(body, arena, change);
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_REMOVE))
        return take_id(body, arena, RPC_CHANGE_REMOVE, change);
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_PROMOTE))
        return take_id(body, arena, RPC_CHANGE_PROMOTE, change);
    CHECK(rpc__etcd_is(method, RPC__ETCD_MOVE_LEADER));
    return take_id(body, arena, RPC_CHANGE_TRANSFER, change);
}

struct rpc__error rpc__etcd_decode_change(const struct rpc__method *method, struct bytes body,
                                          struct rpc_change *ret_change) {
    upb_Arena *arena = upb_Arena_New();
    *ret_change = (struct rpc_change){0};
    struct rpc__error error = decode_change(method, body, arena, ret_change);
    upb_Arena_Free(arena);
    /* Without an identity, somebody else would be chosen. */
    if (error.code == GRPC_STATUS_OK && !rpc__etcd_is(method, RPC__ETCD_MEMBER_ADD) &&
        ret_change->member.id == 0)
        return rpc__etcd_error_of(method, STATUS_NOT_FOUND, KV_PROBLEM_NONE, NULL);
    return error;
}

/* ---- The members ----------------------------------------------------------------------------- */

/* A member that advertises no URLs serves clients and peers at its one address, if that is
 * known. */
static const char *urls_or_address(const char *urls, const char *address, bool has_tls,
                                   upb_Arena *arena) {
    if (urls != NULL && urls[0] != '\0')
        return urls;
    if (address[0] == '\0')
        return "";
    size_t capacity = strlen(address) + sizeof "https://";
    char *url = upb_Arena_Malloc(arena, capacity);
    CHECK(url != NULL);
    struct text_writer w = text_writer_of(url, capacity - 1);
    url_put(&w, address, has_tls);
    url[w.len] = '\0';
    return url;
}

static upb_StringView take_item(const char **list) {
    upb_StringView item = upb_StringView_FromDataAndSize(*list, strcspn(*list, ","));
    *list += item.size + (item.data[item.size] == ',');
    return item;
}

/* A member without a name has not started. One that was added as a voter is listed like that until
 * it votes, so that nobody counts on its vote too early. */
static void fill_member(etcdserverpb_Member *to, const struct rpc_member *from, bool has_tls,
                        upb_Arena *arena) {
    CHECK(to != NULL);
    etcdserverpb_Member_set_ID(to, from->member_id);
    etcdserverpb_Member_set_isLearner(to, !from->is_voter && !from->is_to_vote);
    const char *urls = urls_or_address(from->peer_urls, from->address, has_tls, arena);
    while (*urls != '\0')
        CHECK(etcdserverpb_Member_add_peerURLs(to, take_item(&urls), arena));
    if (from->is_invited || from->is_to_vote)
        return;
    etcdserverpb_Member_set_name(to, upb_StringView_FromString(from->name));
    urls = urls_or_address(from->client_urls, from->address, has_tls, arena);
    while (*urls != '\0')
        CHECK(etcdserverpb_Member_add_clientURLs(to, take_item(&urls), arena));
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
static grpc_slice encode_list(const struct rpc__etcd_member *member,
                              const struct rpc_members *members) {
    struct rpc__map m;
    etcdserverpb_MemberListResponse *list = RPC__MAP_NEW_OF(&m, etcdserverpb_MemberListResponse);
    fill_header_of(etcdserverpb_MemberListResponse_mutable_header(list, m.arena), member, members);
    for (size_t i = 0; i < members->count; i++)
        fill_member(etcdserverpb_MemberListResponse_add_members(list, m.arena),
                    &members->members[i], member->has_tls, m.arena);
    return rpc__map_encode(&m);
}

static grpc_slice encode_added(const struct rpc__etcd_member *member,
                               const struct rpc_members *members) {
    struct rpc__map m;
    etcdserverpb_MemberAddResponse *added = RPC__MAP_NEW_OF(&m, etcdserverpb_MemberAddResponse);
    fill_header_of(etcdserverpb_MemberAddResponse_mutable_header(added, m.arena), member, members);
    for (size_t i = 0; i < members->count; i++) {
        const struct rpc_member *from = &members->members[i];
        if (from->member_id == members->added_id)
            fill_member(etcdserverpb_MemberAddResponse_mutable_member(added, m.arena), from,
                        member->has_tls, m.arena);
        fill_member(etcdserverpb_MemberAddResponse_add_members(added, m.arena), from,
                    member->has_tls, m.arena);
    }
    return rpc__map_encode(&m);
}

bool rpc__etcd_is_linearizable_list(struct bytes body) {
    upb_Arena *arena = upb_Arena_New();
    const etcdserverpb_MemberListRequest *from = PARSE(MemberListRequest, body, arena);
    bool is_so = from != NULL && etcdserverpb_MemberListRequest_linearizable(from);
    upb_Arena_Free(arena);
    return is_so;
}

static int compare_ids(const void *left, const void *right) {
    const struct rpc_member *a = left, *b = right;
    return (a->member_id > b->member_id) - (a->member_id < b->member_id);
}

struct rpc__error rpc__etcd_encode_members(const struct rpc__method *method, struct bytes body,
                                           const struct rpc__etcd_member *member,
                                           const struct rpc_members *members,
                                           grpc_slice *ret_body) {
    if (members->count == 0 || (members->is_stale && rpc__etcd_is_linearizable_list(body)))
        return rpc__etcd_error_of(method, STATUS_UNAVAILABLE, KV_PROBLEM_NONE, NULL);
    struct rpc_members sorted = *members;
    qsort(sorted.members, sorted.count, sizeof sorted.members[0], compare_ids);
    *ret_body = rpc__etcd_is(method, RPC__ETCD_MEMBER_ADD) ? encode_added(member, &sorted)
                                                           : encode_list(member, &sorted);
    return ok;
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

static void fill_header(etcdserverpb_ResponseHeader *header, const struct node_status *status) {
    CHECK(header != NULL);
    etcdserverpb_ResponseHeader_set_cluster_id(header, status->cluster_id);
    etcdserverpb_ResponseHeader_set_member_id(header, status->member_id);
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
        {!health_passes(HEALTH_PROBE_ETCD_LEADER, status), "etcdserver: no leader"},
        {status->disk_is_full, "etcdserver: mvcc: database space exceeded"},
        {!health_passes(HEALTH_PROBE_ETCD_SPACE, status), "alarm:NOSPACE"},
        {!health_passes(HEALTH_PROBE_ETCD_CORRUPTION, status), "alarm:CORRUPT"},
    };
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (errors[i].is_so)
            CHECK(etcdserverpb_StatusResponse_add_errors(to,
                                                         upb_StringView_FromString(errors[i].text),
                                                         arena));
}

/* All of the file is in use: what is free in it is used again, and nothing has to be run for
 * that. */
static grpc_slice encode_status(const struct node_status *status) {
    struct rpc__map m;
    etcdserverpb_StatusResponse *to = RPC__MAP_NEW_OF(&m, etcdserverpb_StatusResponse);
    fill_header(etcdserverpb_StatusResponse_mutable_header(to, m.arena), status);
    etcdserverpb_StatusResponse_set_version(to, upb_StringView_FromString(RPC_ETCD_VERSION));
    etcdserverpb_StatusResponse_set_dbSize(to, (int64_t)status->state_bytes);
    etcdserverpb_StatusResponse_set_dbSizeInUse(to, (int64_t)status->state_used_bytes);
    etcdserverpb_StatusResponse_set_dbSizeQuota(to, (int64_t)status->state_bytes_max);
    etcdserverpb_StatusResponse_set_leader(to, status->leader_member_id);
    etcdserverpb_StatusResponse_set_raftIndex(to, status->commit_index);
    etcdserverpb_StatusResponse_set_raftTerm(to, status->term);
    etcdserverpb_StatusResponse_set_raftAppliedIndex(to, status->applied_index);
    etcdserverpb_StatusResponse_set_isLearner(to, status->is_etcd_learner);
    etcdserverpb_StatusResponse_set_storageVersion(to, upb_StringView_FromString(
                                                           RPC_ETCD_STORAGE_VERSION));
    CHECK(etcdserverpb_StatusResponse_mutable_downgradeInfo(to, m.arena) != NULL);
    add_errors(to, status, m.arena);
    return rpc__map_encode(&m);
}

static grpc_slice encode_hash(const struct node_status *status) {
    struct rpc__map m;
    etcdserverpb_HashResponse *to = RPC__MAP_NEW_OF(&m, etcdserverpb_HashResponse);
    fill_header(etcdserverpb_HashResponse_mutable_header(to, m.arena), status);
    etcdserverpb_HashResponse_set_hash(to,
                                       (uint32_t)(status->state_hash ^ status->state_hash >> 32));
    return rpc__map_encode(&m);
}

grpc_slice rpc__etcd_chunk_encode(struct bytes chunk) {
    struct rpc__map m;
    etcdserverpb_SnapshotResponse *to = RPC__MAP_NEW_OF(&m, etcdserverpb_SnapshotResponse);
    etcdserverpb_SnapshotResponse_set_blob(to, rpc__view_of(chunk));
    etcdserverpb_SnapshotResponse_set_version(to,
                                              upb_StringView_FromString(RPC_ETCD_STORAGE_VERSION));
    return rpc__map_encode_in_place(&m);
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

struct rpc__error rpc__etcd_maintain(const struct rpc__method *method, struct bytes body,
                                     const struct node_status *status, grpc_slice *ret_body) {
    if (status->member_id == 0) /* it joins a cluster, and has not learnt its ID yet */
        return rpc__etcd_error_of(method, STATUS_UNAVAILABLE, KV_PROBLEM_NONE, NULL);
    if (rpc__etcd_is(method, RPC__ETCD_DOWNGRADE)) {
        upb_Arena *arena = upb_Arena_New();
        struct rpc__error error = refuse_downgrade(body, arena);
        upb_Arena_Free(arena);
        return error;
    }
    *ret_body =
        rpc__etcd_is(method, RPC__ETCD_STATUS) ? encode_status(status) : encode_hash(status);
    return ok;
}
