/* Keeps strangers (os/perimeter.h) from listeners that require no certificate.
 *
 * A connection's address is judged once, when it arrives. A call then only looks the result up,
 * unless it comes from a stranger or names a public address. While authentication is enabled,
 * strangers are served as clients, but never as nodes, because nodes do not log in. */
#ifndef PHALANX_RPC_SERVER_SCREENING_H
#define PHALANX_RPC_SERVER_SCREENING_H

#include "rpc/server/call.h"

enum rpc__screening {
    RPC__PASS,
    /* The gateway tells the stranger why it is refused. gRPC never gets the connection, as Debian's
     * release has open advisories in its parser. */
    RPC__EXPLAIN,
    RPC__CLOSE,
};

/* On a listener's thread, for each connection before it is handed on. */
enum rpc__screening rpc__screen_connection(struct rpc__port *port, int fd, bool has_tls);

/* GRPC_STATUS_OK: the call's address is no reason to refuse it. */
struct rpc__error rpc__screen_call(const struct rpc_call *call);

/* Closes the connections of strangers, with their streams, unless authentication is enabled. */
void rpc__close_strangers(struct rpc_server *server);

#endif
