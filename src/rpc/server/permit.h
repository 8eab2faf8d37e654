/* Asks the state machine for a permission. */
#ifndef PHALANX_RPC_SERVER_PERMIT_H
#define PHALANX_RPC_SERVER_PERMIT_H

#include "rpc/server/caller.h"

/* Ask the state machine whether the caller has a right. `on_verdict` gets an answer with
 * GRPC_STATUS_OK, or the refusal in the words of `service`. `span` is for KV_RIGHT_READ,
 * and is copied; else NULL. Queue's thread. */
void rpc__ask_right(struct rpc__queue *queue, const struct rpc_service *service,
                    struct rpc__caller *caller, enum kv_right right, const struct kv_span *span,
                    rpc__on_answer *on_verdict, void *asker);

/* Calls `on_done` once this node has applied every change of users that was acknowledged before,
 * or with an error if it cannot do so in time. Queue's thread. */
void rpc__catch_up(struct rpc__queue *queue, const struct rpc_service *service,
                   gpr_timespec deadline, rpc__on_answer *on_done, void *asker);

/* Every service has a route for these requests, so that they fail with its errors. */
extern const struct rpc__method rpc__permit_method;

#endif
