/* The unary messages of KVService, mapped to the state machine's requests and responses and back.
 * `m` has its arena. A decoding parses `body` into a struct of zeros, and an encoding sets
 * `m->root`. */
#ifndef PHALANX_RPC_CODEC_KV_H
#define PHALANX_RPC_CODEC_KV_H

#include "rpc/codec/codec_map.h"

/* `request->operation` must be set. After decoding, the caller frees `request->changes`. */
void rpc__map_kv_request(struct rpc__map *m, struct bytes body, struct kv_request *request);

void rpc__map_kv_response(struct rpc__map *m, struct bytes body, enum kv_operation operation,
                          struct kv_response *response);

/* Maps a KeyValue, which both scans and watches use. */
void rpc__map_item(struct rpc__map *m, struct phalanx_v1_KeyValue *message, struct kv_item *item);

struct phalanx_v1_Origin;
void rpc__map_origin(struct rpc__map *m, struct phalanx_v1_Origin *message,
                     struct kv_origin *origin);

#endif
