/* Stage 5: the one way in which a call gets its response. Then finish.h. */
#ifndef PHALANX_RPC_SERVER_SEND_H
#define PHALANX_RPC_SERVER_SEND_H

#include "rpc/server/call.h"

/* Ends the call with this answer. A body counts against its client's memory until it is sent. If
 * there is none for it, the client gets an error instead. Any thread. */
void rpc__call_respond(struct rpc_call *call, const struct rpc__answer *answer);
/* The same with only a body, or only an error. */
void rpc__call_respond_with(struct rpc_call *call, grpc_slice body);
void rpc__call_fail(struct rpc_call *call, struct rpc__error error);
/* Fails the call, and tells the client that the request was certainly not applied. */
void rpc__call_refuse(struct rpc_call *call, grpc_status_code code, const char *detail);
/* The same in the words of the call's API. */
void rpc__call_refuse_status(struct rpc_call *call, enum status status, const char *detail);

/* Refuses the call with UNAVAILABLE during shutdown. False: the call was not refused. */
bool rpc__refuse_if_draining(struct rpc_call *call);

/* Validates the request of a method that takes no fields. False: the call was not refused. */
bool rpc__refuse_unless_empty(struct rpc_call *call);

/* When memory is short: cancels calls whose responses are not read. Queue's thread. */
void rpc__calls_cancel_evicted(struct rpc__queue *queue, uint64_t now_ms);
/* Sends the responses that were delayed or held back. Queue's thread. */
void rpc__delayed_drain(struct rpc__queue *queue);

/* Storage that a call's final op borrows until its batch has started. The trailers name the leader
 * on the native API, and on etcd API errors, as the client may be our CLI. */
struct rpc__ending {
    grpc_metadata trailer[RPC__TRAILERS_MAX];
    grpc_slice detail;
};
grpc_op rpc__ending_init(struct rpc__ending *ending, struct rpc_server *server,
                         const struct rpc__answer *answer, bool names_leader);
void rpc__ending_close(struct rpc__ending *ending);

#endif
