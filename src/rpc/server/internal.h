/* What the server's files share. Private to the room.
 *
 *   server.c   lifecycle: bind, start, drain, free
 *   dismiss.c  clients sent to other nodes before a stop
 *   queue.c    completion queues: their threads, answers handed back, call objects to use again
 *   endpoint.c listeners, and which services and credentials a connection gets
 *   adopt.h    connections that speak HTTP/2, given to gRPC
 *   guard.c    memory watched: who eats it is closed, what is free is given back
 *   call.c     calls: armed, arrived, answered
 *   deadline.c how long they may take
 *   receive.c  their messages, through the admission gate
 *   caller.h   who sends them, and whether it may
 *   service.h  what a service consists of; method.c registers and finds its methods
 *   use.c      how often they are called, and how long they take
 *   load.c     why they fail, which keys they are about, and who sends them
 *   clients.h  the load of each user and address
 *   denial.h   names the user of a denied request
 *   prefixes.h the prefixes of keys that are asked for the most
 *   kv_service.c, member_service.c   handlers that the client APIs share
 *   large_reply.h   responses that reader threads build, and their memory
 *   forward.c  requests forwarded to another node, each as a call of its own
 *   linked_nodes.h  whether such a call comes from a member
 *   stream.h   calls that carry messages both ways, for as long as both sides like
 *   blocking.h the same for a thread that may wait
 *   watch.h    streams of watches, of both APIs
 *   leaderless.c  clients that insist on a leader
 *   save_snapshot.c   a snapshot on its way out
 *
 * Threads: whatever belongs to a queue is touched by that queue's thread only. A call is handed
 * between threads by `phase`. */
#ifndef PHALANX_RPC_INTERNAL_H
#define PHALANX_RPC_INTERNAL_H

#include "admission/gate.h"
#include "base/container.h"
#include "base/heavy_hitters.h"
#include "os/worker.h"
#include "rpc/server/charge.h"
#include "rpc/server/clients.h"
#include "rpc/server/linked_nodes.h"
#include "rpc/server/server.h"
#include "rpc/server/service.h"
#include "rpc/transport/buffer.h"
#include "rpc/transport/burst.h"
#include "rpc/transport/connections.h"
#include "rpc/transport/hand_over.h"
#include "rpc/transport/metadata.h"
#include "rpc/transport/outcome.h"

#include <bsd/sys/tree.h>
#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

/* Completion-queue threads. */
#define RPC__THREADS_MAX 16

/* Call objects that a queue keeps for later; more are given back to the heap. */
#define RPC__FREE_CALLS_MAX ((size_t)1024)

/* Snapshots that clients read at a time. */
#define RPC__SNAPSHOTS_MAX 4

/* At a stop, a client that has sent nothing for this long has finished its requests. */
#define RPC__QUIET_MS 100

/* What a completion queue returns: every tag is one of these, inside of its owner. */
struct rpc__event {
    void (*run)(struct rpc__event *event, bool is_ok);
};

/* ---- Server -------------------------------------------------------------------------------- */

/* Runs once, on its queue's thread. */
struct rpc__timer {
    RB_ENTRY(rpc__timer) link; /* while it is set */
    struct rpc__timers *timers;
    bool is_set;
    gpr_timespec at;
    void (*run)(struct rpc__timer *timer);
};

RB_HEAD(rpc__timers, rpc__timer);

/* Something to be run on a queue's thread; not posted again before it has begun. */
struct rpc__job {
    struct rpc__job *next;
    void (*run)(struct rpc__job *job);
};

/* A message's place at the gate. */
struct rpc__receipt {
    struct admission_ticket ticket;
    void (*on_admitted)(struct rpc__receipt *receipt);
    uint64_t waits_since_ms;
    uint64_t waited_ms;            /* once it is admitted */
    LIST_ENTRY(rpc__receipt) link; /* while it is timed */
    bool is_timed;                 /* it holds memory for a sender that may be slow */
    bool is_of_stream;
    unsigned ticks;
};

/* A stream's, to receive its next message. */
struct rpc__turn {
    struct rpc__receipt receipt;
    struct rpc__queue *queue;
    void (*run)(struct rpc__turn *turn); /* starts to receive, and returns */
};

/* The queue's thread's. */
struct rpc__receipts {
    LIST_HEAD(, rpc__receipt) timed;
    struct rpc__timer tick;
    struct rpc__job admit;
    bool is_admitting; /* `admit` is due or running */
    struct admission_gate gate;
};

/* Which calls and messages of a queue load.c looks at. */
struct rpc__sampling {
    uint64_t random;
    uint64_t passed;  /* since the last one that was looked at */
    uint64_t gap;     /* the next one is so many further */
    uint64_t gap_max; /* 0: each is looked at */
    uint64_t last_ms;
};

struct rpc__queue {
    struct rpc_server *server;
    grpc_completion_queue *cq;
    pthread_t thread;
    struct rpc_call *free_calls;
    size_t free_count;

    /* Answers that other threads hand back, the newest first. Whoever finds it empty wakes the
     * queue. */
    _Atomic(struct rpc_call *) returned;
    struct rpc__event woken;
    grpc_call *waker; /* goes nowhere: an empty batch on it is an event */

    _Atomic(struct rpc__job *) jobs;  /* what other threads ask for, likewise */
    atomic_uint visitors;             /* threads that are handing something over */
    struct rpc__job *later;           /* to be run after the present event; the thread's own */
    LIST_HEAD(, rpc__stream) streams; /* those open; the thread's own */
    LIST_HEAD(, rpc_call) delayed;    /* delayed or held responses; likewise */
    struct rpc__job drain;
    _Atomic uint64_t called_at_ms; /* when its newest call arrived */
    atomic_size_t open_calls;      /* arrived, and neither ended nor turned into a stream */
    struct rpc__timers timers;     /* the thread's own */
    unsigned unsettled;            /* events since the last on_pause() */
    uint64_t pause_at_us;          /* the latest time for the next; 0: there were no events */
    bool is_pausing;               /* on_pause() runs, and `returned` is sent after it */
    struct rpc__job shortage;      /* memory is short: rpc__streams_relieve() */
    atomic_bool is_shortage_posted;
    struct rpc__timer leaderless; /* while there are streams that need a leader */
    struct rpc__job users_job;    /* users or roles have changed, */
    atomic_bool is_users_job_posted;
    struct rpc__timer users_changed; /* which the streams are told for many changes at once */
    struct rpc__sampling sampling;
    struct rpc__burst burst;
    struct rpc__receipts receipts;
};

struct rpc__heap {
    size_t resident_bytes;  /* of the process */
    size_t allocated_bytes; /* these two as malloc counts them */
    size_t free_bytes;
};

/* Zeroed at first. The memory's fields are its thread's. */
struct rpc__guard {
    struct worker worker;
    int statm;                   /* open on /proc/self/statm; -1: nothing can be watched */
    size_t last_bytes;           /* at the last tick */
    size_t calm_bytes;           /* what was usual lately; 0: unknown */
    uint64_t calm_message_bytes; /* messages that had arrived by then */
    struct rpc__heap trimmed;    /* after the last trim */
    uint64_t trim_at_ms;
    uint64_t sweep_at_ms;
    uint64_t seen_shortages;
    unsigned ticks;     /* without growth */
    bool is_suspicious; /* the last tick marked what the connections had received */
};

/* Counted by whichever queue's thread answers. */
struct rpc__use {
    _Atomic uint64_t started;
    _Atomic uint64_t codes[NODE_CODES];
    _Atomic uint64_t received_bytes;
    _Atomic uint64_t sent_bytes;
    struct durations durations;
};

/* A method as one server has registered it. */
struct rpc__route {
    const struct rpc__method *method;
    const struct rpc_service *service;
    struct bytes path; /* empty: it cannot be called by name */
    size_t bytes_max;  /* of one message */
    struct rpc__use use;
};

#define RPC__REGISTRATIONS_MAX 8

struct rpc__registration {
    const struct rpc_service *service;
    void *state; /* from its open() */
};

/* Requests that only the leader can answer, of this node's own clients. By whether they write. */
struct rpc__demand {
    _Atomic uint64_t counts[2];
    _Atomic uint64_t taken_us[2]; /* all together */
};

/* What load.c remembers. */
struct rpc__load {
    pthread_mutex_t lock;
    uint64_t begun_ms;
    struct heavy_hitters failures;    /* by method, code and reason */
    struct heavy_hitters prefixes[2]; /* by whether they are written */
    struct rpc__clients *clients;
};

/* The gRPC server of one endpoint for one queue. A server with several queues would give each call
 * to any of them, and wake a thread for almost every call. */
struct rpc__shard {
    struct rpc__queue *queue;
    grpc_server *grpc;
    struct taker *taker;       /* gRPC's: adopt.c */
    struct rpc__event stopped; /* every call and connection is gone */
};

/* One scheme of one listener. gRPC does not tell on which port a call arrived, so each endpoint has
 * its own gRPC servers: this is how a call knows which credentials have verified it. */
struct rpc__endpoint {
    struct rpc_server *server;
    struct rpc_credentials *credentials;
    const struct rpc_service *const *services;
    bool is_in_process; /* the gateway's; it serves every method that is not for nodes */
    bool is_shut_down;
    atomic_uint connection_count;               /* since the start */
    struct rpc__shard shards[RPC__THREADS_MAX]; /* by the index of their queue */
};

/* A listener, with the endpoints that get its connections. */
struct rpc__port {
    struct rpc_server *server;
    struct rpc__listener *listener;
    struct rpc_http_handlers http;
    bool has_scheme[2]; /* these two by whether the connection has TLS */
    struct rpc__endpoint *endpoints[2];
    struct rpc__endpoint *upgrade; /* takes precedence during an upgrade; or NULL */
};

struct rpc_server {
    struct rpc_handlers handlers;
    struct auth *auth;              /* NULL: nobody logs in here */
    _Atomic uint64_t users_version; /* counts rpc_server_users_changed() */
    atomic_bool was_serving;        /* it has been ready since the start */
    atomic_bool knows_users;        /* the state machine has decided a permission since the start */
    size_t user_bytes;
    size_t message_user_bytes;
    size_t memory_bytes; /* of the process, for all that it does */
    size_t streams_max;
    uint64_t slow_request_us;
    grpc_resource_quota *quota;
    struct rpc__port ports[RPC_LISTENERS_MAX];
    size_t port_count;
    struct rpc__endpoint endpoints[1 + 3 * RPC_LISTENERS_MAX]; /* the in-process one first */
    size_t endpoint_count;
    struct rpc_credentials *dial_credentials;
    struct rpc_credentials *upgrade_credentials;
    atomic_bool is_upgrading;
    struct rpc__linked_nodes linked_nodes;
    bool is_started;
    uint64_t held_at_ms; /* when rpc_server_dismiss() began; 0: it has not */
    atomic_bool is_holding;
    atomic_bool is_dismissed;
    atomic_bool is_draining;
    unsigned queue_count;
    struct rpc__queue queues[RPC__THREADS_MAX];
    struct rpc__registration services[RPC__REGISTRATIONS_MAX];
    size_t service_count;
    struct rpc__route routes[NODE_METHODS_MAX]; /* the first is that of unknown paths */
    size_t route_count;

    atomic_size_t in_flight; /* KV requests accepted and not yet answered; at most REQUESTS_MAX */
    struct admission *admission;
    atomic_size_t streams; /* open ones, of stream.h */
    struct rpc__demand demand;
    struct rpc__load load;
    atomic_int snapshots; /* open streams of them */

    _Atomic uint64_t cluster_id; /* of this node, once known */
    _Atomic raft_id member_id;
    atomic_bool is_learner;
    uint64_t leaderless_ms;               /* as configured */
    _Atomic uint64_t leaderless_since_ms; /* on clock_ms(); 0: a leader is known */
    pthread_mutex_t leader_lock;          /* held for an instant only */
    grpc_slice leader;                    /* host:port, or empty */

    struct rpc__guard guard; /* while is_started */
    pthread_mutex_t stop_lock;
    pthread_cond_t stop_changed;
    size_t stopped_count; /* of the shards */
    size_t stream_count;  /* whose events may start further batches */
    size_t fence_count;   /* on their way */
};

/* Around the life of a stream that answers its events by batches: the queues stay until the last
 * has released the server, as its last touch of it. */
void rpc__server_hold(struct rpc_server *server);
void rpc__server_release(struct rpc_server *server);

/* Sends GOAWAY on its connections; gRPC takes no new call on them. May be repeated. */
void rpc__endpoint_shut_down(struct rpc__endpoint *endpoint);

/* dismiss.c. Releases the held responses, and tells streams to end. May be repeated. */
void rpc__dismiss_streams(struct rpc_server *server);
/* True: the response is sent after the GOAWAY, by rpc__timeouts_drain(). Queue's thread. */
MUST_USE bool rpc__response_hold(struct rpc_call *call);

/* A reference of the caller's own. */
grpc_slice rpc__leader_ref(struct rpc_server *server);

/* ---- Methods: method.c --------------------------------------------------------------------- */

/* Registers the services of all listeners, and opens each once. */
void rpc__services_open(struct rpc_server *server, const struct rpc_server_config *config);
void rpc__services_close(struct rpc_server *server);

/* Never NULL: an unknown path has a route that responds with UNIMPLEMENTED. */
struct rpc__route *rpc__route_find(struct rpc_server *server, struct bytes path);
/* The route of the server's own permission checks, which fail with this service's errors. */
struct rpc__route *rpc__route_of_permit(struct rpc_server *server,
                                        const struct rpc_service *service);

const struct rpc__api *rpc__api(const struct rpc_call *call);

/* ---- Connections --------------------------------------------------------------------------- */

/* endpoint.c. Binds the listeners; on failure, as rpc_server_new(), none stays bound. */
MUST_USE enum status rpc__ports_bind(struct rpc_server *server,
                                     const struct rpc_server_config *config);
void rpc__ports_start(struct rpc_server *server);
void rpc__ports_close(struct rpc_server *server);
/* After the queues are made. */
void rpc__endpoints_open(struct rpc_server *server, const struct rpc_server_config *config);
bool rpc__endpoint_serves(const struct rpc__endpoint *endpoint, const struct rpc__route *route);
/* Whether the listener on which a call arrived lets this caller use the method. */
struct rpc__error rpc__endpoint_check(const struct rpc_call *call);

/* Around the time in which a server answers. */
void rpc__guard_start(struct rpc__guard *guard);
void rpc__guard_stop(struct rpc__guard *guard);

/* Its judgement, without a clock. First it notes what memory there is, and how many bytes of
 * messages have come; returns by how much there is more than the last time, 0 for a little. Then it
 * tells how much is neither usual nor explained by these messages. */
size_t rpc__guard_note(struct rpc__guard *guard, size_t bytes, uint64_t message_bytes);
size_t rpc__guard_unexplained(const struct rpc__guard *guard, uint64_t message_bytes);
bool rpc__guard_is_worth_a_trim(const struct rpc__heap *trimmed, const struct rpc__heap *now,
                                size_t worth_bytes);
/* Whether a connection's undelivered traffic is to blame for a lack of memory. */
bool rpc__guard_is_guilty(uint64_t debt_bytes, size_t unexplained_bytes, size_t ledger_bytes);

/* ---- Queues -------------------------------------------------------------------------------- */

void rpc__queue_init(struct rpc__queue *queue, struct rpc_server *server);
/* Await calls, and run the thread. */
void rpc__queue_start(struct rpc__queue *queue);
/* Once nothing can arrive any more: drains, joins, closes. */
void rpc__queue_close(struct rpc__queue *queue, bool is_started);

/* Any thread: have this call's answer sent by the queue's thread. */
void rpc__queue_return(struct rpc__queue *queue, struct rpc_call *call);

/* Whether this is the queue's thread. */
bool rpc__queue_is_own(const struct rpc__queue *queue);

/* Any thread. */
void rpc__queue_post(struct rpc__queue *queue, struct rpc__job *job);

/* Queue's thread: run it once the present event is handled, so that what several calls leave behind
 * is sent together. */
void rpc__queue_run_later(struct rpc__queue *queue, struct rpc__job *job);

/* Queue's thread. A timer that is set already is set anew. */
void rpc__timer_set(struct rpc__queue *queue, struct rpc__timer *timer, uint64_t after_ms);
void rpc__timer_clear(struct rpc__timer *timer);

struct rpc_call *rpc__queue_take(struct rpc__queue *queue);
void rpc__queue_give_back(struct rpc__queue *queue, struct rpc_call *call);

/* ---- Messages of calls: receive.c ------------------------------------------------------------ */

/* All on the queue's thread. */
void rpc__receipts_init(struct rpc__queue *queue);
/* The method's on_call() follows, once the call's message is here or will not come. */
void rpc__receive(struct rpc_call *call);
/* Count the message of a call inside the server; with an origin, it is part of that stream's. */
void rpc__receive_part(struct rpc_call *call, size_t bytes);
/* For a call from another node, whose `message_bytes` are here already: on_admitted() follows, at
 * once or later. False: too many wait, and the caller has to refuse it. */
MUST_USE bool rpc__receive_forwarded(struct rpc_call *call, rpc__handler *on_admitted);
/* Run a stream's turn once there is memory for its next message: at once, or later. */
void rpc__turn_take(struct rpc__turn *turn, const struct rpc__route *route,
                    admission_client client);
/* For a message that has arrived after its turn was over. True: it is admitted at once.
 * Otherwise the turn runs again later. */
MUST_USE bool rpc__turn_take_again(struct rpc__turn *turn);
/* The message is here. */
void rpc__receipt_arrive(struct rpc__queue *queue, struct rpc__receipt *receipt, size_t bytes);
/* It needs no memory any more, and waits for none. May be repeated. */
void rpc__receipt_leave(struct rpc__queue *queue, struct rpc__receipt *receipt);

/* ---- Calls --------------------------------------------------------------------------------- */

/* Who may touch a call. Stored by whoever hands it on, loaded by whoever takes it over. */
enum rpc__phase {
    RPC__PHASE_FREE,
    RPC__PHASE_ARMED,    /* gRPC has it until a call arrives */
    RPC__PHASE_OPEN,     /* here or with the holder, who owes an answer */
    RPC__PHASE_RETURNED, /* on its way to its queue's thread, with the answer */
    RPC__PHASE_ANSWERED, /* gRPC has it until the answer is away */
};

/* What goes back to the caller of a unary method. */
struct rpc__answer {
    grpc_status_code code;
    const char *detail; /* borrowed; NULL when OK */
    bool is_not_applied;
    bool has_body;
    grpc_slice body; /* taken over */
    /* Of a large write: the method's appender adds these to the body. Borrowed; usually NULL. */
    const struct kv_result *results;
    struct rpc__charge *charge; /* for a call inside the server: what its body counts in, or NULL */
    /* Of a write that another node forwarded: its entry, and the cluster whose log has it. */
    raft_index index; /* 0: none */
    raft_term term;
    uint64_t cluster_id;
    uint64_t rights;        /* of rpc__ask_right(): as in kv_auth_response */
    uint64_t users_version; /* likewise: the decision is at least this current */
};

/* Takes an answer, with its body. Queue's thread. */
typedef void rpc__on_answer(void *asker, const struct rpc__answer *answer);

/* The stream for which calls inside the server are made. */
struct rpc__origin {
    struct rpc__identity identity;
    const char *via;                        /* the way in, for the audit log */
    grpc_call *grpc;                        /* NULL: the stream is over */
    const struct admission_ticket *message; /* the place of its present message at the gate */
    size_t page_bytes;                      /* these two as in struct kv_request */
    bool skips_count;
};

struct rpc_call {
    struct rpc__event event; /* its arrival, then its answer being away */
    struct rpc__queue *queue;
    struct rpc_call *next;          /* in a list of its queue */
    struct rpc__endpoint *endpoint; /* NULL: it is a call inside the server */
    struct rpc__route *route;
    const struct rpc__method *method; /* the route's */
    _Atomic enum rpc__phase phase;
    bool is_counted;         /* in server->in_flight */
    bool has_arrived;        /* it counts in queue->open_calls */
    admission_client client; /* in whose name it takes memory */
    /* Its message while it is forwarded and waits at the gate, then a small response. */
    struct admission_reservation memory;

    grpc_call *grpc;
    gpr_timespec begun; /* when it had arrived with its message, on GPR_CLOCK_MONOTONIC */
    gpr_timespec deadline;
    grpc_metadata_array metadata;
    grpc_call_details details;
    struct rpc__receipt receipt; /* until it is answered */
    rpc__handler *on_admitted;   /* of a forwarded call that waits */
    struct rpc__event received;
    bool is_receiving;         /* gRPC has `received` */
    bool is_given_up;          /* it was answered without its message */
    bool is_away;              /* so is that answer */
    grpc_byte_buffer *payload; /* NULL: no message came */
    size_t message_bytes;

    struct rpc__answer answer; /* while it is on its way to the queue, or delayed */
    struct rpc__timer delay;   /* of rpc__timeout_delay() */
    LIST_ENTRY(rpc_call) delay_link;
    char *detail;               /* what answer.detail may point to; or NULL */
    grpc_byte_buffer reply;     /* swapped into gRPC when the answer starts */
    struct rpc__charge *charge; /* of a large response; else NULL */
    int cancelled;
    atomic_bool awaits_close; /* after rpc__call_await_close(); `received` is then its event */
    atomic_bool is_closed;    /* that event has come */

    struct rpc__caller *caller; /* NULL: nobody has logged in */
    uint64_t users_version;     /* the server's, before the caller was checked */
    uint64_t spared_by;         /* rpc__tls_client_spared_by() when it began */
    rpc__on_answer *on_answer;  /* of a call inside the server; else NULL */
    void *asker;
    const struct rpc__origin *origin; /* of such a call; may be NULL */
    bool is_forwarded;                /* such a call, by a stream of another node */
    bool is_pipelined;                /* such a call, which counts like one that came alone */

    bool is_for_leader;        /* it counts in the server's demand */
    bool has_request;          /* the next field is this call's */
    struct kv_request request; /* points into the body, or into: */
    void *request_memory;      /* malloc'd; or NULL */
    max_align_t user[];        /* server->user_bytes */
};

/* Await one more call on this queue. */
void rpc__call_arm(struct rpc__queue *queue, struct rpc__endpoint *endpoint);

/* A call inside the server, for a question that came in another way: over a stream. It is like one
 * that has just arrived from `caller` with this message, but `on_answer` gets its answer. Takes
 * references of its own to both. Queue's thread. */
struct rpc_call *rpc__call_inside(struct rpc__queue *queue, struct rpc__route *route,
                                  struct rpc__caller *caller, grpc_slice message,
                                  rpc__on_answer *on_answer, void *asker);

/* The message that came with the call; false: there was none. Valid until it is answered. */
bool rpc__call_body(struct rpc_call *call, struct bytes *ret_body);

/* Whether the caller's user agent begins with `prefix`. */
bool rpc__call_agent_is(const struct rpc_call *call, const char *prefix);
/* A reference to it, which may outlive the call; empty: there was none. */
grpc_slice rpc__call_message_ref(struct rpc_call *call);

/* Negative once the deadline has passed; INT32_MAX if there is none. */
int32_t rpc__ms_until(gpr_timespec deadline);
/* Milliseconds after which an answer still reaches the caller in time, at most REQUEST_WAIT_MS_MAX;
 * 0: its deadline has passed. */
uint64_t rpc__call_wait_ms(const struct rpc_call *call);
/* True: the answer is its API's `delayed_timeout`, and goes to rpc__call_send() just after the
 * caller's deadline, or when the queue drains. Queue's thread. */
MUST_USE bool rpc__timeout_delay(struct rpc_call *call);
void rpc__timeouts_drain(struct rpc__queue *queue);
void rpc__call_send(struct rpc_call *call);

/* Ends the call with this answer. A body counts against its client's memory until it is sent. If
 * there is none for it, the client gets an error instead. Any thread. */
void rpc__call_respond(struct rpc_call *call, const struct rpc__answer *answer);
/* Whether a write's response of this size should leave its results to `rpc__answer.results`. */
bool rpc__is_large_write(const struct rpc_call *call, size_t bytes);
/* The size of what the method's appender makes of `results`. 0: it has none, or they are NULL. */
size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results);
/* Makes a full buffer the body of `answer`. */
struct rpc__reply_buffer;
void rpc__answer_take_buffer(struct rpc_call *call, struct rpc__answer *answer,
                             struct rpc__reply_buffer *buffer);
/* For the queue: send the answer that rpc__call_return() left. */
void rpc__call_answer_returned(struct rpc_call *call);
/* The room's own refusal: not applied, for certain. */
void rpc__call_refuse(struct rpc_call *call, grpc_status_code code, const char *detail);
/* The same in the words of the call's API. */
void rpc__call_refuse_status(struct rpc_call *call, enum status status, const char *detail);

/* It has arrived; its answer is being sent. Queue's thread. */
void rpc__use_begin(struct rpc_call *call);
/* After the beginning: a call inside the server is one of its method's. */
void rpc__use_count(struct rpc_call *call);
void rpc__use_end(struct rpc_call *call, const struct rpc__answer *answer);

/* A call has ended, or a stream that it became. `detail` may be NULL. Any thread. */
void rpc__use_ended(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                    const char *detail);

/* load.c */
void rpc__load_init(struct rpc__load *load);
void rpc__load_close(struct rpc__load *load);
/* A call has failed. `detail` may be NULL. Any thread. */
void rpc__load_failed(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                      const char *detail);

/* "phalanx.v1.KVService/Put" */
const char *rpc__method_name(const struct rpc__method *method);

/* A copy that lives as long as this use of the call. */
const char *rpc__call_keep_detail(struct rpc_call *call, const char *detail);

/* Asks to be told in `is_closed` if the client cancels the call. That costs another event, so it is
 * for calls that take long. On the thread that owns the call. */
void rpc__call_await_close(struct rpc_call *call);

/* Count the call among those in flight; RESOURCE_EXHAUSTED when there are too many; false: it may
 * go on. */
bool rpc__refuse_if_crowded(struct rpc_call *call);

/* UNAVAILABLE while the server stops; false: it does not. */
bool rpc__refuse_if_draining(struct rpc_call *call);

/* Whether the client insists on a leader, and whether there is none. */
bool rpc__call_needs_leader(const struct rpc_call *call);
bool rpc__is_leaderless(struct rpc_server *server);
void rpc__leader_changed(struct rpc_server *server, bool is_known);

/* Take gRPC's call out, to go on as a stream; the call object is free again. Queue's thread. */
grpc_call *rpc__call_detach(struct rpc_call *call);

/* The op that ends a call, and what it borrows until its batch has started. Clients of our own API
 * are always told who leads. So is who fails by etcd's API, as it may be our command line. */
struct rpc__ending {
    grpc_metadata trailer[3];
    grpc_slice detail;
};
grpc_op rpc__ending_init(struct rpc__ending *ending, struct rpc_server *server,
                         const struct rpc__answer *answer, bool names_leader);
void rpc__ending_close(struct rpc__ending *ending);

/* The IP address of the client, also behind the gateway. Empty for a call inside the server. */
void rpc__call_address(const struct rpc_call *call, char ret_address[static NODE_CLIENT_BYTES_MAX]);
/* Copies the common name of the client's certificate, and returns its length. 0: it has none. */
size_t rpc__call_certificate_name(const struct rpc_call *call, uint8_t *name, size_t capacity);

/* Start a batch on a call; a refusal would be our own mistake. */
void rpc__batch_start(grpc_call *call, const grpc_op *ops, size_t count, struct rpc__event *event);

#endif
