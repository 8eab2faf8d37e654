/* Decides what an error means, whether to try again, and the exit status. No I/O. */
#ifndef PHALANX_CLI_RETRY_H
#define PHALANX_CLI_RETRY_H

#include "phalanx/line/exit.h"
#include "rpc/rpc.h"

#include <stdbool.h>

/* What helps after an outcome. One table in retry.c decides this for all commands. */
enum cli_remedy {
    CLI_FINAL,          /* nothing: this is the cluster's response */
    CLI_ANOTHER_SERVER, /* or the same one a little later */
    CLI_LOG_IN,         /* without a password, this is like the next */
    CLI_BACK_OFF,       /* only an operator can help, so retries are rare, if the command goes on */
};

enum cli_remedy cli_remedy_of(const struct rpc_outcome *outcome);

/* The code on which commands act. A refusal of the client's address counts as UNAUTHENTICATED,
 * because commands take PERMISSION_DENIED for the cluster's verdict on a user's roles. */
enum rpc_code cli_code_of(const struct rpc_outcome *outcome);

/* Whether a request that has ended with this status found no server that could serve it. */
bool cli_exit_is_outage(enum cli_exit end);

/* One request over all its attempts. Starts zeroed but for the first two. */
struct cli_retry {
    bool is_write;
    bool has_request_id; /* a repeated write takes effect once */
    bool is_open;        /* some attempt may have been applied, and no answer has settled it */
    enum cli_exit end;   /* by the newest attempt alone */
};

/* Records an attempt, and returns whether to make another one. False: the request is answered,
 * refused for good, or not safe to repeat. */
bool cli_retry_next(struct cli_retry *retry, const struct rpc_outcome *outcome);

/* How the program ends when there is no further attempt. */
enum cli_exit cli_retry_exit(const struct cli_retry *retry);

/* Whether a server refused the request for its size or its number of operations. */
bool cli_retry_is_too_large(const struct rpc_outcome *outcome);

#endif
