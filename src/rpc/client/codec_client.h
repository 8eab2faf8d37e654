/* The messages of the client half: what it sends encoded, what it hears decoded. */
#ifndef PHALANX_RPC_CODEC_CLIENT_H
#define PHALANX_RPC_CODEC_CLIENT_H

#include "rpc/client/client.h"

#include <grpc/slice.h>

/* What one decoded message lives in; the next decoding into it ends the one before. Strings are
 * not copied: they stay in the body, which has to live as long. */
struct rpc__memory;

struct rpc__memory *rpc__memory_new(void); /* NULL: no memory */
void rpc__memory_free(struct rpc__memory *memory);
/* For the next decoding; valid until the one after. NULL: no memory. */
struct upb_Arena *rpc__memory_start(struct rpc__memory *memory);

/* The request as bytes of its own. STATUS_NO_MEMORY: nothing was made. */
enum status rpc__encode_kv_request(const struct kv_request *request, grpc_slice *ret_body);

/* STATUS_CORRUPT: the body is not that message. */
enum status rpc__decode_kv_response(struct rpc__memory *memory, struct bytes body,
                                    enum kv_operation operation, struct kv_response *ret_response);
/* A WatchRequest as bytes, the caller's; and what a WatchResponse says. */
grpc_slice rpc__encode_watch(const struct rpc_watch_request *request);
enum status rpc__decode_changes(struct rpc__memory *memory, struct bytes body,
                                const struct kv_event **ret_events, size_t *ret_count,
                                int64_t *ret_revision);
enum status rpc__decode_chunk(struct rpc__memory *memory, struct bytes body,
                              struct bytes *ret_chunk);

/* The same through etcd's API, for the operations of rpc_client_etcd(). */
grpc_slice rpc__etcd_client_encode(const struct kv_request *request, const struct kv_txn *txn,
                                   const char **ret_method);
enum status rpc__etcd_client_decode(struct rpc__memory *memory, struct bytes body,
                                    enum kv_operation operation, struct kv_response *ret_response);
/* The same for KV_AUTH_CHANGE and KV_AUTH_READ; and to log in. */
grpc_slice rpc__etcd_client_encode_auth(const struct kv_request *request, const char **ret_method);
enum status rpc__etcd_client_decode_auth(struct rpc__memory *memory, struct bytes body,
                                         const struct kv_request *request,
                                         struct kv_response *ret_response);
grpc_slice rpc__etcd_client_encode_login(struct bytes user, struct bytes password);
enum status rpc__etcd_client_decode_login(struct rpc__memory *memory, struct bytes body,
                                          char ret_token[static RPC_TOKEN_BYTES_MAX]);
/* A WatchRequest, and what a WatchResponse says. */
struct rpc__etcd_changes {
    const struct kv_event *events;
    size_t count;
    int64_t revision; /* the newest that the server had */
    bool is_progress; /* the response to a progress request */
    bool is_cancelled;
    int64_t compact_revision; /* why it is: older ones were asked for; 0: something else */
    struct bytes reason;      /* that, as text */
};
grpc_slice rpc__etcd_encode_watch(const struct rpc_watch_request *request, bool is_of_history);
grpc_slice rpc__etcd_encode_extra_watch(const struct rpc_watch_request *request, size_t index);
grpc_slice rpc__etcd_encode_progress_request(void);
enum status rpc__etcd_decode_changes(struct rpc__memory *memory, struct bytes body,
                                     struct rpc__etcd_changes *ret_changes);

#endif
