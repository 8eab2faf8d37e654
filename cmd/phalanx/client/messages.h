/* The error message of a failed request: what each server reported, and what to do next. */
#ifndef PHALANX_CLI_MESSAGES_H
#define PHALANX_CLI_MESSAGES_H

#include "base/failure.h"
#include "phalanx/client/routes.h"
#include "phalanx/line/exit.h"
#include "rpc/client/client.h"

/* Advice for reads, writes, changes of the cluster, requests about users and roles, and reads of an
 * import's source. */
struct cli_advice;
extern const struct cli_advice cli_read_advice;
extern const struct cli_advice cli_write_advice;
extern const struct cli_advice cli_order_advice;
extern const struct cli_advice cli_users_advice;
extern const struct cli_advice cli_source_advice;

/* The end of the message for this exit status. It may be empty. */
const char *cli_advice_on(const struct cli_advice *advice, enum cli_exit end);

/* A hint to print after a server's error, such as a missing flag. It may be empty. */
const char *cli_failure_hint(const struct rpc_outcome *outcome);

/* Describes the error of the server that was asked last. After an outage, it describes every
 * server's error, beginning with the reachable servers. Both arrays are indexed by address, up to
 * and including CLI_ADDRESS_OF_LEADER. */
struct failure cli_describe_failures(char (*addresses)[ADDRESS_BYTES_MAX],
                                     const struct rpc_outcome *failures, size_t last_asked,
                                     enum cli_exit end, bool is_source);

/* A part of the failure of a request for old values that a hiding (node/hiding.h) covers. */
#define CLI_HIDDEN_TEXT "hidden from this user"

/* A key for a message: quoted, escaped, and shortened if it is long. */
struct failure cli_quote_key(struct bytes key);

#endif
