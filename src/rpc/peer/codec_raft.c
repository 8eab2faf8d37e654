#include "rpc/peer/codec_raft.h"

#include "rpc/codec/codec_upb.h"
#include "rpc/peer/codec_proof.h"

#include "phalanx/v1/raft.upb.h"

#include <stdlib.h>

/* Room for a small message on its way out, and for its bytes. */
#define BLOCK_BYTES 4096

/* What a message needs beside its entries, and an entry beside its payload: tags, lengths and
 * numbers, each of at most 10 bytes. */
#define MESSAGE_HEAD_BYTES_MAX ((size_t)128)
#define ENTRY_HEAD_BYTES_MAX ((size_t)32)

/* ---- Out: hello ---------------------------------------------------------------------------- */

static void fill_proofs(phalanx_v1_Hello *to, const struct rpc_hello *from, upb_Arena *arena) {
    phalanx_v1_Hello_set_start(to, rpc__start_make(&from->start, arena));
    phalanx_v1_Hello_set_remembered(to, rpc__start_make(&from->remembered, arena));
    phalanx_v1_Hello_set_proof(to, rpc__start_make(&from->proof, arena));
    phalanx_v1_Hello_set_challenge(to, from->challenge);
    phalanx_v1_Hello_set_answer(to, from->answer);
    if (from->answer != 0)
        phalanx_v1_Hello_set_proof_of_sender(to, rpc__proof_make(&from->proof_of_sender, arena));
}

static void fill_refusal(phalanx_v1_Hello *to, const struct rpc_hello *from, upb_Arena *arena) {
    if (from->refusal == RPC_REFUSAL_NONE)
        return;
    phalanx_v1_Refusal *refusal = phalanx_v1_Hello_mutable_refusal(to, arena);
    CHECK(refusal != NULL);
    phalanx_v1_Refusal_set_code(refusal, (int32_t)from->refusal);
    phalanx_v1_Refusal_set_text(refusal, upb_StringView_FromString(from->refusal_text));
}

static void fill_hello(phalanx_v1_Hello *to, const struct rpc_hello *from, upb_Arena *arena) {
    phalanx_v1_Hello_set_protocol_version(to, RPC_PROTOCOL_VERSION);
    phalanx_v1_Hello_set_software_version(to, upb_StringView_FromString(from->software_version));
    phalanx_v1_Hello_set_cluster_label(to, upb_StringView_FromString(from->cluster_label));
    phalanx_v1_Hello_set_cluster_id(to, from->cluster_id);
    phalanx_v1_Hello_set_sender(to, from->sender);
    phalanx_v1_Hello_set_name(to, upb_StringView_FromString(from->name));
    phalanx_v1_Hello_set_receiver(to, from->receiver);
    phalanx_v1_Hello_set_address(to, upb_StringView_FromString(from->address));
    phalanx_v1_Hello_set_http_address(to, upb_StringView_FromString(from->http_address));
    phalanx_v1_Hello_set_region(to, upb_StringView_FromString(from->region));
    phalanx_v1_Hello_set_is_blank(to, from->is_blank);
    phalanx_v1_Hello_set_takes_requests(to, true);
    phalanx_v1_Hello_set_objection(to, (int32_t)from->objection);
    phalanx_v1_Hello_set_is_asking(to, from->is_asking);
    phalanx_v1_Hello_set_leader_nonce(to, from->leader_nonce);
    phalanx_v1_Hello_set_last_index(to, from->last_index);
    phalanx_v1_Hello_set_sealed_cluster_id(to, from->sealed_cluster_id);
    fill_proofs(to, from, arena);
    fill_refusal(to, from, arena);
}

/* ---- Out: Raft messages -------------------------------------------------------------------- */

static phalanx_v1_Vote *make_vote(const struct raft_message *from, upb_Arena *arena) {
    phalanx_v1_Vote *vote = phalanx_v1_Vote_new(arena);
    CHECK(vote != NULL);
    phalanx_v1_Vote_set_last_index(vote, from->vote.last_index);
    phalanx_v1_Vote_set_last_term(vote, from->vote.last_term);
    phalanx_v1_Vote_set_is_transfer(vote, from->vote.is_transfer);
    return vote;
}

static phalanx_v1_VoteAnswer *make_vote_answer(const struct raft_message *from, upb_Arena *arena) {
    phalanx_v1_VoteAnswer *answer = phalanx_v1_VoteAnswer_new(arena);
    CHECK(answer != NULL);
    phalanx_v1_VoteAnswer_set_is_granted(answer, from->vote_answer.is_granted);
    return answer;
}

static phalanx_v1_Entry *make_entry(const struct raft_entry *from, upb_Arena *arena) {
    phalanx_v1_Entry *entry = phalanx_v1_Entry_new(arena);
    CHECK(entry != NULL);
    phalanx_v1_Entry_set_term(entry, from->term);
    phalanx_v1_Entry_set_type(entry, (int32_t)from->type);
    phalanx_v1_Entry_set_payload(entry, rpc__view_of(from->payload));
    return entry;
}

static phalanx_v1_Append *make_append(const struct raft_message *from,
                                      const struct raft_entry *entries, size_t count,
                                      upb_Arena *arena) {
    phalanx_v1_Append *append = phalanx_v1_Append_new(arena);
    CHECK(append != NULL);
    phalanx_v1_Append_set_prev_index(append, from->append.prev_index);
    phalanx_v1_Append_set_prev_term(append, from->append.prev_term);
    phalanx_v1_Append_set_commit_index(append, from->append.commit_index);
    phalanx_v1_Entry **list = phalanx_v1_Append_resize_entries(append, count, arena);
    CHECK(list != NULL);
    for (size_t i = 0; i < count; i++) {
        CHECK(entries[i].index == from->append.prev_index + 1 + i);
        list[i] = make_entry(&entries[i], arena);
    }
    return append;
}

static phalanx_v1_AppendAnswer *make_append_answer(const struct raft_message *from,
                                                   upb_Arena *arena) {
    phalanx_v1_AppendAnswer *answer = phalanx_v1_AppendAnswer_new(arena);
    CHECK(answer != NULL);
    phalanx_v1_AppendAnswer_set_is_match(answer, from->append_answer.is_match);
    phalanx_v1_AppendAnswer_set_index(answer, from->append_answer.index);
    phalanx_v1_AppendAnswer_set_hint_index(answer, from->append_answer.hint_index);
    phalanx_v1_AppendAnswer_set_hint_term(answer, from->append_answer.hint_term);
    return answer;
}

static phalanx_v1_Heartbeat *make_heartbeat(const struct raft_message *from, upb_Arena *arena) {
    phalanx_v1_Heartbeat *heartbeat = phalanx_v1_Heartbeat_new(arena);
    CHECK(heartbeat != NULL);
    phalanx_v1_Heartbeat_set_round(heartbeat, from->heartbeat.round);
    phalanx_v1_Heartbeat_set_commit_index(heartbeat, from->heartbeat.commit_index);
    phalanx_v1_Heartbeat_set_offers_lease(heartbeat, from->heartbeat.offers_lease);
    return heartbeat;
}

static phalanx_v1_HeartbeatAnswer *make_heartbeat_answer(const struct raft_message *from,
                                                         upb_Arena *arena) {
    phalanx_v1_HeartbeatAnswer *answer = phalanx_v1_HeartbeatAnswer_new(arena);
    CHECK(answer != NULL);
    phalanx_v1_HeartbeatAnswer_set_round(answer, from->heartbeat_answer.round);
    phalanx_v1_HeartbeatAnswer_set_election_timeout_ms(answer,
                                                       from->heartbeat_answer.election_timeout_ms);
    phalanx_v1_HeartbeatAnswer_set_is_full(answer, from->heartbeat_answer.fitness.is_full);
    phalanx_v1_HeartbeatAnswer_set_is_damaged(answer, from->heartbeat_answer.fitness.is_damaged);
    phalanx_v1_HeartbeatAnswer_set_write_ms(answer, from->heartbeat_answer.fitness.write_ms);
    return answer;
}

static phalanx_v1_TimeoutNow *make_timeout_now(upb_Arena *arena) {
    phalanx_v1_TimeoutNow *now = phalanx_v1_TimeoutNow_new(arena);
    CHECK(now != NULL);
    return now;
}

static phalanx_v1_ReadIndex *make_read(const struct raft_message *from, upb_Arena *arena) {
    phalanx_v1_ReadIndex *read = phalanx_v1_ReadIndex_new(arena);
    CHECK(read != NULL);
    phalanx_v1_ReadIndex_set_token(read, from->read.token);
    phalanx_v1_ReadIndex_set_index(read, from->read.index);
    return read;
}

static phalanx_v1_ReadLease *make_lease(const struct raft_message *from, upb_Arena *arena) {
    phalanx_v1_ReadLease *lease = phalanx_v1_ReadLease_new(arena);
    CHECK(lease != NULL);
    phalanx_v1_ReadLease_set_life(lease, from->lease.question.life);
    phalanx_v1_ReadLease_set_number(lease, from->lease.question.number);
    phalanx_v1_ReadLease_set_sets(lease, from->lease.sets);
    phalanx_v1_ReadLease_set_division(lease, from->lease.division);
    phalanx_v1_ReadLease_set_lease_ms(lease, from->lease.lease_ms);
    phalanx_v1_ReadLease_set_index(lease, from->lease.index);
    phalanx_v1_ReadLease_set_configuration(lease, from->lease.configuration);
    return lease;
}

static void fill_body(phalanx_v1_RaftMessage *to, const struct raft_message *from,
                      const struct raft_entry *entries, size_t count, upb_Arena *arena) {
    switch (from->kind) {
    case RAFT_PRE_VOTE: phalanx_v1_RaftMessage_set_pre_vote(to, make_vote(from, arena)); return;
    case RAFT_PRE_VOTE_ANSWER:
        phalanx_v1_RaftMessage_set_pre_vote_answer(to, make_vote_answer(from, arena));
        return;
    case RAFT_VOTE: phalanx_v1_RaftMessage_set_vote(to, make_vote(from, arena)); return;
    case RAFT_VOTE_ANSWER:
        phalanx_v1_RaftMessage_set_vote_answer(to, make_vote_answer(from, arena));
        return;
    case RAFT_APPEND:
        phalanx_v1_RaftMessage_set_append(to, make_append(from, entries, count, arena));
        return;
    case RAFT_APPEND_ANSWER:
        phalanx_v1_RaftMessage_set_append_answer(to, make_append_answer(from, arena));
        return;
    case RAFT_HEARTBEAT:
        phalanx_v1_RaftMessage_set_heartbeat(to, make_heartbeat(from, arena));
        return;
    case RAFT_HEARTBEAT_ANSWER:
        phalanx_v1_RaftMessage_set_heartbeat_answer(to, make_heartbeat_answer(from, arena));
        return;
    case RAFT_TIMEOUT_NOW:
        phalanx_v1_RaftMessage_set_timeout_now(to, make_timeout_now(arena));
        return;
    case RAFT_READ: phalanx_v1_RaftMessage_set_read(to, make_read(from, arena)); return;
    case RAFT_READ_ANSWER:
        phalanx_v1_RaftMessage_set_read_answer(to, make_read(from, arena));
        return;
    case RAFT_LEASE: phalanx_v1_RaftMessage_set_lease(to, make_lease(from, arena)); return;
    case RAFT_LEASE_ANSWER:
        phalanx_v1_RaftMessage_set_lease_answer(to, make_lease(from, arena));
        return;
    case RAFT_LEASE_BACK:
        phalanx_v1_RaftMessage_set_lease_back(to, make_lease(from, arena));
        return;
    }
    CHECK(!"a Raft message");
}

static phalanx_v1_RaftMessage *make_message(const struct raft_message *from,
                                            const struct raft_entry *entries, size_t count,
                                            upb_Arena *arena) {
    phalanx_v1_RaftMessage *message = phalanx_v1_RaftMessage_new(arena);
    CHECK(message != NULL);
    phalanx_v1_RaftMessage_set_from(message, from->from);
    phalanx_v1_RaftMessage_set_to(message, from->to);
    phalanx_v1_RaftMessage_set_term(message, from->term);
    phalanx_v1_RaftMessage_set_held_index(message, from->held_index);
    fill_body(message, from, entries, count, arena);
    return message;
}

/* ---- Out: slices --------------------------------------------------------------------------- */

/* A message with one empty frame. */
static phalanx_v1_ExchangeRequest *exchange_new(upb_Arena *arena, phalanx_v1_Frame **ret_frame) {
    phalanx_v1_ExchangeRequest *exchange = phalanx_v1_ExchangeRequest_new(arena);
    CHECK(exchange != NULL);
    *ret_frame = phalanx_v1_ExchangeRequest_add_frames(exchange, arena);
    CHECK(*ret_frame != NULL);
    return exchange;
}

static char *serialize(const void *exchange, upb_Arena *arena, size_t *ret_size) {
    return phalanx_v1_ExchangeRequest_serialize(exchange, arena, ret_size);
}

/* As bytes, copied out of the arena. */
static grpc_slice encode_small(const phalanx_v1_ExchangeRequest *exchange, upb_Arena *arena) {
    size_t size = 0;
    char *data = phalanx_v1_ExchangeRequest_serialize(exchange, arena, &size);
    CHECK(data != NULL);
    return grpc_slice_from_copied_buffer(data, size);
}

grpc_slice rpc__hello_encode(const struct rpc_hello *hello) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_Frame *frame = NULL;
    phalanx_v1_ExchangeRequest *exchange = exchange_new(arena, &frame);
    phalanx_v1_Hello *message = phalanx_v1_Frame_mutable_hello(frame, arena);
    CHECK(message != NULL);
    fill_hello(message, hello, arena);
    grpc_slice slice = encode_small(exchange, arena);
    upb_Arena_Free(arena);
    return slice;
}

static size_t entries_bytes_max(const struct raft_entry *entries, size_t count) {
    size_t bytes = count * ENTRY_HEAD_BYTES_MAX;
    for (size_t i = 0; i < count; i++)
        bytes += entries[i].payload.len;
    return bytes;
}

grpc_slice rpc__raft_message_encode(const struct raft_message *message,
                                    const struct raft_entry *entries, size_t count) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    CHECK(count == 0 || message->kind == RAFT_APPEND);
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_Frame *frame = NULL;
    phalanx_v1_ExchangeRequest *exchange = exchange_new(arena, &frame);
    phalanx_v1_Frame_set_message(frame, make_message(message, entries, count, arena));
    grpc_slice slice =
        count == 0 ? encode_small(exchange, arena)
                   : rpc__encode(exchange, serialize,
                                 MESSAGE_HEAD_BYTES_MAX + entries_bytes_max(entries, count));
    upb_Arena_Free(arena);
    return slice;
}

grpc_slice rpc__link_bytes_encode(enum rpc_bytes_kind kind, struct bytes bytes) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_Frame *frame = NULL;
    phalanx_v1_ExchangeRequest *exchange = exchange_new(arena, &frame);
    switch (kind) {
    case RPC_BYTES_BOOTSTRAP: phalanx_v1_Frame_set_bootstrap(frame, rpc__view_of(bytes)); break;
    case RPC_BYTES_NOTE: phalanx_v1_Frame_set_note(frame, rpc__view_of(bytes)); break;
    }
    grpc_slice slice = rpc__encode(exchange, serialize, MESSAGE_HEAD_BYTES_MAX + bytes.len);
    upb_Arena_Free(arena);
    return slice;
}

grpc_slice rpc__request_frame_encode(const struct rpc__pipelined_request *request) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_Frame *frame = NULL;
    phalanx_v1_ExchangeRequest *exchange = exchange_new(arena, &frame);
    phalanx_v1_Frame_set_request(frame, rpc__pipelined_request_make(request, arena));
    grpc_slice slice = rpc__encode(exchange, serialize, rpc__pipelined_request_bytes_max(request));
    upb_Arena_Free(arena);
    return slice;
}

grpc_slice rpc__response_frame_encode(const struct rpc__pipelined_response *response) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_Frame *frame = NULL;
    phalanx_v1_ExchangeRequest *exchange = exchange_new(arena, &frame);
    phalanx_v1_Frame_set_response(frame, rpc__pipelined_response_make(response, arena));
    grpc_slice slice =
        rpc__encode(exchange, serialize, rpc__pipelined_response_bytes_max(response));
    upb_Arena_Free(arena);
    return slice;
}
