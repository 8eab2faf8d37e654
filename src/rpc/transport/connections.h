/* The accepted connections of this process, and the limit on their descriptors. */
#ifndef PHALANX_RPC_TRANSPORT_CONNECTIONS_H
#define PHALANX_RPC_TRANSPORT_CONNECTIONS_H

#include "rpc/rpc.h"

#include <grpc/grpc.h>

/* Clients have `count` descriptors at most, and leave a quarter of all there are, up to a bound, to
 * this process. */
void rpc__connections_bound(size_t count);
/* A connection was accepted for `owner`. False: there is no place for it, not even that of one that
 * was silent for a while. Any thread, like all of these. */
MUST_USE bool rpc__connection_enter(const void *owner, int fd);
/* The descriptor of the connection that brought a call; -1: unknown. gRPC may have closed it, and
 * another connection may have it. */
int rpc__connection_of(grpc_call *call);
/* End all of this owner's, as if the process were gone. Who reads from them closes them. */
void rpc__connections_cut(const void *owner);
void rpc__connections_refused(void); /* one, for want of a descriptor */
void rpc__connections_closed(void);  /* one that was silent, to make place for others */
/* A link of another node goes to this port of its own: its connection is not closed for others. */
void rpc__connection_keep(uint16_t port, bool is_kept);
/* The connection that received the most since the last call, and how much. The guard's thread. */
size_t rpc__connections_mark(uint64_t *ret_bytes);
void rpc__connection_shed(size_t index);

#endif
