/* The messages of TakeBackup. */
#ifndef PHALANX_RPC_CODEC_BACKUP_H
#define PHALANX_RPC_CODEC_BACKUP_H

#include "base/bytes.h"
#include "node/backup_taking.h"

#include <grpc/slice.h>

/* The decoders return false for a malformed message. */
grpc_slice rpc__ticket_encode(uint64_t ticket);
bool rpc__ticket_decode(struct bytes body, uint64_t *ret_ticket);
grpc_slice rpc__taking_encode(const struct node_backup_taking *taking);
bool rpc__taking_decode(struct bytes body, struct node_backup_taking *ret_taking);

#endif
