/* The messages of KVService.GetOrigins and FindRevision, as the tables of the other codecs need
 * them. Decoders return false for another message, and encoders NULL without memory. */
#ifndef PHALANX_RPC_CODEC_ORIGIN_H
#define PHALANX_RPC_CODEC_ORIGIN_H

#include "kv/kv.h"

struct upb_Arena;

/* For the server. The caller frees `request->changes`, also after a failure. */
bool rpc__origins_request_decode(struct bytes body, struct upb_Arena *arena,
                                 struct kv_request *request);
bool rpc__moment_request_decode(struct bytes body, struct upb_Arena *arena,
                                struct kv_request *request);
char *rpc__origins_encode(const struct kv_response *response, struct upb_Arena *arena,
                          struct upb_Arena *bytes, size_t *ret_size);
char *rpc__moment_encode(const struct kv_response *response, struct upb_Arena *arena,
                         struct upb_Arena *bytes, size_t *ret_size);

/* For the client. */
char *rpc__origins_request_encode(const struct kv_request *request, struct upb_Arena *arena,
                                  size_t *ret_size);
char *rpc__moment_request_encode(const struct kv_request *request, struct upb_Arena *arena,
                                 size_t *ret_size);
bool rpc__origins_decode(struct bytes body, struct upb_Arena *arena,
                         struct kv_response *ret_response);
bool rpc__moment_decode(struct bytes body, struct upb_Arena *arena,
                        struct kv_response *ret_response);

#endif
