/* Streams of watches. What both APIs have in common; each has a struct rpc__watch_api of its own.
 * Private to the room. */
#ifndef PHALANX_RPC_WATCH_H
#define PHALANX_RPC_WATCH_H

#include "rpc/server/stream.h"

/* The events of an answer as bytes of its message, cut where an answer may be cut. The first piece
 * is left free for what differs from answer to answer. */
struct rpc__watch_pieces {
    const struct rpc__watch_api *api; /* that encoded them; NULL: unused */
    uint64_t content;                 /* as in the answer; 0: none */
    size_t count;                     /* with the free one */
    size_t capacity;
    grpc_slice *pieces;
};

/* The parts of a large revision, collected to be sent as one message. On the watches' thread. */
struct rpc__watch_parts {
    struct rpc__watch_pieces pieces;
    size_t bytes;
    atomic_bool is_fragmented; /* the client has received a fragment, and not yet the last one */
};

/* Lies beside its stream. */
struct rpc_watch {
    struct rpc__stream *stream;
    struct rpc__caller *caller; /* the stream's */
    bool is_receiving;          /* the next message */
    bool is_asking;   /* whether the client may watch what it wishes; no message is received */
    bool has_changed; /* meanwhile, users or roles have */
    bool is_watching; /* it may watch something, */
    uint64_t rights;  /* by what its roles permitted then, as in kv_auth_response */
    bool is_early;    /* its caller was identified before this node knew the users */
    bool is_over;     /* `client` is gone */
    const struct rpc__watch_api *api;
    const struct rpc_watch_handlers *handlers;
    struct watch_client *client;
    uint64_t cluster_id; /* of this node */
    raft_id member_id;
    atomic_uint request_count; /* not handled yet */
    bool has_asked;            /* phalanx.v1: there is one request a stream, */
    int64_t from;              /* which begins with this revision */
    bool is_http;              /* the gateway turns each message into JSON */
    pthread_mutex_t memory_lock;
    struct admission_reservation memory; /* of its watchers, and of the wishes for them */
    struct rpc__watch_parts parts;
    size_t repeated_bytes; /* what the repeats of its last events are charged */
    int64_t noted_id;      /* the watcher whose events were last recorded as a read, */
    uint64_t noted_at_s;   /* and when; 0: none */
};

struct rpc__watch_api {
    /* A message of the client: hand over what it asks for. True: a request, to be handled. */
    bool (*on_message)(struct rpc_watch *watch, struct bytes message);
    /* NULL: the client is not sent the events themselves. */
    grpc_slice (*encode_events)(const struct kv_event *const *events, size_t count,
                                bool has_previous);
    /* `pieces` is for events only. */
    enum status (*send)(struct rpc_watch *watch, const struct watch_answer *answer,
                        struct rpc__watch_pieces *pieces);
    /* The client may watch what it wishes: hand it over. */
    void (*create)(struct rpc_watch *watch, const struct watch_wish *wish);
    /* It may not. */
    void (*refuse)(struct rpc_watch *watch, const struct rpc__answer *answer);
};

/* For on_message(): create() or refuse() follows, maybe at once. Borrows `wish` for the call. */
void rpc__watch_create(struct rpc_watch *watch, const struct watch_wish *wish);

/* Charges the client for a wish that is about to be handed over. False: it has no more memory. */
MUST_USE bool rpc__watch_reserve(struct rpc_watch *watch, const struct watch_wish *wish);

/* Make a stream of a call of one of the methods. */
void rpc__watch_open(struct rpc_call *call, const struct rpc__watch_api *api);

/* Have `watch` served, which lies beside `stream`, until its handler on_over() is called. Takes
 * over a reference to the stream. In a handler of the stream, or right after it was opened. */
void rpc__watch_begin(struct rpc_watch *watch, struct rpc__stream *stream,
                      const struct rpc__watch_api *api);

/* Takes over a reference to `piece`. */
void rpc__watch_pieces_add(struct rpc__watch_pieces *pieces, grpc_slice piece);

/* Like the API's send(), for an answer that `is_part`. */
enum status rpc__watch_parts_send(struct rpc_watch *watch, const struct watch_answer *answer,
                                  const struct rpc__watch_pieces *pieces);
void rpc__watch_parts_clear(struct rpc__watch_parts *parts);

#endif
