/* The server's ports: accepts connections, and looks at what each of them begins with. Private to
 * the room.
 *
 * A connection is handed on once its first bytes tell what it speaks. One that says nothing waits
 * here for LISTENER_SILENCE_MS, costs no thread, and counts like all others (connections.c). When
 * they alone exceed the limit on connections, the first of them are closed. A client that begins
 * a TLS handshake also waits here for its turn (handshakes.h). */
#ifndef PHALANX_RPC_LISTENER_H
#define PHALANX_RPC_LISTENER_H

#include "base/check.h"
#include "base/status.h"
#include "rpc/transport/protocol.h"

#define LISTENER_SILENCE_MS 10000

struct rpc__listener;

/* Bind one Unix socket, or TCP addresses with commas. Nothing is accepted before
 * rpc__listener_start(). With `has_small_segments`, both ends of each connection send packets of at
 * most 1,280 bytes.
 *
 * STATUS_BUSY     a port is taken.
 * STATUS_INVALID  one is not host:port, or not an address of this host, or not allowed. */
enum status rpc__listener_new(const char *addresses, bool has_small_segments,
                              struct rpc__listener **ret_listener);

/* The bound port of the first address; 0 for a Unix socket. */
int rpc__listener_port(const struct rpc__listener *listener);

/* `take` gets each connection, which nobody has read from, and owns its descriptor. On the
 * listener's own thread: it must not wait. */
typedef void rpc__listener_take(void *context, enum rpc__protocol protocol, bool has_tls, int fd);
void rpc__listener_start(struct rpc__listener *listener, rpc__listener_take *take, void *context);

/* Closes the ports and what waits here. Nothing is taken any more. NULL is fine. */
void rpc__listener_free(struct rpc__listener *listener);

#endif
