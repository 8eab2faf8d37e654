/* Requests that share a stream, and their responses: kv.proto. Private to the room. */
#ifndef PHALANX_RPC_CODEC_PIPELINE_H
#define PHALANX_RPC_CODEC_PIPELINE_H

#include "base/bytes.h"
#include "raft/raft.h"

#include <grpc/slice.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct rpc__map;
struct phalanx_v1_PipelinedRequest;
struct phalanx_v1_PipelinedResponse;

struct rpc__pipelined_request {
    uint64_t id;
    struct bytes method; /* its path; empty: as in the request before it */
    struct bytes message;
    uint64_t timeout_ms;             /* 0: not given */
    struct bytes caller;             /* signed; empty: authentication is not enabled */
    struct bytes sender;             /* between nodes: rpc__sender_encode() */
    bool is_detour;                  /* between nodes: the receiver forwards it to the leader */
    struct raft_forwarder forwarder; /* between nodes */
};

/* With `has_more` only `id` and `message` are set. */
struct rpc__pipelined_response {
    uint64_t id;
    struct bytes message;
    bool has_more;
    uint32_t code;
    struct bytes detail;
    bool is_not_applied;
    uint64_t index; /* this and the next two as in struct rpc_outcome */
    uint64_t term;
    uint64_t cluster_id;
};

/* ---- For messages that have them as parts ---------------------------------------------------- */

void rpc__map_request(struct rpc__map *m, struct phalanx_v1_PipelinedRequest *message,
                      struct rpc__pipelined_request *request);
void rpc__map_response(struct rpc__map *m, struct phalanx_v1_PipelinedResponse *message,
                       struct rpc__pipelined_response *response);

/* What such a part takes at most once it is encoded, with the message around it. */
size_t rpc__pipelined_request_bytes_max(const struct rpc__pipelined_request *request);
size_t rpc__pipelined_response_bytes_max(const struct rpc__pipelined_response *response);

/* ---- KVService.Pipeline ---------------------------------------------------------------------- */

/* A whole message with one part. Several, laid end to end, are one message with all parts. */
grpc_slice rpc__pipeline_response_encode(const struct rpc__pipelined_response *response);

/* A parsed message: its parts one after the other. What they point to lies in `body`, which is
 * borrowed, or in the list. */
struct rpc__pipelined;
/* NULL: it is not that message. */
struct rpc__pipelined *rpc__pipeline_request_parse(struct bytes body);
void rpc__pipelined_free(struct rpc__pipelined *pipelined);
/* False: there are no more. */
bool rpc__pipelined_next_request(struct rpc__pipelined *pipelined,
                                 struct rpc__pipelined_request *ret_request);

#endif
