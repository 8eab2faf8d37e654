/* The messages of InspectService, for both sides. */
#ifndef PHALANX_RPC_CODEC_INSPECT_H
#define PHALANX_RPC_CODEC_INSPECT_H

#include "kv/inspect.h"

#include <grpc/slice.h>

#define RPC__GET_USAGE "/phalanx.v1.InspectService/GetUsage"
#define RPC__LIST_LOCKS "/phalanx.v1.InspectService/ListLocks"
#define RPC__LIST_CHANGES "/phalanx.v1.InspectService/ListChanges"

struct upb_Arena;

const char *rpc__inspection_method(enum kv_inspection_kind kind);

grpc_slice rpc__inspection_encode(const struct kv_request *request);

/* Fills `inspection`, whose kind must be set, and builds its request. Both borrow from `body`.
 * Returns what is wrong with the message, or NULL. */
const char *rpc__inspection_decode(struct bytes body, struct kv_inspection *inspection,
                                   struct kv_request *ret_request);

grpc_slice rpc__inspected_encode(enum kv_inspection_kind kind,
                                 const struct kv_inspected *inspected);

/* The result borrows from `body` and `arena`. False: `body` is malformed, or `arena` is NULL. */
MUST_USE bool rpc__inspected_decode(enum kv_inspection_kind kind, struct bytes body,
                                    struct upb_Arena *arena, struct kv_inspected *ret_inspected);

#endif
