/* A call, which passes these stages in order. Each calls only those after it.
 *
 *   1 accept.h     it arrives
 *   2 receive.h    its message waits for memory, and is received
 *   3 authorize.h  who sends it, and whether that is allowed
 *   4 service.h    its method's handler runs, or makes a stream of it (stream.h)
 *   5 send.h       the response is charged and sent; use.h and audit.h observe it
 *   6 finish.h     it gives back what it holds
 *
 * A request that comes over a stream or from another node is a call inside the server. It begins
 * at stage 2 or 3, and its response goes to a function. A call is handed between threads by
 * `phase`. */
#ifndef PHALANX_RPC_SERVER_CALL_H
#define PHALANX_RPC_SERVER_CALL_H

#include "rpc/server/charge.h"
#include "rpc/server/state.h"
#include "rpc/transport/buffer.h"
#include "rpc/transport/metadata.h"
#include "rpc/transport/outcome.h"

/* Who may touch a call. Stored by whoever hands it on, loaded by whoever takes it over. */
enum rpc__phase {
    RPC__PHASE_FREE,
    RPC__PHASE_ARMED,    /* gRPC has it until a call arrives */
    RPC__PHASE_OPEN,     /* the server or its handler has yet to respond */
    RPC__PHASE_RETURNED, /* on its way to its queue's thread, with the answer */
    RPC__PHASE_ANSWERED, /* gRPC has it until the response is sent */
};

#define RPC__TRAILERS_MAX 3

/* What goes back to the caller of a unary method. */
struct rpc__answer {
    grpc_status_code code;
    const char *detail; /* borrowed; NULL when OK */
    bool is_not_applied;
    grpc_slice body; /* taken over; empty unless the code is OK */
    /* A large write's results, which the appender adds to the body. Borrowed; usually NULL. */
    const struct kv_result *results;
    struct rpc__charge *charge; /* the body's charge, for a call inside the server; or NULL */
    /* For a write forwarded by another node: its log entry and the ID of the cluster. */
    raft_index index; /* 0: none */
    raft_term term;
    uint64_t cluster_id;
    uint64_t rights;        /* set by rpc__ask_right(), as in kv_auth_response */
    int64_t hidden_until;   /* likewise */
    uint64_t users_version; /* likewise: the decision is at least this current */
};

/* Takes an answer, with its body. Queue's thread. */
typedef void rpc__on_answer(void *asker, const struct rpc__answer *answer);

/* The stream for which calls inside the server are made. */
struct rpc__origin {
    struct rpc__identity identity;
    const char *via;                        /* the way in, for the audit log */
    _Atomic(grpc_call *) grpc;              /* NULL: the stream is over */
    const struct admission_ticket *message; /* admission ticket of the current message */
    size_t page_bytes;                      /* these two as in struct kv_request */
    bool skips_count;
};

struct rpc_call {
    struct rpc__event event; /* fires on arrival, and again once the response is sent */
    struct rpc__queue *queue;
    LIST_ENTRY(rpc_call) place;     /* in its queue's list of delayed, sending or free calls */
    struct rpc__job returned;       /* sends its answer */
    struct rpc__endpoint *endpoint; /* NULL: it is a call inside the server */
    struct rpc__route *route;
    const struct rpc__method *method; /* the route's */
    _Atomic enum rpc__phase phase;
    bool is_counted;         /* in server->in_flight */
    bool is_ungated;         /* in server->ungated_count */
    bool has_arrived;        /* it counts in queue->open_calls */
    admission_client client; /* the client that is charged for the call's memory */
    struct admission_reservation own_memory;
    /* Covers the expected response of a write, and later a small response. */
    struct admission_reservation memory;

    grpc_call *grpc;
    gpr_timespec begun; /* when it had arrived with its message, on GPR_CLOCK_MONOTONIC */
    gpr_timespec deadline;
    grpc_metadata_array metadata;
    grpc_call_details details;
    struct rpc__receipt receipt; /* until it is answered */
    rpc__handler *on_admitted;   /* runs when a forwarded call is admitted */
    struct rpc__event received;
    bool is_receiving;         /* gRPC has `received` */
    bool is_given_up;          /* it was answered without its message */
    bool is_away;              /* the response is sent, or the client is gone */
    grpc_byte_buffer *payload; /* NULL: no message came */
    size_t message_bytes;

    struct rpc__answer answer;  /* while it is on its way to the queue, or delayed */
    struct rpc__timer delay;    /* while a timeout is delayed */
    char *detail;               /* what answer.detail may point to; or NULL */
    grpc_byte_buffer reply;     /* swapped into gRPC when the answer starts */
    struct rpc__charge *charge; /* of a large response; else NULL */
    int cancelled;
    atomic_bool awaits_close; /* after rpc__call_await_close(); `received` is then its event */
    atomic_bool is_closed;    /* that event has come */

    struct rpc__caller *caller; /* NULL: nobody has logged in */
    uint64_t users_version;     /* the server's, before the caller was checked */
    uint64_t spared_by;         /* rpc__tls_client_spared_by() when it began */
    rpc__on_answer *on_answer;  /* set only for a call inside the server */
    void *asker;
    const struct rpc__origin *origin; /* the stream behind an internal call; may be NULL */
    bool is_forwarded;                /* an internal call that came over a peer link */
    bool is_on_detour;                /* and its sender does not reach the leader */
    bool takes_detour;                /* rpc_call_take_detour() */
    struct raft_forwarder forwarder;  /* rpc_call_forwarder() */
    bool is_pipelined;                /* an internal call that counts as a separate call */

    bool has_awaited_leader;     /* it has waited for this node's start, or for an election */
    bool has_caught_up;          /* it has waited for rpc__catch_up() */
    bool has_unread_certificate; /* if it has any: authentication was disabled when it began */
    bool is_write;               /* known once its answer is being sent */
    bool is_for_leader;          /* it counts in the server's demand */
    bool is_poll;                /* it only asks for the progress of an earlier, audited call */
    bool has_request;            /* `request` is valid */
    struct kv_request request;   /* points into the body or `request_memory` */
    void *request_memory;        /* malloc'd; or NULL */
    max_align_t user[];          /* server->user_bytes */
};

/* gRPC's own hand-over between threads would do; the phase also catches a call that is answered
 * twice, and lets the race detector see the hand-over. */
static inline void rpc__call_to_phase(struct rpc_call *call, enum rpc__phase from,
                                      enum rpc__phase to) {
    enum rpc__phase was = atomic_exchange_explicit(&call->phase, to, memory_order_acq_rel);
    CHECK(was == from);
}

static inline const struct rpc__api *rpc__api(const struct rpc_call *call) {
    return call->route->service->api;
}

static inline grpc_op rpc__call_close_op(struct rpc_call *call) {
    return (grpc_op){.op = GRPC_OP_RECV_CLOSE_ON_SERVER,
                     .data.recv_close_on_server.cancelled = &call->cancelled};
}

/* A free call object of the queue. */
struct rpc_call *rpc__call_new(struct rpc__queue *queue);

/* Creates a call inside the server for a request that came over a stream. It behaves like a call
 * that just arrived from `caller` with `message`, but `on_answer` gets the response. Takes its own
 * references to `caller` and `message`. Queue's thread. */
struct rpc_call *rpc__call_inside(struct rpc__queue *queue, struct rpc__route *route,
                                  struct rpc__caller *caller, grpc_slice message,
                                  rpc__on_answer *on_answer, void *asker);

/* The message that came with the call. Valid until it is answered. */
struct bytes rpc__call_body(struct rpc_call *call);
/* Returns a new reference to the call's message, which may outlive the call. */
grpc_slice rpc__call_message_ref(struct rpc_call *call);

/* Whether the caller's user agent begins with `prefix`. */
bool rpc__call_agent_is(const struct rpc_call *call, const char *prefix);

/* Time reserved before the deadline for the response to reach the client. Only a response can tell
 * the client that nothing was applied; its own timeout cannot. */
#define RPC__RETURN_MS_MAX 100

/* Negative once the deadline has passed; INT32_MAX if there is none. */
int32_t rpc__ms_until(gpr_timespec deadline);
/* Milliseconds after which an answer still reaches the caller in time, up to a limit;
 * 0: its deadline has passed. */
uint64_t rpc__call_wait_ms(const struct rpc_call *call);

/* A copy that lives as long as this use of the call. */
const char *rpc__call_keep_detail(struct rpc_call *call, const char *detail);

/* The memory that gRPC holds for the call's metadata until the call ends. */
size_t rpc__call_metadata_bytes(const struct rpc_call *call);

/* Whether the client insists on a leader. */
bool rpc__call_needs_leader(const struct rpc_call *call);

/* The IP address of the client, also behind the gateway. Empty for a call inside the server. */
void rpc__call_address(const struct rpc_call *call, char ret_address[static NODE_CLIENT_BYTES_MAX]);
/* Copies the common name of the client's certificate, and returns its length. 0: it has none. */
size_t rpc__call_certificate_name(const struct rpc_call *call, uint8_t *name, size_t capacity);

#endif
