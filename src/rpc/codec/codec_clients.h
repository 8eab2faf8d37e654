/* GetClientsResponse, as bytes. */
#ifndef PHALANX_RPC_CODEC_CLIENTS_H
#define PHALANX_RPC_CODEC_CLIENTS_H

#include "base/bytes.h"
#include "node/node_clients.h"

#include <grpc/slice.h>

grpc_slice rpc__clients_encode(const struct node_clients *clients);
/* False: it is not that message. */
bool rpc__clients_decode(struct bytes body, struct node_clients *ret_clients);

#endif
