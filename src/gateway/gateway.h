/* The gateway room: etcd's API for programs that speak HTTP/1.1 and JSON, on the ports of gRPC.
 *
 *     POST /v3/...           each method of etcd's services: {"key":"Zm9v"} and the like. Streams
 *                            answer with a line for each message, {"result":{...}}, and stay open
 *     GET  /version          the version of etcd's API
 *     GET  /health           {"health":"true","reason":""}, or 503; ?serializable=true asks this
 *                            node alone, ?exclude=NOSPACE forgives an alarm
 *     GET  /livez, /readyz   ok, or 503 with the checks that failed; ?verbose names all, ?exclude=C
 *                            leaves one out; /livez/C does one
 *     GET  /metrics          for Prometheus
 *
 * Nothing is decided here. A method is called over gRPC, within the process, with the token of the
 * Authorization header: whatever is refused there is refused here. A client's certificate lets it
 * in, and makes it no user. Requests with an Origin header are refused, because a browser sends
 * them for any page. */
#ifndef PHALANX_GATEWAY_H
#define PHALANX_GATEWAY_H

#include "node/node_status.h"
#include "rpc/rpc.h"

struct gateway;

/* `context` is used until gateway_stop(). */
struct gateway_config {
    struct rpc_server *server; /* bound; started before the first connection comes */
    size_t memory_bytes;       /* of the process; bodies and answers take a part. 0: plenty */
    bool has_tls;
    struct rpc_tls tls; /* what rpc_use_tls() was given; its texts are used until gateway_free() */
    void *context;
    /* Copy what is published. Must not wait, like the next. */
    void (*read_status)(void *context, struct node_status *ret_status);
    /* The page for Prometheus, malloc'd; NULL: no memory. */
    char *(*print_metrics)(void *context, size_t *ret_len);
};

/* STATUS_NO_MEMORY  nothing was made. */
MUST_USE enum status gateway_new(const struct gateway_config *config, struct gateway **ret_gateway);

/* Serve a connection: the on_connection() of rpc_http_handlers, whose context is the gateway. Any
 * thread, until gateway_free(). */
void gateway_take(void *gateway, int fd);

/* Lets requests end, for a moment, and closes all connections. Those that still come are closed.
 * Before the server is freed. */
void gateway_stop(struct gateway *gateway);
/* After the server was freed. NULL is fine. */
void gateway_free(struct gateway *gateway);

#endif
