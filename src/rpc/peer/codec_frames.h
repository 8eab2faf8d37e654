/* The messages in the frames of a link, mapped to structs and back (codec_map.h). Whatever arrives
 * is hostile until it has been decoded without a problem. Private to the codec. */
#ifndef PHALANX_RPC_CODEC_FRAMES_H
#define PHALANX_RPC_CODEC_FRAMES_H

#include "rpc/codec/codec_map.h"
#include "rpc/nodes.h"

struct phalanx_v1_Hello;
struct phalanx_v1_Proof;
struct phalanx_v1_RaftMessage;
struct phalanx_v1_StartPair;

/* An index, a term or a duration. It must be so small that no sum of them overflows. */
#define RPC__NUMBER_MAX ((uint64_t)1 << 62)
#define RPC__MAP_NUMBER(type, field, value) \
    (RPC__MAP(type, field, value), \
     rpc__map_require(m, (value) < RPC__NUMBER_MAX, "a number is too large"))

/* All of these decode into structs of zeros. */
void rpc__map_start_pair(struct rpc__map *m, struct phalanx_v1_StartPair *message,
                         struct rpc_start *start);

/* A part that is missing, or of another length, stays zeros: it proves nothing. */
void rpc__map_proof(struct rpc__map *m, struct phalanx_v1_Proof *message, struct rpc_proof *proof);

/* For a hello of another protocol version, decodes only the refusal: the other fields may have a
 * different meaning there. */
void rpc__map_hello(struct rpc__map *m, struct phalanx_v1_Hello *message, struct rpc_hello *hello);

/* Decodes the message kind. False: the kind is unknown to this version. */
bool rpc__take_raft_kind(const struct phalanx_v1_RaftMessage *message, struct raft_message *raft);

/* When decoding, the kind of `raft` must already be set. */
void rpc__map_raft(struct rpc__map *m, struct phalanx_v1_RaftMessage *message,
                   struct raft_message *raft);

#endif
