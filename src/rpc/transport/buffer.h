/* Received messages as contiguous bytes. */
#ifndef PHALANX_RPC_TRANSPORT_BUFFER_H
#define PHALANX_RPC_TRANSPORT_BUFFER_H

#include "base/bytes.h"

#include <grpc/byte_buffer.h>
#include <grpc/slice.h>

/* Takes `body`, and returns the message as one slice, which the caller owns. */
grpc_slice rpc__message_take(grpc_byte_buffer *body);
/* The slice's bytes. Short ones are stored inline, so they are valid only until `slice` moves. */
struct bytes rpc__slice_bytes(const grpc_slice *slice);
/* The message as contiguous bytes, borrowed from `buffer`, or from `joined` if it arrived in
 * several pieces. Overwrites `joined`, which the caller must unreference. */
struct bytes rpc__buffer_bytes(grpc_byte_buffer *buffer, grpc_slice *joined);

#endif
