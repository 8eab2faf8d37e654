/* The metadata keys that nodes use when they forward a call. */
#ifndef PHALANX_RPC_TRANSPORT_METADATA_H
#define PHALANX_RPC_TRANSPORT_METADATA_H

#include "rpc/transport/buffer.h"

#include <grpc/grpc.h>
#include <stdio.h>

/* Request metadata of a client: the identity of the member that is to respond, in hex. */
#define RPC__MEMBER "phalanx-member"
/* Request metadata of a Range in key order: a decimal number of bytes. The response then ends after
 * about that many instead of at its limit, which only etcd needs. */
#define RPC__PAGE_BYTES "phalanx-page-bytes"
/* Request metadata of a write: its message (message_paths.h). */
#define RPC__MESSAGE "phalanx-message-bin"
/* Request metadata that marks a call as forwarded by another node. */
#define RPC__FORWARDED "phalanx-forwarded"
/* On a forwarded call, with authentication enabled: the signed caller (auth_caller_sign). */
#define RPC__CALLER "phalanx-caller"
/* On a forwarded call: proof that the sender is a member (server/linked_nodes.h). */
#define RPC__TICKET "phalanx-ticket"
/* Trailing metadata of the response to a forwarded call: the cluster ID, then the term and index of
 * the write's entry, in hex. */
#define RPC__APPLIED "phalanx-applied"
#define RPC__APPLIED_BYTES (3 * 16 + 3)

/* The first value of a key, borrowed; empty if there is none. */
static inline struct bytes rpc__metadata_find(const grpc_metadata_array *metadata,
                                              const char *key) {
    for (size_t i = 0; i < metadata->count; i++)
        if (grpc_slice_str_cmp(metadata->metadata[i].key, key) == 0)
            return rpc__slice_bytes(&metadata->metadata[i].value);
    return bytes_of(NULL, 0);
}

/* The caller releases the value. */
static inline grpc_metadata rpc__message_metadata(struct bytes message) {
    return (grpc_metadata){.key = grpc_slice_from_static_string(RPC__MESSAGE),
                           .value = grpc_slice_from_copied_buffer((const char *)message.data,
                                                                  message.len)};
}

/* The caller releases the value. */
static inline grpc_metadata rpc__page_bytes_metadata(size_t page_bytes) {
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%zu", page_bytes);
    return (grpc_metadata){.key = grpc_slice_from_static_string(RPC__PAGE_BYTES),
                           .value = grpc_slice_from_copied_string(digits)};
}

#endif
