/* Ties a large response to its memory in the ledger, from before it is built until it is sent. Any
 * thread.
 *
 * Pages and lists are separate classes, so a long list never delays a page. While others wait, the
 * responses of a client that has stopped receiving are cancelled. */
#ifndef PHALANX_RPC_SERVER_REPLY_BUDGET_H
#define PHALANX_RPC_SERVER_REPLY_BUDGET_H

#include "rpc/server/large_reply.h"

#include <grpc/grpc.h>

/* Goes with ABORTED. Clients retry UNAVAILABLE and RESOURCE_EXHAUSTED, which would repeat a
 * write. */
#define RPC__RESPONSE_DROPPED \
    "the request was executed, but its response was dropped: unsent responses exceed half of " \
    "MEMORY_MB"

struct rpc__budget;
struct rpc__stream;

struct rpc__budget *rpc__budget_new(struct admission *admission, size_t memory_bytes);
/* It stays until its last grant has ended. */
void rpc__budget_free(struct rpc__budget *budget);
size_t rpc__budget_used(const struct rpc__budget *budget);
size_t rpc__budget_limit(const struct rpc__budget *budget); /* of one grant */

/* A grant is one response's part of the budget. It begins empty, with one reference. */
struct rpc__grant *rpc__grant_new(struct rpc__budget *budget, admission_client client);
void rpc__grant_ref(struct rpc__grant *grant);
/* Gives back `sent_bytes`, or with the last reference all that is left. */
void rpc__grant_unref(struct rpc__grant *grant, size_t sent_bytes);

/* Grows it to at least `bytes`, with the statuses of rpc_large_reply_reserve(). Unless it
 * `has_waited`, it overtakes those that wait only where that cannot starve them. */
MUST_USE enum status rpc__grant_grow(struct rpc__grant *grant, size_t bytes, bool has_waited);
/* For the response to a write. It may exceed the class of lists a little, and beyond that cancels
 * responses that have stalled or whose client holds more. False: its own client would hold the
 * most. */
MUST_USE bool rpc__grant_force(struct rpc__grant *grant, size_t bytes);
void rpc__grant_shrink(struct rpc__grant *grant, size_t bytes);
/* Whether its client is receiving several MiB of other pages. Lists take too long to wait for. */
bool rpc__grant_client_is_busy(const struct rpc__grant *grant, uint64_t now_ms);

/* Before it is watched: the response may queue in the gateway, which evicts stalled clients. */
void rpc__grant_mark_json(struct rpc__grant *grant);

/* The response is on its way: cancel this call or stream if it stalls. The call is borrowed until
 * it is replaced by NULL. */
void rpc__grant_watch_call(struct rpc__grant *grant, grpc_call *grpc);
void rpc__grant_watch_stream(struct rpc__grant *grant, struct rpc__stream *stream);

#endif
