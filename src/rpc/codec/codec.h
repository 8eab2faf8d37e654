/* Server-side messages of KVService and ClusterService, as bytes. Private to the room. */
#ifndef PHALANX_RPC_CODEC_H
#define PHALANX_RPC_CODEC_H

#include "base/bytes.h"
#include "kv/kv.h"
#include "node/node_status.h"

#include <grpc/slice.h>

/* A request's message. What `ret_request` points to lies in `body`. False: not that message, or
 * one that says something we do not know; then `ret_request` is undefined. The caller frees its
 * `changes` in either case. */
bool rpc__decode_request(enum kv_operation operation, struct bytes body,
                         struct kv_request *ret_request);

/* A string that was parsed out of `body`, as it lies there: upb copies strings in a message's last
 * bytes into the arena, whatever it is told about aliasing, and the arena is gone before the
 * request is. */
struct bytes rpc__bytes_in_body(struct bytes body, const char *data, size_t len);

/* The part of `slice` that was parsed out of its bytes; the caller's. A small part is a copy, so
 * that a request which waits does not keep its whole batch in memory. */
grpc_slice rpc__slice_part(const grpc_slice *slice, struct bytes part);

/* A response's message, for gRPC to send; the caller's. Copies what it needs of `response`. */
grpc_slice rpc__response_encode(enum kv_operation operation, const struct kv_response *response);

/* The same item in answers and watches; borrows from `from` until it is serialized. */
struct phalanx_v1_KeyValue;
struct upb_Arena;
struct phalanx_v1_KeyValue *rpc__item_make(const struct kv_item *from, struct upb_Arena *arena);

/* The encoded bytes with the arena that they lie in, which goes with them. */
grpc_slice rpc__slice_of_arena(struct upb_Arena *arena, char *data, size_t size);
/* A copy of the encoded bytes, for short messages. Frees the arena. */
grpc_slice rpc__slice_copied(struct upb_Arena *arena, const char *data, size_t size);

/* SaveSnapshotResponse, likewise. */
grpc_slice rpc__chunk_encode(struct bytes chunk);

/* StatusResponse. Its size is bounded by that of its texts. */
#define RPC__STATUS_BYTES_MAX ((size_t)3072)
size_t rpc__status_encode(const struct node_status *status, uint8_t data[RPC__STATUS_BYTES_MAX]);
/* Truncates long texts. STATUS_CORRUPT: the body is not that message. */
enum status rpc__status_decode(struct bytes body, struct node_status *ret_status, char *ret_version,
                               size_t version_size);

/* Whether `body` is a message at all, for requests without fields. */
bool rpc__decode_empty(struct bytes body);

#endif
