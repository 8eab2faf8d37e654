/* Calls of a server's own methods from within its process, with JSON both ways: what a gateway for
 * HTTP is made of.
 *
 * They go over gRPC like everybody's, through a socket inside of the process. So every check and
 * every limit applies, and the caller is nobody unless it shows a token: it has no certificate.
 *
 * Threads: a client is used by one thread at a time. What its calls bring is waited for on a
 * descriptor, and then taken with rpc_json_next(). */
#ifndef PHALANX_RPC_JSON_CLIENT_H
#define PHALANX_RPC_JSON_CLIENT_H

#include "base/bytes.h"
#include "base/check.h"
#include "rpc/rpc.h"

/* What the user agent of its calls begins with. */
#define RPC_JSON_USER_AGENT "phalanx-gateway"

struct rpc_json_client;
struct rpc_server;
struct rpc_json_call;

/* The server has been started, and may be freed first: calls then end as UNAVAILABLE. */
struct rpc_json_client *rpc_json_client_new(struct rpc_server *server);
/* Every call has ended. */
void rpc_json_client_free(struct rpc_json_client *client);

struct rpc_json_request {
    const char *method; /* as gRPC has it: "/etcdserverpb.KV/Range"; static */
    /* One object, or nothing for an empty message. For a method that takes a stream: any number of
     * objects, which are all that it is sent. */
    struct bytes body;
    const char *token; /* of a login; NULL: none */
    void *tag;         /* the caller's, for its events */
};

/* Whether there is such a method; and whether it answers with a stream. */
bool rpc_json_has_method(const struct rpc_json_client *client, const char *method,
                         bool *ret_answers_many);

/* Borrows the request for the call. The first answer is asked for already.
 *
 * STATUS_INVALID  the body, or the first object in it, is not the method's message: `ret_problem`
 *                 says why, and there is no call. */
#define RPC_JSON_PROBLEM_BYTES_MAX ((size_t)256)
MUST_USE enum status rpc_json_start(struct rpc_json_client *client,
                                    const struct rpc_json_request *request,
                                    struct rpc_json_call **ret_call,
                                    char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]);

/* Ask for the next answer of a stream, once the last was taken. Until then the server keeps it. */
void rpc_json_ask(struct rpc_json_call *call);

/* Nobody wants answers any more. The call's end follows. */
void rpc_json_cancel(struct rpc_json_call *call);

struct rpc_json_event {
    void *tag;
    /* An answer, malloc'd and the caller's: one object; those of a stream are wrapped, and end with
     * a line feed: {"result":{...}}. NULL: the call has ended, and is gone. */
    char *text;
    size_t len;
    enum rpc_code code;
    char detail[1024]; /* cut to fit */
};

/* Readable while there are events. */
int rpc_json_descriptor(const struct rpc_json_client *client);
/* False: there is none at the moment. */
bool rpc_json_next(struct rpc_json_client *client, struct rpc_json_event *ret_event);

#endif
