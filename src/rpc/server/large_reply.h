/* The response to a read too large for the replica's thread. It is measured, gets its memory
 * from a budget, and is then encoded from a pin straight into the buffer that gRPC sends. One
 * thread at a time. */
#ifndef PHALANX_RPC_SERVER_LARGE_REPLY_H
#define PHALANX_RPC_SERVER_LARGE_REPLY_H

#include "admission/admission.h"
#include "kv/pin.h"
#include "rpc/server/server.h"

#include <stdatomic.h>

/* Pages and lists, which wait in separate queues. */
#define RPC_REPLY_POOLS 2

struct rpc_large_reply {
    struct rpc_call *call;
    admission_client client;
    uint64_t deadline_at_ms; /* on clock_ms() */
    unsigned pool;           /* in which it waits for memory */
    /* Private. */
    uint64_t yields_until_ms;
    struct rpc__grant *grant;
    size_t copies;       /* of the response that exist on its way to the client */
    size_t needed_bytes; /* 0: it has not had to wait */
};

/* Whether so many responses wait for their clients that only one of at most REPLY_SMALL_BYTES_MAX
 * should be given by rpc_reply(). */
bool rpc_call_is_congested(const struct rpc_call *call);

/* `is_local` as in struct kv_response. Until the reply has run, rpc_reply() may still be used. */
void rpc_large_reply_init(struct rpc_large_reply *reply, struct rpc_call *call, bool is_local);
void rpc_large_reply_close(struct rpc_large_reply *reply);

/* False: its deadline has passed, or its client has cancelled it. */
bool rpc_large_reply_is_wanted(const struct rpc_large_reply *reply, uint64_t now_ms);

/* True: do not run it yet. gRPC sends a connection's responses largely in order, so a watch event
 * would wait for all that are built. */
bool rpc_large_reply_yields(const struct rpc_large_reply *reply, uint64_t now_ms);

/* Reads the pin and responds, with an error if it is no longer wanted or `is_stopping` is set.
 * False: memory is short. Free the pin, reserve the memory, and run it again with a new one. */
MUST_USE bool rpc_large_reply_run(struct rpc_large_reply *reply, struct kv_pin *pin,
                                  const atomic_bool *is_stopping);

/* Reserves what the last run lacked. Try again every few milliseconds after:
 *
 * STATUS_OVERLOAD  this client has its share of the pool; others may go first.
 * STATUS_BUSY      the pool is full. */
MUST_USE enum status rpc_large_reply_reserve(struct rpc_large_reply *reply);

#endif
