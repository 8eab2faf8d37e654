/* Calls that take several requests to the store, and wait for changes in between, for as long as
 * their clients wait. Private to the room.
 *
 * A request is a call inside the server, as if the client had sent it: a follower forwards it. One
 * is under way at a time. When it fails for a reason that passes, it is repeated after a pause.
 * Changes come from the engine that serves watches, so a call that waits costs what an idle watch
 * does.
 *
 * All on the queue's thread. */
#ifndef PHALANX_RPC_ETCD_LONG_CALL_H
#define PHALANX_RPC_ETCD_LONG_CALL_H

#include "rpc/server/watch.h"

struct rpc__long_call;

/* Make the next request, or wait. Called when something has changed, and to repeat a request. After
 * the end of the call: do what is left to be done, then rpc__long_call_close(). */
typedef void rpc__long_go_on(struct rpc__long_call *call);

/* The answer to a request, borrowed for the call. */
typedef void rpc__long_then(struct rpc__long_call *call, const struct kv_response *response);

/* First in the stream's user memory. */
struct rpc__long_call {
    struct rpc_watch watch; /* first; its stream is NULL until the call has waited */
    struct rpc__stream *stream;
    struct rpc__queue *queue;
    const struct rpc__method *method;
    rpc__long_go_on *go_on;
    rpc__long_then *then;
    enum kv_operation operation; /* of the request under way */
    struct rpc__timer pause;
    int64_t watcher; /* the id of the last one; 0: there was none */
    bool is_busy;    /* a request is under way, or will be repeated */
    bool is_over;    /* for the client */
    bool was_left;   /* and it went away without an answer */
    /* A request may have taken effect, or was answered: from now on failures that pass are no
     * answer to the client. */
    bool is_begun;
    /* The next request: then() gets an empty answer instead of an error that does not pass. */
    bool may_fail;
};

/* Make a stream of a call; NULL: it was refused. The kind's handlers on_wake() and on_over() are
 * those below. Nothing of the call object is left. */
struct rpc__long_call *rpc__long_call_open(struct rpc_call *call,
                                           const struct rpc__stream_kind *kind,
                                           rpc__long_go_on *go_on);
void rpc__long_call_on_wake(struct rpc__stream *stream);
void rpc__long_call_on_users_changed(struct rpc__stream *stream);
void rpc__long_call_on_over(struct rpc__stream *stream);
/* Nothing is left to be done, after the call is over. */
void rpc__long_call_close(struct rpc__long_call *call);

/* `txn` is that of a KV_TXN, else NULL. `then` gets the answer, unless it is an error that does not
 * pass: that ends the call. */
void rpc__long_call_ask(struct rpc__long_call *call, const struct kv_request *request,
                        const struct kv_txn *txn, rpc__long_then *then);

/* go_on() follows when a key of the span has changed, from the revision on. */
void rpc__long_call_wait(struct rpc__long_call *call, const struct kv_span *span, int64_t from,
                         bool is_for_deletes);

/* Send a message of the method. STATUS_OVERLOAD as in rpc__stream_send(). */
enum status rpc__long_call_send(struct rpc__long_call *call, const struct kv_response *response);

#endif
