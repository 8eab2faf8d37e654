/* The response to a read too large for the replica's thread. It is measured, gets its memory
 * from the ledger, and is then encoded from a pin straight into the buffer that gRPC sends. One
 * thread at a time. */
#ifndef PHALANX_RPC_SERVER_LARGE_REPLY_H
#define PHALANX_RPC_SERVER_LARGE_REPLY_H

#include "admission/admission.h"
#include "kv/pin.h"
#include "rpc/server/server.h"

#include <stdatomic.h>

struct rpc_large_reply {
    struct rpc_call *call;
    admission_client client;
    uint64_t deadline_at_ms; /* on clock_ms() */
    /* After a run that lacked memory: wait with this reservation for so many bytes. */
    struct admission_reservation *memory;
    size_t needed_bytes;
    /* Private. */
    uint64_t yields_until_ms;
    struct rpc__charge *charge;
    size_t copies; /* of the response that exist on its way to the client */
};

/* Whether so many responses wait for their clients that only one of at most REPLY_SMALL_BYTES_MAX
 * should be given by rpc_reply(). */
bool rpc_call_is_congested(const struct rpc_call *call);

/* Pages and lists are separate classes, so that a long list never delays a page. */
enum admission_class rpc_large_reply_class(const struct rpc_call *call, size_t bytes);

/* Reserves memory for the response to a write, before it is executed. False: the write must wait
 * for it with a large reply, and then call rpc_large_reply_resume_write(). */
MUST_USE bool rpc_call_reserve_response(struct rpc_call *call, size_t bytes);
/* Passes the granted memory to the call, and the call to on_request(), whose status it returns. */
enum status rpc_large_reply_resume_write(struct rpc_large_reply *reply);

/* `is_local` as in struct kv_response. Until the reply has run, rpc_reply() may still be used. */
void rpc_large_reply_init(struct rpc_large_reply *reply, struct rpc_call *call, bool is_local);
void rpc_large_reply_close(struct rpc_large_reply *reply);

/* False: its deadline has passed, or its client has cancelled it. */
bool rpc_large_reply_is_wanted(const struct rpc_large_reply *reply, uint64_t now_ms);

/* A request that has long waited for memory leaves its place at the gate to others. False: there
 * is no memory for it outside the gate, and it keeps small requests out, so refuse it. */
MUST_USE bool rpc_large_reply_step_aside(struct rpc_large_reply *reply, uint64_t now_ms);

/* True: do not run the reply yet. gRPC sends a connection's responses largely in order, so a watch
 * event would wait behind every response already built. */
bool rpc_large_reply_yields(const struct rpc_large_reply *reply, size_t running_count,
                            uint64_t now_ms);

/* Reads the pin and responds, with an error if it is no longer wanted or `is_stopping` is set.
 * False: memory is short. Free the pin, wait for the memory, and run it again with a new one. */
MUST_USE bool rpc_large_reply_run(struct rpc_large_reply *reply, struct kv_pin *pin,
                                  const atomic_bool *is_stopping);

#endif
