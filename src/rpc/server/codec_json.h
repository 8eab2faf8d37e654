/* Messages of any method as JSON, by their descriptors. Private to the room.
 *
 * The mapping is protobuf's own: 64-bit integers are texts, bytes are base64, enums are names.
 * Field names are those of the .proto files; in what is read, lowerCamelCase is the same, and a
 * name that is not known is ignored. Fields that have their default are left out. */
#ifndef PHALANX_RPC_CODEC_JSON_H
#define PHALANX_RPC_CODEC_JSON_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

#include <grpc/slice.h>

/* The descriptors. Read-only once made, from any thread. */
struct rpc__json;
struct rpc__json *rpc__json_new(void);
void rpc__json_free(struct rpc__json *json);

struct upb_MessageDef;
struct rpc__json_method {
    const struct upb_MessageDef *request;
    const struct upb_MessageDef *response;
    bool sends_many;   /* the client does */
    bool answers_many; /* the server does */
};

/* `path` as gRPC has it: "/etcdserverpb.KV/Range". False: there is no such method. */
bool rpc__json_find(const struct rpc__json *json, const char *path,
                    struct rpc__json_method *ret_method);

/* How many bytes the first value in `text` takes, with the white space around it; 0: there is
 * none. Only an object is told from what follows. */
size_t rpc__json_measure(struct bytes text);

/* A request out of JSON, as gRPC sends it; the caller's.
 *
 * STATUS_INVALID  it is not that message; `ret_problem` says why. */
#define RPC__JSON_PROBLEM_BYTES_MAX ((size_t)256)
MUST_USE enum status rpc__json_read(const struct rpc__json *json,
                                    const struct rpc__json_method *method, struct bytes text,
                                    grpc_slice *ret_message,
                                    char ret_problem[static RPC__JSON_PROBLEM_BYTES_MAX]);

/* A response as JSON, malloc'd. `before` and `after` are put around it. NULL: it is not that
 * message. */
char *rpc__json_write(const struct rpc__json *json, const struct rpc__json_method *method,
                      struct bytes message, const char *before, const char *after, size_t *ret_len);

#endif
