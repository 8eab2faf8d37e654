/* What a client speaks, by the first bytes that it sent. Pure. Private to the room. */
#ifndef PHALANX_RPC_PROTOCOL_H
#define PHALANX_RPC_PROTOCOL_H

#include "base/bytes.h"

enum rpc__protocol {
    RPC__PROTOCOL_OPEN, /* more bytes are needed to tell */
    RPC__PROTOCOL_GRPC, /* HTTP/2 */
    RPC__PROTOCOL_HTTP, /* HTTP/1.1 */
    RPC__PROTOCOL_BULK, /* HTTP/2, from a client that asks for one call with a large window */
};

/* gRPC fixes a connection's window before its first call. So a client asks for RPC__PROTOCOL_BULK
 * in its first bytes: under TLS by this server name, in plaintext by this size of its own
 * window. */
#define RPC__BULK_SERVER_NAME "bulk.phalanx.internal"
#define RPC__BULK_WINDOW_MARK 0x10b17
/* Long, because a ping or its response waits behind megabytes. */
#define RPC__BULK_PING_TIMEOUT_MS 60000

/* The longest beginning that can be needed: one TLS record with its header. */
#define RPC__FIRST_BYTES_MAX ((size_t)16384 + 5)

/* In the clear: HTTP/2 begins with a text of its own. */
enum rpc__protocol rpc__protocol_of(struct bytes first);

/* Under TLS: the protocols that the client offers (ALPN). gRPC's clients offer HTTP/2 alone. Those
 * of HTTP/1.1 offer it, or nothing. */
enum rpc__protocol rpc__protocol_of_tls(struct bytes first);

/* Nodes offer this protocol after h2, and never select it. It proves nothing, and only spares them
 * the queue of handshakes. Unlike a server name, it does not affect how a proxy routes them. */
#define RPC__PEER_PROTOCOL "phalanx-peer"

/* Whether the first TLS record is a whole ClientHello without RPC__PEER_PROTOCOL. A server responds
 * to a whole one, or closes the connection, even if the client sends nothing more. */
bool rpc__protocol_is_hello_of_client(struct bytes first);

#endif
