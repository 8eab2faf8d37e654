/* Links, as their files share them. Private to the room. They are no streams of stream.h, which is
 * for clients: docs/internals/rpc.md says why.
 *
 *   link.c      a link's life, and the batches that carry it
 *   link_send.c what waits to be sent
 *   link_metadata.c  what both sides send first
 *   link_path.c BBR and tail probes, for a distant peer
 *   packet.c    what was received, until its last message is given back
 *   link_requests.c  requests that the other side answers, and the other way round
 *   exchange.c  links that others dial
 *   dial.c      links that we dial, again and again
 *
 * A link's events all come on its queue's thread, which starts its batches; only those that send a
 * message are started by whoever finds none under way. Other threads put frames in its queues, give
 * messages back, or ask for its end, all under `lock`; for the latter two they wake the thread by
 * an empty batch on the call. */
#ifndef PHALANX_RPC_LINK_H
#define PHALANX_RPC_LINK_H

#include "rpc/peer/codec_raft.h"
#include "rpc/peer/service.h"
#include "rpc/transport/channel.h"

#include <sys/queue.h>

#define RPC__EXCHANGE_PATH "/phalanx.v1.RaftService/Exchange"
/* Initial metadata of an answer that takes the stream. */
#define RPC__EXCHANGE_MARK "phalanx-exchange"

/* Links that others dialled; twice the members, one that broke unnoticed beside its successor, and
 * room for strangers. */
#define RPC__LINKS_MAX ((size_t)64)

/* Frames that wait to be sent: appends and bytes by their size, the small ones by their number. */
#define RPC__BULK_BYTES_MAX (8 * MIB)
#define RPC__URGENT_MAX ((size_t)1024)
#define RPC__SHORT_BYTES_MAX (4 * KIB)

/* Bytes of frames sent as one gRPC message, so that an urgent one never waits for more than this;
 * or one frame, however large. */
#define RPC__PACKET_BYTES_MAX (256 * KIB)
#define RPC__FRAME_BYTES_MAX (ENTRY_BYTES_MAX + 64 * KIB)
_Static_assert(RAFT_APPEND_BYTES_MAX + 64 * KIB <= RPC__FRAME_BYTES_MAX, "an append is sent");
_Static_assert(RPC__PACKET_BYTES_MAX + RPC__FRAME_BYTES_MAX <= LARGE_MESSAGE_BYTES_MAX,
               "what is sent is received");

/* Bytes received whose messages were not given back; past it nothing more is received. */
#define RPC__HELD_BYTES_MAX (4 * MIB)

struct rpc__out_frame {
    bool needs_probe; /* its loss must be noticed soon: see link_path.c */
    STAILQ_ENTRY(rpc__out_frame) next;
    grpc_slice slice;
};
STAILQ_HEAD(rpc__out_frames, rpc__out_frame);

enum rpc__out_kind {
    RPC__URGENT,  /* small, and before all others */
    RPC__SHORT,   /* small requests and small responses, such as renewals */
    RPC__BULK,    /* what the log needs; other requests; bytes */
    RPC__ANSWERS, /* the other responses; a request that was taken is always answered */
};

struct rpc__out_queue {
    struct rpc__out_frames frames;
    size_t count;
    size_t bytes;
};

/* Requests under way to the other node, by their numbers. */
#define RPC__ASKED_BUCKETS 256
LIST_HEAD(rpc__asked_list, rpc__asked);

struct rpc_link {
    struct rpc_server *server; /* until it is down */
    struct rpc__queue *queue;
    struct rpc_dial *dial;                /* NULL: it was accepted */
    const struct rpc__endpoint *endpoint; /* NULL: it was dialled */
    grpc_call *grpc;
    char remote[80];
    char dialled[ADDRESS_BYTES_MAX]; /* empty: it was accepted */
    atomic_uint refs;                /* the room's, the holder's, one for each packet */
    struct rpc__linked_node node;    /* listed while the link is up */
    _Atomic(void *) user;
    atomic_bool is_known; /* it has said hello, and is not being closed */
    atomic_bool lacks_bbr;
    atomic_size_t large_asked_count; /* of the requests in `asked` */
    _Atomic uint64_t asked_total;
    _Atomic uint64_t sent_bytes; /* since rpc_link_take_traffic(), like the next */
    _Atomic uint64_t received_bytes;

    /* Batches. The thread's own. */
    struct rpc__event opened; /* initial metadata has come and gone */
    struct rpc__event sent;
    struct rpc__event received;
    struct rpc__event closed; /* the call is over */
    struct rpc__event woken;
    struct rpc__call_end end; /* dialled */
    int cancelled;            /* accepted: what gRPC writes at its end */
    grpc_byte_buffer *body;   /* what is being received */
    bool is_opening;
    bool is_up; /* on_link_up() was called */
    bool is_receiving;
    bool has_heard_all; /* the other side says no more */
    bool has_ended;     /* our end was sent */
    bool is_closed;
    bool is_kept;              /* accepted: its connection is not closed to let others in */
    grpc_status_code end_code; /* why we end it */
    const char *end_detail;
    struct rpc__timer expiry; /* of requests to the other node */
    struct rpc__job answers_job;
    bool has_new_answers; /* `answers_job` is to run */
    struct rpc__timer probe;
    uint64_t probe_ms;       /* 0: the peer is near, and gets no probes */
    atomic_bool needs_probe; /* after the frames that have left since the last send ended */
    uint64_t tuned_at_ms;
    uint64_t silent_ms; /* dialled: since the last message, as counted by the dial's timer */

    pthread_mutex_t lock;
    bool is_down;    /* nothing may be started on the call any more */
    bool is_closing; /* nothing more is queued */
    bool is_waking;  /* `woken` is on its way */
    bool is_sending; /* a batch that sends is under way */
    bool is_paused;  /* receiving waits for messages to be given back */
    size_t held_bytes;
    struct rpc__out_queue out[RPC__ANSWERS + 1];
    bool has_answers_turn;
    bool is_long_due; /* the last packet left all long frames waiting */
    struct admission_reservation answers_memory;
    size_t sending_answers_bytes; /* of what is being sent; in the ledger until then */
    struct rpc__asked_list asked[RPC__ASKED_BUCKETS];
    size_t asked_count;

    /* Accepted ones: in rpc__links_of(), under its lock. */
    LIST_ENTRY(rpc_link) place;
    bool has_place;
};

/* ---- Life: link.c -------------------------------------------------------------------------- */

/* Takes over gRPC's call. Not up yet. On the queue's thread, as all in this section. */
struct rpc_link *rpc__link_new(struct rpc__queue *queue, grpc_call *grpc);

/* It did not come to anything; gRPC's call is the caller's again. */
void rpc__link_forget(struct rpc_link *link);

/* The other side is there: tell the holder, and start to receive. */
void rpc__link_up(struct rpc_link *link);

/* After each event: send, receive or end, whatever is due. The link may be gone afterwards. */
void rpc__link_go_on(struct rpc_link *link);

/* End it for a reason that the other side is told. `detail` must be static. */
void rpc__link_fail(struct rpc_link *link, grpc_status_code code, const char *detail);

/* From any thread: */
void rpc__link_ref(struct rpc_link *link);
void rpc__link_unref(struct rpc_link *link);
/* With the lock: whether the caller has to call rpc__link_wake() once it has let go of it. */
bool rpc__link_is_to_wake(struct rpc_link *link);
void rpc__link_wake(struct rpc_link *link);

/* Accepted, and its other end has said who it is. */
void rpc__exchange_known(struct rpc_link *link);

/* Its last event has come: an accepted one leaves its place, a dialled one has a successor. */
void rpc__exchange_over(struct rpc_link *link);
void rpc__dial_over(struct rpc_link *link);

/* ---- Opening: link_metadata.c -------------------------------------------------------------- */

struct rpc__link_metadata {
    grpc_metadata entries[3];
    size_t count;
};

/* The operation that sends this side's metadata. Close it once the batch has started. */
grpc_op rpc__link_metadata_init(struct rpc_link *link, struct rpc__link_metadata *metadata);
void rpc__link_metadata_close(struct rpc__link_metadata *metadata);
/* Fills link->node from the other side's metadata, before the link is up. */
void rpc__link_metadata_read(struct rpc_link *link, const grpc_metadata_array *metadata);

/* ---- Distant peers: link_path.c. On the queue's thread --------------------------------------- */

void rpc__link_path_tune(struct rpc_link *link); /* when it comes up */
void rpc__link_path_sent(struct rpc_link *link); /* after each message */

/* ---- Sending: link_send.c ------------------------------------------------------------------ */

/* Takes `slice`. */
struct rpc__out_frame *rpc__out_frame_new(grpc_slice slice);
void rpc__out_frame_free(struct rpc__out_frame *frame);
/* With the lock: queue a frame, which stays the caller's unless the status is STATUS_OK. Nothing is
 * sent. Statuses as in nodes.h. */
enum status rpc__link_put(struct rpc_link *link, struct rpc__out_frame *frame,
                          enum rpc__out_kind kind);
/* Without the lock: queues `slice`, which it takes, and starts sending. */
enum status rpc__link_queue(struct rpc_link *link, grpc_slice slice, enum rpc__out_kind kind);
/* With the lock. */
bool rpc__link_has_frames(struct rpc_link *link);
/* With the lock: what goes next, as one message; NULL: nothing waits. The caller owns it, and fills
 * in its checksum. */
grpc_byte_buffer *rpc__link_take_frames(struct rpc_link *link);
/* Send what waits, unless a batch that sends is under way: its end looks for more. Any thread. */
void rpc__link_send_next(struct rpc_link *link);
/* With the lock: what was being sent is away. */
void rpc__link_answers_away(struct rpc_link *link);
/* With the lock: forget what waits. */
void rpc__link_drop_frames(struct rpc_link *link);

/* ---- Receiving: packet.c ------------------------------------------------------------------- */

/* Hand over what is in a message; takes it. */
void rpc__link_take_message(struct rpc_link *link, grpc_byte_buffer *body);

/* ---- Requests: link_requests.c. On the queue's thread ---------------------------------------- */

/* `request` lies in `body`, of which it takes references. */
void rpc__link_take_request(struct rpc_link *link, const struct rpc__pipelined_request *request,
                            const grpc_slice *body);
void rpc__link_take_answer(struct rpc_link *link, const struct rpc__pipelined_response *answer);
/* After each event: see that each request under way ends in time. */
void rpc__link_watch_asked(struct rpc_link *link);
/* The link is down: no answers come any more. */
void rpc__link_end_asked(struct rpc_link *link);

#endif
