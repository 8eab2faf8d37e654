/* The accepted connections of this process, and the limits on their descriptors and memory. */
#ifndef PHALANX_RPC_TRANSPORT_CONNECTIONS_H
#define PHALANX_RPC_TRANSPORT_CONNECTIONS_H

#include "admission/admission.h"
#include "rpc/rpc.h"

#include <grpc/grpc.h>

/* Clients leave a quarter of all descriptors, up to a bound, to this process. */
void rpc__connections_bound(const struct admission *admission);
/* A connection was accepted for `owner`. False: there is no place for it, not even that of one that
 * was silent for a while. Any thread, like all of these. */
MUST_USE bool rpc__connection_enter(const void *owner, int fd);
/* Its protocol is known: take its memory. False: there is none, likewise. */
MUST_USE bool rpc__connection_admit(struct admission *admission, int fd, bool has_tls);
/* Give back the memory of those that have been closed, which gRPC does not report. */
void rpc__connections_sweep(void);
/* The client on a descriptor; 0 for -1. */
admission_client rpc__connection_client(int fd);
/* A message of this client has reached the server. */
void rpc__connection_delivered(admission_client client, size_t bytes);
/* The descriptor of the connection that brought a call; -1: unknown. gRPC may have closed it, and
 * another connection may have it. */
int rpc__connection_of(grpc_call *call);
/* The same by gRPC's name for the call's other end. */
int rpc__connection_of_peer(const char *peer);
/* End all of this owner's, as if the process were gone. Who reads from them closes them. */
void rpc__connections_cut(const void *owner);
void rpc__connections_refused(void); /* one, for want of a descriptor */
void rpc__connections_closed(void);  /* one that was silent, to make place for others */
/* A link of another node goes to this port of its own: its connection is not closed for others. */
void rpc__connection_keep(uint16_t port, bool is_kept);

/* A connection, also once another one has its descriptor. */
struct rpc__socket {
    int fd;
    uint64_t cookie;
};
/* gRPC runs TLS over memory, so OpenSSL does not know the socket. The listener therefore notes the
 * random value of each ClientHello. False: not exactly one open connection has sent this value. */
void rpc__connection_note_hello(int fd, struct bytes random);
MUST_USE bool rpc__connection_of_hello(struct bytes random, struct rpc__socket *ret_socket);
bool rpc__connection_is_open(struct rpc__socket socket);
/* Whoever reads from it closes it. False: it is closed already. */
bool rpc__connection_end(struct rpc__socket socket);

struct rpc__debtor {
    size_t index;
    uint64_t debt_bytes;         /* sent beyond its delivered messages; 0: there is no debtor */
    uint64_t received_bytes;     /* since the last mark */
    uint64_t all_received_bytes; /* the same of all clients together */
};
/* Of the clients that have sent anything since the last call, the one with the highest debt. The
 * guard's thread. */
struct rpc__debtor rpc__connections_mark(void);
void rpc__connection_shed(size_t index);

#endif
