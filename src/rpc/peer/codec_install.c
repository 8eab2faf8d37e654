#include "rpc/peer/codec_install.h"

#include "rpc/peer/codec_frames.h"

#include "phalanx/v1/raft.upb.h"

static void map_head(struct rpc__map *m, phalanx_v1_SnapshotHead *message,
                     struct rpc_install_head *head) {
    RPC__MAP(SnapshotHead, cluster_id, head->cluster_id);
    RPC__MAP(SnapshotHead, from, head->from);
    RPC__MAP(SnapshotHead, to, head->to);
    RPC__MAP_NUMBER(SnapshotHead, term, head->term);
    RPC__MAP_NUMBER(SnapshotHead, index, head->index);
    RPC__MAP(SnapshotHead, index_term, head->index_term);
    RPC__MAP_CHILD(SnapshotHead, receiver_start, rpc__map_start_pair, &head->receiver_start);
    RPC__MAP_CHILD(SnapshotHead, proof_of_sender, rpc__map_proof, &head->proof_of_sender);
}

static void map_request(struct rpc__map *m, phalanx_v1_InstallSnapshotRequest *message,
                        struct rpc_install_head *head) {
    RPC__MAP_CHILD(InstallSnapshotRequest, head, map_head, head);
}

grpc_slice rpc__install_head_encode(const struct rpc_install_head *head) {
    struct rpc__map m;
    map_request(&m, RPC__MAP_NEW(&m, InstallSnapshotRequest), (struct rpc_install_head *)head);
    return rpc__map_encode(&m);
}

/* Like RPC__MAP_PARSE, with a limited arena: each repetition of a oneof field allocates again. */
static phalanx_v1_InstallSnapshotRequest *parse(struct rpc__map *m, struct rpc__parser *parser,
                                                struct bytes body) {
    *m = (struct rpc__map){.is_decoding = true,
                           .arena = rpc__parser_init(parser, RPC__PARSED_BYTES_MAX(body))};
    phalanx_v1_InstallSnapshotRequest *empty = phalanx_v1_InstallSnapshotRequest_new(m->arena);
    void *parsed = RPC__PARSE(phalanx_v1_InstallSnapshotRequest, body, m->arena);
    return rpc__map_parsed(m, parsed, "the request is malformed") ? parsed : empty;
}

enum status rpc__install_head_decode(struct bytes body, struct rpc_install_head *ret_head) {
    struct rpc__map m;
    struct rpc__parser parser;
    struct rpc_install_head head = {0};
    map_request(&m, parse(&m, &parser, body), &head);
    if (rpc__map_finish(&m) != NULL || head.index == 0 || head.index_term > head.term)
        return STATUS_CORRUPT;
    *ret_head = head;
    return STATUS_OK;
}

grpc_slice rpc__install_chunk_encode(struct bytes chunk) {
    struct rpc__map m;
    phalanx_v1_InstallSnapshotRequest *message = RPC__MAP_NEW(&m, InstallSnapshotRequest);
    RPC__SET(InstallSnapshotRequest, chunk, rpc__view_of(chunk));
    return rpc__map_encode_in_place(&m);
}

enum status rpc__install_chunk_decode(struct bytes body, struct bytes *ret_chunk) {
    struct rpc__map m;
    struct rpc__parser parser;
    const phalanx_v1_InstallSnapshotRequest *message = parse(&m, &parser, body);
    rpc__map_require(&m, RPC__GET(InstallSnapshotRequest, has_chunk), "a chunk is missing");
    *ret_chunk = rpc__view_in_body(body, RPC__GET(InstallSnapshotRequest, chunk));
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}

grpc_slice rpc__install_answer_encode(raft_index index) {
    struct rpc__map m;
    phalanx_v1_InstallSnapshotResponse_set_index(RPC__MAP_NEW(&m, InstallSnapshotResponse), index);
    return rpc__map_encode(&m);
}

enum status rpc__install_answer_decode(struct bytes body, raft_index *ret_index) {
    struct rpc__map m;
    *ret_index =
        phalanx_v1_InstallSnapshotResponse_index(RPC__MAP_PARSE(&m, InstallSnapshotResponse, body));
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}
