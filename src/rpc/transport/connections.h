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
/* Whether an open TCP connection of `owner` has received data within the last `within_ms`. */
bool rpc__connections_are_active(const void *owner, uint64_t within_ms);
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
struct rpc__socket rpc__connection_socket(int fd);
/* gRPC runs TLS over memory, so OpenSSL does not know the socket. The listener therefore notes the
 * random value of each ClientHello. False: not exactly one open connection has sent this value. */
void rpc__connection_note_hello(int fd, struct bytes random);
MUST_USE bool rpc__connection_of_hello(struct bytes random, struct rpc__socket *ret_socket);
bool rpc__connection_is_open(struct rpc__socket socket);
/* Shuts the socket down; its reader closes the descriptor. False: it was already closed. */
bool rpc__connection_end(struct rpc__socket socket);

/* Totals since a connection was accepted. */
struct rpc__traffic {
    uint64_t cookie;
    uint64_t read_bytes;      /* by this process */
    uint64_t explained_bytes; /* by its delivered messages */
};
size_t rpc__connections_end(void); /* above the highest descriptor ever accepted */
/* False: the connection is closed, carries a peer link, or cannot be told from another one. */
MUST_USE bool rpc__connection_traffic(size_t index, struct rpc__traffic *ret_traffic);
/* Closes a connection for its memory use, and discards its received data, because gRPC would read
 * all of it. False: it was already closed. */
MUST_USE bool rpc__connection_discard(size_t index, struct rpc__traffic *ret_traffic);

#endif
