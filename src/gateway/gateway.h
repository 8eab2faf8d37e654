/* The HTTP side of the listeners: etcd's JSON API, probes and metrics, over HTTP/1.1 and HTTP/2.
 *
 *     POST /v3/...           each method of etcd's services: {"key":"Zm9v"} and the like. A stream
 *                            has one JSON object per message, in both directions at once
 *     GET  /v3/...           the same over WebSocket
 *     GET  /version          the version of etcd's API
 *     GET  /health           {"health":"true","reason":""}, or 503; ?serializable=true asks this
 *                            node alone, ?exclude=NOSPACE ignores an alarm
 *     GET  /livez, /readyz   ok, or 503 with the checks that failed; ?verbose names all, ?exclude=C
 *                            leaves one out; /livez/C runs one
 *     GET  /metrics          for Prometheus
 *
 * A TLS client that offers both HTTP versions may be curl or a proxy of gRPC clients. Its
 * connection comes here, and each gRPC call on it is relayed unchanged.
 *
 * Nothing is authorized here: methods are called over gRPC within the process, where every check
 * and limit applies. A client certificate names the user of a relayed gRPC call, but never of a
 * JSON request, as a browser would present it for any page. */
#ifndef PHALANX_GATEWAY_H
#define PHALANX_GATEWAY_H

#include "node/node_status.h"
#include "rpc/rpc.h"

struct gateway;
struct gateway_listener;

/* Everything that it points to is used until gateway_stop(). */
struct gateway_config {
    struct rpc_server *server; /* started before the first connection comes */
    size_t request_bytes_max;  /* of one request in protobuf */
    uint32_t streams_max;      /* on one HTTP/2 connection; 0: the default */
    uint64_t keepalive_ms;     /* these two as in rpc_listener_config, but 0: no pings */
    uint64_t keepalive_timeout_ms;
    uint16_t debug_port; /* of the debug server on 127.0.0.1, for `has_native_probes` */
    void *context;
    /* Copy what is published. Must not wait, like the next. */
    void (*read_status)(void *context, struct node_status *ret_status);
    /* The page for Prometheus, malloc'd; NULL: no memory. */
    char *(*print_metrics)(void *context, size_t *ret_len);
};

/* Every listener serves the probes, /metrics, /version and /debug/vars. */
struct gateway_listener_config {
    struct rpc_credentials *credentials; /* NULL: it has no TLS */
    bool has_json;
    bool has_grpc;
    bool has_native_probes; /* /ready, /ready-or-new and /ok-to-stop go to the debug server */
    const char *hosts;      /* Host headers allowed without TLS, with commas; empty: all */
};

/* Starts the gateway's thread. Never NULL. */
struct gateway *gateway_new(const struct gateway_config *config);

/* The result is the gateway's. What `config` points to is used until gateway_stop(). */
struct gateway_listener *gateway_add_listener(struct gateway *gateway,
                                              const struct gateway_listener_config *config);

/* Serve a connection: the on_connection() of rpc_http_handlers, whose context is a listener. Any
 * thread, until gateway_free(). */
void gateway_take(void *listener, int fd, bool has_tls);

/* Sends the clients to other nodes, by `Connection: close` or GOAWAY, and serves their requests
 * meanwhile. May be repeated. False: all their connections are closed. */
bool gateway_dismiss(struct gateway *gateway);

/* How many responses to /health in this process were healthy, or unhealthy. Any thread. */
uint64_t gateway_health_successes_total(void);
uint64_t gateway_health_failures_total(void);

/* Gives requests a moment to end, and closes all connections, also those that come later. Call it
 * before the server is freed. NULL is fine. */
void gateway_stop(struct gateway *gateway);
/* After the server was freed. NULL is fine. */
void gateway_free(struct gateway *gateway);

#endif
