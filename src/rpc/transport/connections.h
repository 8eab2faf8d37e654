/* The accepted connections of this process, and the limits on their descriptors and memory. */
#ifndef PHALANX_RPC_TRANSPORT_CONNECTIONS_H
#define PHALANX_RPC_TRANSPORT_CONNECTIONS_H

#include "admission/admission.h"
#include "rpc/rpc.h"

#include <grpc/grpc.h>

/* Sets the limits. A quarter of all descriptors, up to a maximum, is withheld from clients. */
void rpc__connections_bound(const struct admission *admission);
/* Registers a connection accepted for `owner`. False: the descriptor limit is reached, and no idle
 * connection can be evicted. Any thread may call these functions, unless noted. */
MUST_USE bool rpc__connection_enter(const void *owner, int fd);
/* Reserves memory once the protocol is known. False: none is free, and no connection is idle. */
MUST_USE bool rpc__connection_admit(struct admission *admission, int fd, bool has_tls);
/* Releases the memory of closed connections. gRPC does not report when it closes one. */
void rpc__connections_sweep(void);
/* The client on a descriptor; 0 for -1. */
admission_client rpc__connection_client(int fd);
/* Measures the progress of a client at its TCP socket. */
admission_meter rpc__connection_progress_at_ms;
/* A message of this client has reached the server. */
void rpc__connection_delivered(admission_client client, size_t bytes);
/* The traffic of this client that its delivered messages do not account for. The estimate is low
 * once the client has delivered many, and 0 without TCP. */
uint64_t rpc__connection_undelivered_bytes(admission_client client);
/* The descriptor of the connection that brought a call; -1: unknown. gRPC may have closed it, and
 * another connection may have it. */
int rpc__connection_of(grpc_call *call);
/* Like rpc__connection_of(), but takes gRPC's peer string. */
int rpc__connection_of_peer(const char *peer);
/* Visits each socket, accepted or dialed, with the same remote address as a call. gRPC may close
 * the descriptor meanwhile, so `visit` must be harmless to any other file. */
void rpc__connections_visit(grpc_call *call, void (*visit)(void *context, int fd), void *context);
/* Shuts down all connections of `owner`, as if the process had exited. Readers close them. */
void rpc__connections_cut(const void *owner);
void rpc__connections_refused(void); /* counts a refusal for lack of descriptors */
void rpc__connections_closed(void);  /* counts the eviction of an idle connection */
/* Sets or clears eviction protection for a peer link's connection, given its remote port. */
void rpc__connection_keep(uint16_t port, bool is_kept);

/* Identifies a connection, even after its descriptor has been reused. */
struct rpc__socket {
    int fd;
    uint64_t cookie;
};
/* gRPC runs TLS over memory, so OpenSSL does not know the socket. The listener therefore notes the
 * random value of each ClientHello. False: not exactly one open connection has sent this value. */
void rpc__connection_note_hello(int fd, struct bytes random);
MUST_USE bool rpc__connection_of_hello(struct bytes random, struct rpc__socket *ret_socket);
bool rpc__connection_is_open(struct rpc__socket socket);
/* Shuts the socket down; its reader closes the descriptor. False: it was already closed. */
bool rpc__connection_end(struct rpc__socket socket);

struct rpc__debtor {
    size_t index;
    uint64_t debt_bytes;         /* sent beyond its delivered messages; 0: there is no debtor */
    uint64_t received_bytes;     /* since the last mark */
    uint64_t all_received_bytes; /* sent by all clients since the last mark */
};
/* Returns the client with the highest debt among those that have sent data since the last call.
 * Call it on the guard's thread. */
struct rpc__debtor rpc__connections_mark(void);
void rpc__connection_shed(size_t index);
/* The traffic that marks have found since the burst began, up to a limit for each connection. A
 * connection that was shed counts for nothing. Also on the guard's thread. */
void rpc__connections_begin_burst(void);
uint64_t rpc__connections_burst_bytes(uint64_t each_bytes_max);

#endif
