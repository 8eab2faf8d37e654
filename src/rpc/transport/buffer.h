/* Received messages as contiguous bytes. */
#ifndef PHALANX_RPC_TRANSPORT_BUFFER_H
#define PHALANX_RPC_TRANSPORT_BUFFER_H

#include "base/bytes.h"

#include <grpc/byte_buffer.h>
#include <grpc/slice.h>

/* A received message as one slice, the caller's; takes `body`. */
grpc_slice rpc__message_take(grpc_byte_buffer *body);
/* Its bytes, valid as long as `slice` stays where it is: short ones lie inside of it. */
struct bytes rpc__slice_bytes(const grpc_slice *slice);
/* A received message as one run of bytes, borrowed from the buffer, or from `joined` when it came
 * in several pieces. `joined` is unreferenced by the caller, whatever it held before is lost. */
struct bytes rpc__buffer_bytes(grpc_byte_buffer *buffer, grpc_slice *joined);

#endif
