/* What a service gives the server: a table of methods, and how its API encodes messages and errors.
 *
 * A method is one row. Every request goes through its row in authorize.c, whether it arrived as a
 * call, on a stream, in a Pipeline, over HTTP or from another node. */
#ifndef PHALANX_RPC_SERVER_SERVICE_H
#define PHALANX_RPC_SERVER_SERVICE_H

#include "rpc/server/server.h"

#include <grpc/grpc.h>

enum rpc__shape { RPC__UNARY, RPC__SERVER_STREAM, RPC__CLIENT_STREAM, RPC__BIDI_STREAM };

/* Who may call a method. The last three apply once authentication is enabled. */
enum rpc__access {
    RPC__FOR_ALL = 1,
    RPC__FOR_NODES,  /* by their certificate; they also prove their identity on the stream */
    RPC__FOR_USERS,  /* who has logged in */
    RPC__FOR_ROOT,   /* who has the role "root" */
    RPC__BY_REQUEST, /* the state machine checks the keys of the request */
};

enum rpc__method_flag {
    /* One request and one response from the state machine: Pipelines and links can carry it. */
    RPC__PIPELINED = 1 << 0,
    /* A follower forwards it as a call of its own, so a peer listener accepts it from nodes. */
    RPC__FORWARDED_AS_CALL = 1 << 1,
    /* Served on a learner although the API has a `learner_refusal`. */
    RPC__ON_LEARNERS = 1 << 2,
    /* The handler receives the first message itself, although the client sends only one. */
    RPC__RECEIVES_ITSELF = 1 << 3,
    /* An invalid token does not refuse the call: the handler reports it on the stream. */
    RPC__REPORTS_ENDED_LOGIN = 1 << 4,
    /* A membership change whose response lists the members. */
    RPC__LISTS_MEMBERS = 1 << 5,
    /* Changes access or the cluster, copies all data, or is a login: audit.h logs it. */
    RPC__AUDITED = 1 << 6,
    /* Its handler may pass it to rpc__call_relay(), so a peer listener accepts it from nodes. */
    RPC__RELAYED = 1 << 7,
    /* Frequent, and with seconds to spare: a distant link sends no tail probe after it. */
    RPC__UNHURRIED = 1 << 8,
};

/* Size limits: for requests without keys and values, and for those with them. The latter stands for
 * the server's `request_bytes_max` and an allowance for the encoding. */
#define RPC__SMALL (64 * KIB)
#define RPC__LARGE SIZE_MAX

/* Has another member respond; 0 is the leader. */
void rpc__call_relay(struct rpc_call *call, uint64_t member);
/* Relays the call if its client asks for another member. False: it is for this one. */
bool rpc__call_is_relayed(struct rpc_call *call);

/* On the queue's thread. Responds, hands the call over, or makes a stream of it. */
typedef void rpc__handler(struct rpc_call *call);
/* Takes the state machine's response in place of rpc__kv_reply(). On any thread. */
typedef void rpc__responder(struct rpc_call *call, const struct kv_response *response);

struct wire_writer;

/* Appends the bulk of a large response to the rest of it, which is encoded as usual. */
struct rpc__appender {
    size_t (*item_bytes)(const struct kv_item *item);
    void (*put_item)(struct wire_writer *w, const struct kv_item *item);
    void (*put_results)(struct wire_writer *w, const struct kv_result *txn);
    /* The rest is encoded with so many empty results: 1 if the request is a single operation. */
    size_t blank_results;
};

struct rpc__method {
    const char *path;
    enum rpc__shape shape;
    enum rpc__access access;
    size_t bytes_max; /* a larger message is refused with RESOURCE_EXHAUSTED */
    rpc__handler *on_call;
    unsigned flags;
    const void *codec;                    /* each service defines its type */
    rpc__responder *on_response;          /* optional */
    const struct rpc__appender *appender; /* optional, for methods that return items */
};

/* Whether the server receives the one message before it calls the handler. */
static inline bool rpc__method_has_body(const struct rpc__method *method) {
    return method->shape <= RPC__SERVER_STREAM && !(method->flags & RPC__RECEIVES_ITSELF);
}

/* "phalanx.v1.KVService/Put" */
static inline const char *rpc__method_name(const struct rpc__method *method) {
    return method->path ? method->path + 1 : "unknown";
}

/* What a client gets instead of a response. The text is static. */
struct rpc__error {
    grpc_status_code code;
    const char *detail;
};

struct rpc__answer;

/* How an API encodes requests, responses and errors. It needs `error_of`, `stopping`, and whatever
 * the shared handlers in its table use. */
struct rpc__api {
    /* Fills call->request from the call's message. An error other than OK refuses the call. */
    struct rpc__error (*decode)(struct rpc_call *call, struct bytes body);
    /* The message for a response with STATUS_OK, or an error if the response means that nothing was
     * done. Copies what it needs. */
    struct rpc__error (*encode)(const struct rpc_call *call, const struct kv_response *response,
                                grpc_slice *ret_body);
    /* The same for a membership change, and for the member list. */
    struct rpc__error (*decode_change)(const struct rpc__method *method, struct bytes body,
                                       struct rpc_change *ret_change);
    struct rpc__error (*encode_members)(struct rpc_call *call, const struct rpc_members *members,
                                        grpc_slice *ret_body);
    /* One message of a snapshot stream. */
    grpc_slice (*encode_chunk)(struct bytes chunk);
    /* Rewrites another node's response as this node's own. NULL: it is passed on unchanged. */
    void (*relay)(const struct rpc_call *call, const struct rpc_outcome *outcome,
                  struct rpc__answer *answer);
    /* `detail` may be NULL. The returned text is static, or `detail`. */
    struct rpc__error (*error_of)(const struct rpc__method *method, enum status status,
                                  enum kv_problem problem, const char *detail);
    const char *stopping; /* the text of UNAVAILABLE during a graceful shutdown */
    /* The text of a timeout that is not sent shortly before the client's deadline; NULL: none. */
    const char *delayed_timeout;
    /* The code is OK if this node refuses nothing now. NULL: learners serve every method. */
    struct rpc__error (*learner_refusal)(const struct rpc_server *server);
    bool names_leader;       /* in the trailers of every response, not only of errors */
    bool waits_for_leader;   /* its clients take a refusal during a start or an election as final */
    bool has_bolt_snapshots; /* a snapshot is a bbolt file, followed by its SHA-256 */
};

struct rpc_service {
    const struct rpc__method *methods;
    size_t method_count;
    const struct rpc__api *api;
    /* Make and free the service's state on one server. Both or neither. */
    void *(*open)(const struct rpc_server_config *config);
    void (*close)(void *state);
};

/* What open() returned. The service must be registered on the server. */
void *rpc__service_state(const struct rpc_server *server, const struct rpc_service *service);

/* ---- Parts that services share --------------------------------------------------------------- */

/* Errors by gRPC's conventions, and an API that has nothing else. */
struct rpc__error rpc__plain_error_of(const struct rpc__method *method, enum status status,
                                      enum kv_problem problem, const char *detail);
extern const struct rpc__api rpc__plain_api;

/* Counts the call as in flight. True: it has not passed the gate, and is refused with
 * RESOURCE_EXHAUSTED because there are too many such calls. */
bool rpc__refuse_if_crowded(struct rpc_call *call);

/* Decodes a request and hands it to the state machine. */
void rpc__kv_on_call(struct rpc_call *call);
/* The same for call->request, which is decoded already. */
void rpc__kv_hand_over(struct rpc_call *call);
/* Encodes the state machine's response and sends it. Any thread. */
void rpc__kv_reply(struct rpc_call *call, const struct kv_response *response);

/* List the members, change them, and stream a snapshot. */
rpc__handler rpc__members_on_call, rpc__change_on_call, rpc__snapshot_on_call;

#endif
