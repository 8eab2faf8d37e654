/* Messages of any method as JSON, by their descriptors.
 *
 * The mapping is protobuf's own: 64-bit integers are texts, bytes are base64, enums are names.
 * Field names are those of the .proto files; in what is read, lowerCamelCase is the same, and a
 * name that is not known is ignored. Fields that have their default are left out. */
#ifndef PHALANX_RPC_CODEC_JSON_H
#define PHALANX_RPC_CODEC_JSON_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

/* The descriptors. Read-only once made, from any thread. */
struct rpc_json;
struct rpc_json *rpc_json_new(void);
void rpc_json_free(struct rpc_json *json);

struct upb_MessageDef;
struct rpc_json_method {
    const struct upb_MessageDef *request;
    const struct upb_MessageDef *response;
    bool sends_many;    /* client streaming */
    bool answers_many;  /* server streaming */
    size_t objects_max; /* in a request, where four commas count as one; 0: no limit */
};

/* `path` as gRPC has it: "/etcdserverpb.KV/Range". False: there is no such method. */
bool rpc_json_find(const struct rpc_json *json, const char *path,
                   struct rpc_json_method *ret_method);

/* Converts a JSON request to malloc'd protobuf. Empty text is an empty message. NULL: the text is
 * not a valid request for the method; `ret_problem` says why. */
#define RPC_JSON_PROBLEM_BYTES_MAX ((size_t)256)
uint8_t *rpc_json_read(const struct rpc_json *json, const struct rpc_json_method *method,
                       struct bytes text, size_t *ret_len,
                       char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]);

/* Converts a response to malloc'd JSON, between `before` and `after`. NULL: `message` is not a
 * valid response for the method. */
char *rpc_json_write(const struct rpc_json *json, const struct rpc_json_method *method,
                     struct bytes message, const char *before, const char *after, size_t *ret_len);

/* The same text in pieces, for a large response. The printer borrows `message` for life. */
struct rpc_json_printer;
struct rpc_json_sink {
    void *context;
    void (*put)(void *context, struct bytes text);
};
struct rpc_json_printer *rpc_json_printer_new(const struct rpc_json *json,
                                              const struct rpc_json_method *method,
                                              struct bytes message, struct rpc_json_sink sink);
void rpc_json_printer_free(struct rpc_json_printer *printer);

/* Prints a few kilobytes of the message, or one large value. STATUS_OK: the text is complete.
 *
 * STATUS_BUSY     more follows.
 * STATUS_INVALID  it is not that message. */
enum status rpc_json_printer_step(struct rpc_json_printer *printer);

#endif
