/* Streams: calls that carry messages both ways for as long as both sides like, such as watches and
 * keep-alives. Private to the room.
 *
 *   open -- rpc__stream_end() ------> ending -- what is queued is sent --+--> over
 *     |                                                                  |
 *     +---- rpc__stream_cancel() ----------------------------------------+
 *     +---- the client cancels, its deadline passes, its connection ends +
 *
 * Threads. A stream has no thread of its own. It belongs to the completion queue on which its call
 * arrived, and that queue's thread calls all its handlers, one at a time and with no lock held:
 * they hand over and return. Every function here may be called from any thread, also by a handler,
 * and also when the stream is over. None waits.
 *
 * Ownership. From rpc__stream_open() on the owner has one reference, and gives it back by
 * rpc__stream_unref(), in on_over() or later. The stream and its user memory live until the last
 * reference is gone. They may outlive the server.
 *
 * Memory. An open stream counts as ADMISSION_STREAM_BYTES. What waits to be sent is bounded for
 * each stream (`queue_bytes_max`) and for all together. While others wait for that memory, a stream
 * whose client has stopped reading ends with UNAVAILABLE. */
#ifndef PHALANX_RPC_STREAM_H
#define PHALANX_RPC_STREAM_H

#include "rpc/server/load.h"

struct rpc__stream;

/* Smaller pieces are counted for each stream that queues them. */
#define RPC__SHARED_BYTES_MIN (16 * KIB)

/* What a service does with its streams. Static. */
struct rpc__stream_kind {
    size_t user_bytes;     /* zeroed memory beside each stream: rpc__stream_user() */
    size_t request_copies; /* that it may hold at a time, of the request that opened it */
    /* While this much is queued, with what it takes to queue it, no further message is. While half
     * of it is, none is received: a client has to take its answers before it can ask for
     * more. 0: one message at a time, so a handler that answers each with one finds the queue
     * empty. */
    size_t queue_bytes_max;
    /* Its pieces of more than RPC__SHARED_BYTES_MIN are watch events, and counted already. */
    bool has_shared_pieces;
    bool is_admitted;     /* by its service, which allows only a few: it is never refused here */
    bool may_need_leader; /* its client may insist on one, as rpc__call_needs_leader() tells */

    /* The message that rpc__stream_receive() asked for, in one piece. Borrowed for the call; a
     * handler that keeps it longer takes a reference of the slice. */
    void (*on_message)(struct rpc__stream *stream, grpc_slice message);
    /* The client sends no more, but may still receive. NULL: the stream then ends with OK. It may
     * also come just before on_over(), when a connection breaks. */
    void (*on_half_close)(struct rpc__stream *stream);
    /* After a STATUS_OVERLOAD: half of the queue is free again. NULL: nobody waits for it. */
    void (*on_room)(struct rpc__stream *stream);
    /* After rpc__stream_wake(), once for all calls of it until then. */
    void (*on_wake)(struct rpc__stream *stream);
    /* The server is stopping: say what is to be said, and end the stream within two seconds. NULL:
     * it ends at once, with UNAVAILABLE. */
    void (*on_drain)(struct rpc__stream *stream);
    /* Users or roles have changed, or authentication was switched. From that moment
     * rpc__stream_send() takes nothing until rpc__stream_permit(). NULL: each message of the stream
     * is the response to a request that is checked by itself. */
    void (*on_users_changed)(struct rpc__stream *stream);
    /* The call is over, for any reason. Exactly once, and the last of all handlers. */
    void (*on_over)(struct rpc__stream *stream);
    /* The last reference is gone: clear what the user memory holds. On that thread. NULL:
     * nothing. */
    void (*on_free)(struct rpc__stream *stream);
};

/* Make a stream of a call that has arrived, on its queue's thread. The call object is free again;
 * whatever is needed of its message and metadata was read before. Handlers are called once this
 * function has returned. Receives nothing before it is asked to.
 *
 * NULL: the call was refused, because the server is stopping, or lacks memory or a leader. */
MUST_USE struct rpc__stream *rpc__stream_open(struct rpc_call *call,
                                              const struct rpc__stream_kind *kind);

/* Its client, for as long as the stream lives. */
struct rpc__origin *rpc__stream_origin(struct rpc__stream *stream);
struct rpc__caller *rpc__stream_caller(const struct rpc__stream *stream);
/* As rpc__call_inside(), for the stream's client. Takes a reference to the stream, which
 * `on_answer` gives back. On the stream's thread. */
struct rpc_call *rpc__stream_call(struct rpc__stream *stream, struct rpc__route *route,
                                  grpc_slice message, rpc__on_answer *on_answer, void *asker);
/* A response of this kind was queued: counts the client's watches. */
void rpc__stream_count_watch(struct rpc__stream *stream, enum watch_answer_kind kind);
/* Writes an audit line if this response to a request on the stream is a denial. In handlers. */
void rpc__stream_audit_denial(const struct rpc__stream *stream, const struct rpc__answer *answer);

/* Valid in handlers. */
struct rpc_server *rpc__stream_server(const struct rpc__stream *stream);

/* Aligned for anything. */
void *rpc__stream_user(struct rpc__stream *stream);

/* Valid in handlers. */
struct rpc__queue *rpc__stream_queue(const struct rpc__stream *stream);
struct rpc__route *rpc__stream_route(const struct rpc__stream *stream);
void rpc__stream_ref(struct rpc__stream *stream);
void rpc__stream_unref(struct rpc__stream *stream);

/* Ask for the next message. on_message() or on_half_close() follows, or the end. Asking again
 * before that changes nothing. The last message is charged to the stream until this call. */
void rpc__stream_receive(struct rpc__stream *stream);

/* Whether the last message came unannounced, and there was no memory for it to wait at the gate.
 * Its requests should be refused. In handlers. */
bool rpc__stream_is_over_limit(const struct rpc__stream *stream);

/* False: the server is busy, so the next call must wait for one of the stream's `unanswered`. */
bool rpc__stream_may_call(const struct rpc__stream *stream, size_t unanswered);

/* Queue a message of any size, given as pieces that are sent one after the other. Takes references
 * of its own to them, so that many streams can share one piece. Messages leave in the order in
 * which they were queued.
 *
 * STATUS_OVERLOAD     enough is queued; nothing was added, and on_room() will be called. A stream
 *                     with nothing queued takes any message, unless it awaits rpc__stream_permit().
 * STATUS_UNAVAILABLE  the stream is ending or over. */
enum status rpc__stream_send(struct rpc__stream *stream, const grpc_slice *pieces, size_t count);

/* What follows a message that was taken, and must not be missing: is queued however much is. */
enum status rpc__stream_send_rest(struct rpc__stream *stream, const grpc_slice *pieces,
                                  size_t count);

/* The same for the response to a message that was received. Takes the reference to `message`. */
void rpc__stream_respond(struct rpc__stream *stream, grpc_slice message);

/* Whether watch events of this size may be encoded for the stream. If not, on_room() follows. */
MUST_USE bool rpc__stream_may_encode(struct rpc__stream *stream, size_t bytes);

/* The ledger, which lives as long as the stream, and the stream's client in it. */
struct admission *rpc__stream_admission(const struct rpc__stream *stream);
admission_client rpc__stream_client(const struct rpc__stream *stream);

/* End the stream with a status, after everything that is queued. The client also gets the usual
 * trailing metadata. From now on nothing is queued or received; on_over() follows once the client
 * has it all, which a slow one can put off until rpc__stream_cancel(). `detail` is copied; NULL:
 * none. Only the first call counts. */
void rpc__stream_end(struct rpc__stream *stream, grpc_status_code code, const char *detail);

/* End it at once; what is queued is dropped. */
void rpc__stream_cancel(struct rpc__stream *stream, grpc_status_code code, const char *detail);

/* The client's permissions hold as of this `users_version` of the server. */
void rpc__stream_permit(struct rpc__stream *stream, uint64_t users_version);
/* For on_users_changed(): permits the stream if authentication is disabled. False: it is not. */
bool rpc__stream_permit_if_open(struct rpc__stream *stream);

/* Bytes that wait to be sent. If they reach `queue_bytes_max`, on_room() follows. */
size_t rpc__stream_backlog(struct rpc__stream *stream);

/* Have on_wake() called, by the stream's thread. */
void rpc__stream_wake(struct rpc__stream *stream);

/* Valid in on_over(): the client went away, before this server had ended the stream. */
bool rpc__stream_was_left(struct rpc__stream *stream);

#endif
