/* Proofs and starts, which several messages have. Private to the codec. */
#ifndef PHALANX_RPC_CODEC_PROOF_H
#define PHALANX_RPC_CODEC_PROOF_H

#include "rpc/nodes.h"

struct phalanx_v1_Proof;
struct phalanx_v1_StartPair;
struct upb_Arena;

/* In the arena's memory; a proof borrows from `from` until it is serialized. */
struct phalanx_v1_StartPair *rpc__start_make(const struct rpc_start *from, struct upb_Arena *arena);
struct phalanx_v1_Proof *rpc__proof_make(const struct rpc_proof *from, struct upb_Arena *arena);

/* What is missing, or of another length, is zeros: it proves nothing. */
struct rpc_start rpc__start_of(const struct phalanx_v1_StartPair *start);
struct rpc_proof rpc__proof_of(const struct phalanx_v1_Proof *proof);

/* Peers' indexes and terms are below it, so that no sum of theirs overflows. */
#define RPC__NUMBER_MAX ((uint64_t)1 << 62)

#endif
