/* Decides whether to try again, and the exit status. No I/O. */
#ifndef PHALANX_CLI_RETRY_H
#define PHALANX_CLI_RETRY_H

#include "phalanx/exit.h"
#include "rpc/rpc.h"

#include <stdbool.h>

/* One request over all its attempts. Starts zeroed but for the first three. */
struct cli_retry {
    bool is_write;
    bool has_request_id; /* a repeated write takes effect once; cleared if servers cannot keep it */
    bool id_is_ours;     /* the id was made for this request, and never used before */
    bool is_open;        /* some attempt may have been applied, and no answer has settled it */
    enum rpc_code code;  /* of the newest attempt */
};

enum cli_next {
    CLI_NEXT_STOP,   /* answered, refused for good, or not safe to repeat */
    CLI_NEXT_LEADER, /* at the server that the answer named */
    CLI_NEXT_SERVER, /* at the next address given */
};

/* Record an attempt, and decide what to do next. `asked` is the address it went to. */
enum cli_next cli_retry_next(struct cli_retry *retry, const struct rpc_outcome *outcome,
                             const char *asked);

/* Whether another server, or a later attempt, may do better. */
bool cli_retry_is_transient(enum rpc_code code);

/* How the program ends when there is no further attempt. */
enum cli_exit cli_retry_exit(const struct cli_retry *retry);

/* Whether a server refused the request for its size or its number of operations. */
bool cli_retry_is_too_large(const struct rpc_outcome *outcome);

#endif
