#include "rpc/peer/codec_proof.h"

#include "phalanx/v1/raft.upb.h"

phalanx_v1_StartPair *rpc__start_make(const struct rpc_start *from, upb_Arena *arena) {
    phalanx_v1_StartPair *start = phalanx_v1_StartPair_new(arena);
    CHECK(start != NULL);
    phalanx_v1_StartPair_set_counter(start, from->counter);
    phalanx_v1_StartPair_set_nonce(start, from->nonce);
    return start;
}

struct rpc_start rpc__start_of(const phalanx_v1_StartPair *start) {
    if (start == NULL)
        return (struct rpc_start){0};
    return (struct rpc_start){.counter = phalanx_v1_StartPair_counter(start),
                              .nonce = phalanx_v1_StartPair_nonce(start)};
}

static upb_StringView view_of(const uint8_t *bytes, size_t len) {
    return upb_StringView_FromDataAndSize((const char *)bytes, len);
}

phalanx_v1_Proof *rpc__proof_make(const struct rpc_proof *from, upb_Arena *arena) {
    phalanx_v1_Proof *proof = phalanx_v1_Proof_new(arena);
    CHECK(proof != NULL);
    phalanx_v1_Proof_set_key(proof, view_of(from->key, sizeof from->key));
    phalanx_v1_Proof_set_signature(proof, view_of(from->signature, sizeof from->signature));
    phalanx_v1_Proof_set_tag(proof, view_of(from->tag, sizeof from->tag));
    return proof;
}

static void take(upb_StringView view, uint8_t *ret_bytes, size_t len) {
    if (view.size == len)
        memcpy(ret_bytes, view.data, len);
}

struct rpc_proof rpc__proof_of(const phalanx_v1_Proof *from) {
    struct rpc_proof proof = {0};
    if (from == NULL)
        return proof;
    take(phalanx_v1_Proof_key(from), proof.key, sizeof proof.key);
    take(phalanx_v1_Proof_signature(from), proof.signature, sizeof proof.signature);
    take(phalanx_v1_Proof_tag(from), proof.tag, sizeof proof.tag);
    return proof;
}
