/* Converts between gRPC's status of a call and this project's. */
#ifndef PHALANX_RPC_TRANSPORT_OUTCOME_H
#define PHALANX_RPC_TRANSPORT_OUTCOME_H

#include "base/bytes.h"
#include "rpc/rpc.h"
#include "rpc/transport/channel.h"

/* The trailer of a denied call: its user, as text to append to the error. */
#define RPC__DENIED_USER "phalanx-denied-bin"

/* At its deadline, gRPC shuts down a socket that is still connecting, and the kernel reports a
 * reset. That looks the same as a reset from the other side. */
#define RPC__EARLY_RESET \
    "connection timed out or was reset, " \
    "as when a firewall drops the packets or a proxy rejects it"

/* Converts the status and trailers of a finished call. */
void rpc__outcome_fill(const struct rpc__call_end *end, struct rpc_outcome *ret_outcome);

/* Why a call got no connection or was refused, in an operator's terms. The text stays the same
 * while the cause does. True: it is a refusal, not an outage. */
bool rpc__connect_problem(const struct rpc__call_end *end, bool has_tls,
                          char ret_problem[static RPC_PROBLEM_BYTES_MAX]);

/* Sets an outcome that was decided locally, not by a server. */
void rpc__outcome_set(struct rpc_outcome *ret_outcome, enum rpc_code code, bool is_not_applied,
                      const char *detail);

/* Sets the detail to another server's message, truncated to fit. */
void rpc__outcome_set_detail(struct rpc_outcome *ret_outcome, struct bytes detail);

/* The gRPC code that clients get for this status. */
grpc_status_code rpc__code_of(enum status status);

#endif
