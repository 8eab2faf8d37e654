/* The methods that take a write's message, which travels as metadata.
 *
 * etcd ignores unknown metadata, and would store the write without its message. So such a write
 * calls its method by a second path, which etcd refuses as UNIMPLEMENTED. That also holds behind a
 * load balancer, where an earlier question about the version would prove nothing. */
#ifndef PHALANX_RPC_TRANSPORT_MESSAGE_PATHS_H
#define PHALANX_RPC_TRANSPORT_MESSAGE_PATHS_H

#include "base/bytes.h"

/* The path by which a write with this message calls the method `path`. It is `path` itself if the
 * message is empty, and otherwise static. */
const char *rpc__path_for_message(const char *path, struct bytes message);

/* The usual path of the method that `path` names; empty: it is no second path. */
struct bytes rpc__path_without_message(struct bytes path);

#endif
