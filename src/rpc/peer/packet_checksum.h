/* The field `checksum` of an Exchange message (raft.proto). It comes first and covers all bytes
 * after it, so it is verified before anything is parsed. */
#ifndef PHALANX_RPC_PACKET_CHECKSUM_H
#define PHALANX_RPC_PACKET_CHECKSUM_H

#include "base/bytes.h"

#include <grpc/slice_buffer.h>
#include <stdbool.h>

/* Reserve the field in the empty `slices`, add the frames, and then fill it in. */
void rpc__packet_checksum_reserve(grpc_slice_buffer *slices);
void rpc__packet_checksum_fill(grpc_slice_buffer *slices);

/* A message before the hello needs no checksum, so that a node of any version learns why it is
 * refused. Afterward, a missing one means that the first byte is corrupt. */
bool rpc__packet_is_corrupt(struct bytes body, bool needs_checksum);

#endif
