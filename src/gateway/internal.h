/* What the room's files share.
 *
 *   http_loop.c  connections, and the thread that does everything
 *   http.c       requests: their bodies come in, their answers go out
 *   http_tls.c   certificates, theirs and ours
 *   pages.c      who answers which path; the pages that need no call
 *   methods.c    etcd's methods
 *   health.c     /health, /livez and /readyz
 *   routes.h     paths and codes
 *
 * All of it runs on the room's one thread, and nothing waits there: a request that needs a call is
 * put aside until the call brings something. */
#ifndef PHALANX_GATEWAY_INTERNAL_H
#define PHALANX_GATEWAY_INTERNAL_H

#include "gateway/gateway.h"
#include "rpc/server/json_client.h"

#include <pthread.h>
#include <sys/queue.h>

struct MHD_Connection;
struct MHD_Daemon;
struct MHD_OptionItem;

#define GATEWAY__TEXT "text/plain; charset=utf-8"
#define GATEWAY__JSON "application/json"
#define GATEWAY__TOO_MANY "etcdserver: too many requests"

struct gateway__request {
    LIST_ENTRY(gateway__request) link;
    struct gateway *gateway;
    struct MHD_Connection *connection; /* NULL: the client has its answer, or is gone */
    const char *path;                  /* until then */
    const struct gateway__handler *handler;
    const char *method; /* gRPC's, of a path of the API; else NULL */
    bool answers_many;
    struct gateway__checks *checks; /* health.c */

    char *body;
    size_t body_len;
    size_t body_capacity;
    uint64_t until_ms;          /* on clock_ms(): the body has to be here */
    struct rpc_json_call *call; /* that is under way, or NULL */

    bool has_begun;
    bool is_suspended; /* waits for its call */
    bool is_gone;      /* its client has hung up meanwhile */
    /* The answer. One that is a stream has one piece at a time. */
    int code; /* 0: there is none yet */
    const char *type;
    char *text;
    size_t len;
    size_t sent; /* of this piece */
    bool is_stream;
    bool is_complete; /* no piece follows */
    bool is_refused;  /* there was no room for it */
};

/* What answers a request, once its body is here. */
struct gateway__handler {
    const char *verb; /* GET or POST; NULL: any */
    /* Answers, or starts a call: then events follow. */
    void (*begin)(struct gateway__request *request);
    void (*on_event)(struct gateway__request *request, struct rpc_json_event *event);
};

/* pages.c: by the path. Never NULL. */
const struct gateway__handler *gateway__find_handler(struct gateway__request *request);
/* health.c: whether it is /livez, /readyz, or one of their checks. */
bool gateway__has_check(const char *path);

extern const struct gateway__handler gateway__method_handler;
extern const struct gateway__handler gateway__health_handler;
extern const struct gateway__handler gateway__checks_handler;

/* ---- For handlers ---------------------------------------------------------------------------- */

/* Whether the query has this argument, with this value; NULL: with any, or none. */
bool gateway__has_argument(const struct gateway__request *request, const char *name,
                           const char *value);
/* NULL: it has no such header. */
const char *gateway__header(const struct gateway__request *request, const char *name);

/* Call a method: events follow, the last without a text. Otherwise `ret_problem` says why not. */
MUST_USE enum status gateway__call(struct gateway__request *request, const char *method,
                                   struct bytes body, const char *token,
                                   char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]);

/* Keep `text`, which is malloc'd, to be sent; or forget it. There is one at a time. */
void gateway__keep(struct gateway__request *request, char *text, size_t len);
void gateway__drop(struct gateway__request *request);

/* The whole answer is the text that is kept. */
void gateway__answer_kept(struct gateway__request *request, int code, const char *type);
/* The same of another one, which it takes. */
void gateway__answer(struct gateway__request *request, int code, const char *type, char *text,
                     size_t len);
/* The same, copied. */
void gateway__answer_text(struct gateway__request *request, int code, const char *type,
                          const char *text);
/* {"code":5,"message":"..."} with the status that belongs to the code. */
void gateway__answer_error(struct gateway__request *request, enum rpc_code code,
                           const char *message);

/* The same text, malloc'd, with something around it. */
char *gateway__print_error(enum rpc_code code, const char *message, const char *before,
                           const char *after, size_t *ret_len);

/* One more piece of an answer that goes on. The next is asked for when this one has left. */
void gateway__send(struct gateway__request *request, char *text, size_t len);
void gateway__send_end(struct gateway__request *request);

/* ---- Between http.c and http_loop.c ---------------------------------------------------------- */

struct gateway {
    struct gateway_config config;
    struct rpc_json_client *client;
    struct MHD_Daemon *daemon;
    int epoll;
    int wake; /* an eventfd: there are connections, or an end */
    pthread_t thread;
    LIST_HEAD(, gateway__request) requests;
    size_t request_count;
    size_t body_bytes; /* of all requests; the same: */
    size_t answer_bytes;
    bool is_closing; /* no request may wait for its call any more: libmicrohttpd is about to stop */

    pthread_mutex_t lock; /* over these: */
    int *connections;     /* that came and are not served yet */
    size_t connection_count;
    size_t connection_capacity;
    bool is_stopping;
    bool has_stopped;
};

/* Its call has brought something. Takes the event's text. */
void gateway__on_event(struct rpc_json_event *event);
/* The client of a request that waits has hung up, or has to be let go. */
void gateway__hang_up(struct gateway__request *request);

struct MHD_Daemon *gateway__http_new(struct gateway *gateway);
/* What all of it takes now, in bytes. */
size_t gateway__memory(const struct gateway *gateway);

/* http_tls.c: what libmicrohttpd needs for TLS, after MHD_USE_TLS. Static. */
const struct MHD_OptionItem *gateway__tls_options(const struct rpc_tls *tls);

#endif
