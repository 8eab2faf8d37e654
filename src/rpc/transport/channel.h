/* Connections that this process makes, and how its calls on them end. Private to the room. */
#ifndef PHALANX_RPC_CHANNEL_H
#define PHALANX_RPC_CHANNEL_H

#include <grpc/grpc.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct rpc_credentials;

struct rpc__channel_config {
    /* A connection that was silent this long is asked whether it is there, and has so long to say
     * so. */
    uint64_t keepalive_ms;
    uint64_t keepalive_timeout_ms;
    uint64_t ping_timeout_ms; /* gRPC 1.83's limit for every ping; 0: one that suits the window */
    size_t receive_bytes_max; /* one message */
    /* Spares the pings by which gRPC sizes the window, and the wakeups that they cause. The
     * connection's window then stays at 64 KiB, so a larger message takes further round trips. */
    bool has_fixed_window;
    /* Waits 20 s for a connection instead of 2 s, and leaves redialing to its owner. A busy server
     * queues TLS handshakes, and a client that gives up only adds another one. */
    bool is_patient;
    bool is_probe; /* its owner reports the first failure to connect */
    bool is_bulk;  /* asks the server for a large window: see protocol.h */
    /* ip:port to connect to, in place of resolving the address; NULL: none. TLS and the server
     * still get the address. */
    const char *route;
};

/* host:port or [IPv6]:port. */
bool rpc__address_is_valid(const char *address);

/* False: the host is a name for which the resolver knows no IP address now. */
bool rpc__address_is_resolved(const char *address);

/* One TCP connection of its own to a valid address. Connects when first used, and after a failure
 * again within 0.5 s, unless it is patient. Never fails. The channel keeps the IP addresses that
 * the resolver knows now. If there are none, a unary call fails with RPC__LOOKUP_FAILED, and a
 * stream may hang. */
grpc_channel *rpc__channel_new(const char *address, struct rpc_credentials *credentials,
                               const struct rpc__channel_config *config);

/* Whether a channel without a connection should be replaced, because its host name resolves
 * differently now. `version` is what resolver_refresh() returned before the channel was made. */
bool rpc__channel_is_outdated(grpc_channel *channel, const char *address, uint64_t version);

/* How the core fails a call that no connection has taken, between two nodes too: never sent. */
#define RPC__NEVER_SENT "failed to connect to all addresses"
#define RPC__LOOKUP_FAILED "DNS look-up failed"

/* What gRPC writes of a call of ours: at its opening, and at its end. */
struct rpc__call_end {
    grpc_metadata_array initial;
    grpc_metadata_array trailing;
    grpc_status_code code;
    grpc_slice detail;
};
void rpc__call_end_init(struct rpc__call_end *end);
/* Use it again for another call. */
void rpc__call_end_clear(struct rpc__call_end *end);
void rpc__call_end_close(struct rpc__call_end *end);

/* The operations that fill it: each belongs into one batch of the call. */
grpc_op rpc__await_opening(struct rpc__call_end *end);
grpc_op rpc__await_end(struct rpc__call_end *end);

gpr_timespec rpc__deadline_after(uint64_t timeout_ms);

/* Nothing is under way on it. */
void rpc__completions_close(grpc_completion_queue *completions);

#endif
