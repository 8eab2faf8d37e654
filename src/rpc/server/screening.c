#include "rpc/server/screening.h"

#include "os/clock.h"
#include "os/perimeter.h"
#include "rpc/server/caller.h"
#include "rpc/server/in_process.h"
#include "rpc/transport/connections.h"

/* Limit on the refusals that each listener explains, so that strangers cannot crowd clients out. */
#define EXPLAINED_PER_SECOND_MAX 32

#define WAYS_IN "set CLUSTER_KEY, run `phalanx auth enable`, or add the address to TRUSTED_NETWORKS"

static const char stranger_text[] =
    PERIMETER_REFUSAL ", so it serves only trusted networks: " WAYS_IN;
static const char forwarded_text[] =
    PERIMETER_REFUSAL ", and was called by a public address through a proxy or NAT: " WAYS_IN;
static const char node_text[] = "this node accepts other nodes only from trusted networks: set "
                                "CLUSTER_KEY, or add the address to TRUSTED_NETWORKS";

/* What the calls on a connection still need. */
enum check {
    CHECK_HOST,   /* its address is private or unknown, so it may be that of a port forwarder */
    CHECK_CALLER, /* a stranger, which has arrived while authentication was enabled */
    CHECK_NOTHING,
    REFUSE_ALL,
};

/* By descriptor, like the accounts of clients. */
static struct {
    _Atomic enum check check;
    _Atomic uint64_t cookie; /* of a socket with CHECK_CALLER */
} connections[OPEN_FILES_MAX];

/* ---- Connections ----------------------------------------------------------------------------- */

static bool is_open_to_strangers(const struct rpc__port *port, bool has_tls) {
    bool is_only_tls = has_tls || !port->has_scheme[false];
    return port->server->perimeter == NULL || port->is_public ||
           (port->needs_certificate && is_only_tls);
}

/* Only the listeners for peers alone have no HTTP handler. */
static bool serves_clients(const struct rpc__port *port) {
    return port->http.on_connection != NULL;
}

static enum check check_of(const struct rpc__port *port, int fd, bool has_tls) {
    if (is_open_to_strangers(port, has_tls))
        return CHECK_NOTHING;
    const struct ip caller = perimeter_caller_of(fd);
    if (caller.len == 0) /* a Unix socket, or a caller that has reset its connection */
        return rpc_server_listener_port(port->server, (size_t)(port - port->server->ports)) == 0
                   ? CHECK_HOST
                   : REFUSE_ALL;
    if (perimeter_has(port->server->perimeter, &caller))
        return ip_is_private(&caller) ? CHECK_HOST : CHECK_NOTHING;
    if (serves_clients(port) && rpc__has_auth(port->server))
        return CHECK_CALLER;
    perimeter_log_refusal(serves_clients(port) ? "client" : "peer", &caller,
                          serves_clients(port) ? stranger_text : node_text);
    return REFUSE_ALL;
}

static bool may_explain(struct rpc__port *port) {
    uint64_t now_s = clock_ms() / 1000;
    if (port->explained_at_s != now_s)
        port->explained_count = 0;
    port->explained_at_s = now_s;
    return port->explained_count++ < EXPLAINED_PER_SECOND_MAX;
}

enum rpc__screening rpc__screen_connection(struct rpc__port *port, int fd, bool has_tls) {
    enum check check = check_of(port, fd, has_tls);
    if (check == CHECK_CALLER)
        atomic_store(&connections[fd].cookie, rpc__connection_socket(fd).cookie);
    atomic_store(&connections[fd].check, check);
    if (check != REFUSE_ALL)
        return RPC__PASS;
    return serves_clients(port) && port->has_scheme[has_tls] && may_explain(port) ? RPC__EXPLAIN
                                                                                  : RPC__CLOSE;
}

/* Its address may have become that of a member since it arrived. */
static bool is_still_stranger(struct rpc_server *server, int fd) {
    const struct ip caller = perimeter_caller_of(fd);
    return caller.len == 0 || !perimeter_has(server->perimeter, &caller);
}

void rpc__close_strangers(struct rpc_server *server) {
    if (server->perimeter == NULL || rpc__has_auth(server))
        return;
    for (int fd = 0; (size_t)fd < rpc__connections_end(); fd++) {
        const struct rpc__socket socket = {fd, atomic_load(&connections[fd].cookie)};
        if (atomic_load(&connections[fd].check) == CHECK_CALLER && is_still_stranger(server, fd))
            (void)rpc__connection_end(socket); /* it may be closed already */
    }
}

/* ---- Calls ----------------------------------------------------------------------------------- */

static const struct rpc__error accepted = {GRPC_STATUS_OK, NULL};

static enum check check_of_client(admission_client client) {
    return atomic_load_explicit(&connections[admission_account(client)].check,
                                memory_order_relaxed);
}

/* A node that has not caught up may be about to learn that authentication is enabled. Its clients
 * should then try again. */
static struct rpc__error refusal(struct rpc_server *server, const char *text) {
    bool is_certain = atomic_load(&server->was_serving) && !rpc__has_missed_auth(server);
    return (struct rpc__error){is_certain ? GRPC_STATUS_PERMISSION_DENIED : GRPC_STATUS_UNAVAILABLE,
                               text};
}

/* Members behind a port forwarder can only call each other by the addresses that they advertise. */
static bool is_from_member(const struct rpc_call *call) {
    struct rpc__linked_nodes *nodes = &call->queue->server->linked_nodes;
    const struct bytes ticket = rpc__metadata_find(&call->metadata, RPC__TICKET);
    return call->method->access == RPC__FOR_NODES ||
           (ticket.len > 0 && rpc__linked_nodes_have_ticket(nodes, ticket));
}

/* `call` is NULL for a request at the gateway. */
static bool is_forwarded(struct rpc_server *server, int fd, struct bytes authority,
                         const struct rpc_call *call) {
    const struct ip host = ip_of_authority(authority);
    if (!perimeter_is_public_host(server->perimeter, &host))
        return false;
    const struct ip caller = fd > 0 ? perimeter_caller_of(fd) : (struct ip){0};
    if (!perimeter_is_forwarded(server->perimeter, &caller, &host) ||
        (call != NULL && is_from_member(call) && perimeter_has(server->perimeter, &host)))
        return false;
    perimeter_log_refusal("client", &host, forwarded_text);
    return true;
}

static struct rpc__error screen(struct rpc_server *server, admission_client client,
                                struct bytes authority, const struct rpc_call *call) {
    int fd = (int)admission_account(client);
    bool is_node = call != NULL && call->method->access == RPC__FOR_NODES;
    enum check check = server->perimeter != NULL ? check_of_client(client) : CHECK_NOTHING;
    if (check != REFUSE_ALL && !is_node && rpc__has_auth(server))
        return accepted;
    switch (check) {
    case CHECK_NOTHING: break;
    case CHECK_HOST:
        if (is_forwarded(server, fd, authority, call))
            return refusal(server, is_node ? node_text : forwarded_text);
        break;
    case CHECK_CALLER:
        if (is_still_stranger(server, fd))
            return refusal(server, is_node ? node_text : stranger_text);
        break;
    case REFUSE_ALL:
        if (rpc__has_auth(server)) /* since the connection arrived; the next one is served */
            return (struct rpc__error){GRPC_STATUS_UNAVAILABLE, "connect again"};
        return refusal(server, stranger_text);
    }
    return accepted;
}

/* Under TLS, a node has to show a certificate, and so may a caller whose connection is unknown. */
struct rpc__error rpc__screen_call(const struct rpc_call *call) {
    if (call->endpoint->credentials != NULL &&
        (call->method->access == RPC__FOR_NODES || call->client == 0))
        return accepted;
    return screen(call->queue->server, call->client, rpc__slice_bytes(&call->details.host), call);
}

const char *rpc_client_refusal(struct rpc_server *server, admission_client client,
                               struct bytes authority, enum rpc_code *ret_code) {
    const struct rpc__error error = screen(server, client, authority, NULL);
    *ret_code = (enum rpc_code)error.code;
    return error.detail;
}

bool rpc_client_is_refused(admission_client client) {
    return check_of_client(client) == REFUSE_ALL;
}
