/* What a client speaks, by the first bytes that it sent. Pure. Private to the room. */
#ifndef PHALANX_RPC_PROTOCOL_H
#define PHALANX_RPC_PROTOCOL_H

#include "base/bytes.h"

enum rpc__protocol {
    RPC__PROTOCOL_OPEN, /* more bytes are needed to tell */
    RPC__PROTOCOL_GRPC, /* HTTP/2 */
    RPC__PROTOCOL_HTTP, /* HTTP/1.1 */
};

/* The longest beginning that can be needed: one TLS record with its header. */
#define RPC__FIRST_BYTES_MAX ((size_t)16384 + 5)

/* In the clear: HTTP/2 begins with a text of its own. */
enum rpc__protocol rpc__protocol_of(struct bytes first);

/* Under TLS: the protocols that the client offers (ALPN). gRPC's clients offer HTTP/2 alone. Those
 * of HTTP/1.1 offer it, or nothing. */
enum rpc__protocol rpc__protocol_of_tls(struct bytes first);

#endif
