/* The places of messages at a queue's gate (admission/gate.h). All on the queue's thread. */
#ifndef PHALANX_RPC_SERVER_RECEIPT_H
#define PHALANX_RPC_SERVER_RECEIPT_H

#include "admission/gate.h"
#include "rpc/server/queue.h"

struct rpc_call;
struct rpc__route;

/* A message's place at the gate. */
struct rpc__receipt {
    struct admission_ticket ticket;
    void (*on_admitted)(struct rpc__receipt *receipt);
    uint64_t waits_since_ms;
    uint64_t waited_ms;            /* once it is admitted */
    LIST_ENTRY(rpc__receipt) link; /* while it is timed */
    bool is_timed;                 /* it holds memory for a sender that may be slow */
    bool is_of_stream;             /* its sender may be idle */
    /* Ends the call or stream, whose message cannot wait or has stalled. */
    void (*on_refused)(struct rpc__receipt *receipt, const char *reason);
    unsigned ticks;
};

/* A queue's admission state. Only the queue's thread uses it. */
struct rpc__receipts {
    LIST_HEAD(, rpc__receipt) timed;
    struct rpc__timer tick, measure;
    struct rpc__job admit;
    bool is_admitting; /* `admit` is due or running */
    struct admission_gate gate;
};

void rpc__receipts_init(struct rpc__queue *queue);
/* Requests admission for a call's message; `bytes` may be ADMISSION_SIZE_UNKNOWN. `on_admitted`
 * runs at once or later. */
void rpc__receipt_enter(struct rpc_call *call, size_t bytes,
                        void (*on_admitted)(struct rpc__receipt *receipt));
/* Count the message of a call inside the server; with an origin, it is part of that stream's. */
void rpc__receive_part(struct rpc_call *call, size_t bytes);
/* Starts or stops timing a receipt that holds memory for a possibly slow sender. */
void rpc__receipt_set_timed(struct rpc__queue *queue, struct rpc__receipt *receipt, bool is_timed);
/* Requests admission for a stream's message. `bytes` is known if the stream has lost its place
 * while it was silent, and the message has arrived since. */
void rpc__receipt_enter_stream(struct rpc__queue *queue, struct rpc__receipt *receipt,
                               const struct rpc__route *route, admission_client client,
                               size_t bytes);
/* The message is here. Call this before the timing stops. */
void rpc__receipt_arrive(struct rpc__queue *queue, struct rpc__receipt *receipt, size_t bytes);
/* Releases the receipt's memory, or cancels its wait. May be repeated. */
void rpc__receipt_leave(struct rpc__queue *queue, struct rpc__receipt *receipt);

#endif
