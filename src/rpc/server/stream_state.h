/* What stream.c, a stream's life cycle, shares with stream_input.c and stream_output.c. */
#ifndef PHALANX_RPC_STREAM_STATE_H
#define PHALANX_RPC_STREAM_STATE_H

#include "rpc/server/packer.h"
#include "rpc/server/stream.h"

#define RPC__NO_LEADER "etcdserver: no leader"

struct rpc__stream {
    const struct rpc__stream_kind *kind;
    struct rpc_server *server; /* valid until `is_down` is set */
    struct rpc__queue *queue;  /* likewise */
    struct rpc__route *route;  /* likewise */
    struct rpc__caller *caller;
    struct rpc__origin origin;
    struct rpc__client_row *row; /* valid until `is_down`; NULL: not a client's stream */
    struct admission *admission;
    admission_client client;
    grpc_call *grpc;
    struct admission_reservation own_memory;
    atomic_uint refs; /* initially one for this module and one for the owner */

    /* Only the queue's thread uses these fields. */
    LIST_ENTRY(rpc__stream) place; /* in queue->streams */
    struct rpc__event sent;
    struct rpc__event received;
    struct rpc__event closed;
    struct rpc__timer deadline;
    struct rpc__receipt receipt;
    grpc_byte_buffer *body; /* what is being received, or waits at the gate */
    int cancelled;          /* written by gRPC */
    size_t sending_bytes;
    size_t sending_shared_bytes;
    bool is_sending;
    bool is_receiving;  /* also set while waiting for admission */
    bool is_over_limit; /* no memory could be reserved for the last message */
    bool has_heard_all;
    bool has_sent_end;
    bool was_cancelled;
    bool is_closed;
    bool has_unread_certificate;
    bool is_handled;       /* an event handler is running, and will do pending work */
    bool needs_leader;     /* the client requires a leader */
    uint64_t told_version; /* users_version at the last on_users_changed() */

    pthread_mutex_t lock;
    struct rpc__job job;
    uint64_t permitted_version; /* rpc__stream_permit() */
    bool is_posted;
    bool is_down; /* nothing may be started on the call any more */
    bool wants_message;
    bool is_refused; /* somebody waits for on_room() */
    bool is_woken;   /* a call of on_wake() is pending */
    bool is_ending;
    bool is_cancelling;
    grpc_status_code end_code;
    char *end_detail;
    STAILQ_HEAD(, out_message) out;
    struct rpc__packer packer; /* empty while `out` is */
    unsigned held_count;       /* messages that gRPC was last allowed to keep back */
    size_t out_bytes;          /* queued bytes, including the message being sent */
    size_t out_shared_bytes;
    struct admission_reservation out_memory;    /* for the bytes that are not shared */
    struct admission_reservation events_memory; /* stands for the shared ones, and holds nothing */
    size_t wanted_bytes;                        /* memory awaited for watch events, or 0 */
    uint64_t waits_since_ms;
    int64_t watch_count;

    max_align_t user[]; /* kind->user_bytes */
};

/* stream.c */
void rpc__stream_unlock_and_post(struct rpc__stream *stream);
void rpc__stream_drain(struct rpc__stream *stream);
void rpc__stream_tell_users_changed(struct rpc__stream *stream);
bool rpc__stream_is_ending(struct rpc__stream *stream);
void rpc__stream_count_message(struct rpc__stream *stream, _Atomic uint64_t *count,
                               grpc_byte_buffer *body);

/* stream_input.c, on the stream's thread. */
void rpc__stream_receive_next(struct rpc__stream *stream);
void rpc__stream_received(struct rpc__stream *stream, bool is_ok);
void rpc__stream_stop_receiving(struct rpc__stream *stream);

/* stream_output.c. The first two with the lock, the others on the stream's thread. */
void rpc__stream_drop_messages(struct rpc__stream *stream);
bool rpc__stream_has_room(const struct rpc__stream *stream);
void rpc__stream_tell_room(struct rpc__stream *stream);
void rpc__stream_cancel_if_evicted(struct rpc__stream *stream, uint64_t now_ms);
void rpc__stream_send_next(struct rpc__stream *stream);
void rpc__stream_sent(struct rpc__stream *stream);

#endif
