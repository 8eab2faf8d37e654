#include "phalanx/client/retry.h"

#include "os/perimeter.h"
#include "rpc/client/client.h"

#include <string.h>

/* What an outcome says about the attempts of a write. */
enum fate {
    SETTLED, /* the cluster has applied it, or compared and found a difference */
    REFUSED, /* this attempt was not applied */
    OPEN,    /* this attempt may have been applied */
};

/* The first row that matches decides. Its words are a part of the error's text, because etcd's API
 * gives different errors one code, and a refused watch has only a text. */
static const struct rule {
    enum rpc_code code;
    const char *words;
    enum cli_remedy remedy;
    enum fate fate;
    enum cli_exit end;
} rules[] = {
    {RPC_OK, "", CLI_FINAL, SETTLED, CLI_EXIT_OK},
    {RPC_FAILED_PRECONDITION, "not supported for learner", CLI_ANOTHER_SERVER, REFUSED,
     CLI_EXIT_UNAVAILABLE},
    {RPC_FAILED_PRECONDITION, "", CLI_FINAL, SETTLED, CLI_EXIT_PRECONDITION},
    {RPC_NOT_FOUND, "", CLI_FINAL, REFUSED, CLI_EXIT_NOT_FOUND},
    {RPC_OUT_OF_RANGE, "", CLI_FINAL, REFUSED, CLI_EXIT_ERROR},
    {RPC_ABORTED, "request_id:", CLI_FINAL, OPEN, CLI_EXIT_ERROR},

    {RPC_UNAUTHENTICATED, "", CLI_LOG_IN, REFUSED, CLI_EXIT_ERROR},
    {RPC_INVALID_ARGUMENT, "invalid auth token", CLI_LOG_IN, REFUSED, CLI_EXIT_ERROR},
    {RPC_INVALID_ARGUMENT, "user name is empty", CLI_LOG_IN, REFUSED, CLI_EXIT_ERROR},
    {RPC_INVALID_ARGUMENT, "revision of auth store is old", CLI_LOG_IN, REFUSED, CLI_EXIT_ERROR},

    {RPC_INVALID_ARGUMENT, "code = Unavailable", CLI_ANOTHER_SERVER, REFUSED, CLI_EXIT_UNAVAILABLE},
    {RPC_INVALID_ARGUMENT, "", CLI_BACK_OFF, REFUSED, CLI_EXIT_ERROR},
    {RPC_PERMISSION_DENIED, "", CLI_BACK_OFF, REFUSED, CLI_EXIT_ERROR},
    {RPC_UNIMPLEMENTED, "", CLI_BACK_OFF, REFUSED, CLI_EXIT_ERROR},
    {RPC_RESOURCE_EXHAUSTED, "eceived message larger than max", CLI_BACK_OFF, REFUSED,
     CLI_EXIT_ERROR}, /* only etcd begins it in lower case */

    /* One side of a dial has refused the other's certificate. */
    {RPC_UNAVAILABLE, RPC_AFTER_HANDSHAKE, CLI_BACK_OFF, REFUSED, CLI_EXIT_UNAVAILABLE},
    {RPC_UNAVAILABLE, "connect: the certificate there", CLI_BACK_OFF, REFUSED,
     CLI_EXIT_UNAVAILABLE},

    {RPC_UNAVAILABLE, "", CLI_ANOTHER_SERVER, OPEN, CLI_EXIT_UNAVAILABLE},
    {RPC_DEADLINE_EXCEEDED, "", CLI_ANOTHER_SERVER, OPEN, CLI_EXIT_UNAVAILABLE},
    {RPC_RESOURCE_EXHAUSTED, "", CLI_ANOTHER_SERVER, OPEN, CLI_EXIT_UNAVAILABLE},
    {RPC_ABORTED, "", CLI_ANOTHER_SERVER, OPEN, CLI_EXIT_UNAVAILABLE},
    {RPC_CANCELLED, "", CLI_ANOTHER_SERVER, OPEN, CLI_EXIT_UNAVAILABLE},
};

/* An internal error, or a code of a later version. */
static const struct rule otherwise = {RPC_UNKNOWN, "", CLI_BACK_OFF, OPEN, CLI_EXIT_ERROR};

static const struct rule *rule_of(const struct rpc_outcome *outcome) {
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++)
        if (outcome->code == rules[i].code && strstr(outcome->detail, rules[i].words) != NULL)
            return &rules[i];
    return &otherwise;
}

enum cli_remedy cli_remedy_of(const struct rpc_outcome *outcome) {
    return rule_of(outcome)->remedy;
}

enum rpc_code cli_code_of(const struct rpc_outcome *outcome) {
    bool is_untrusted =
        outcome->code == RPC_PERMISSION_DENIED && strstr(outcome->detail, PERIMETER_REFUSAL);
    return is_untrusted ? RPC_UNAUTHENTICATED : outcome->code;
}

bool cli_exit_is_outage(enum cli_exit end) {
    return end == CLI_EXIT_UNAVAILABLE || end == CLI_EXIT_UNKNOWN;
}

/* A refusal says nothing about an earlier attempt. An answer to a request with an id does, as the
 * servers answer it the same way each time. */
static void note(struct cli_retry *retry, const struct rpc_outcome *outcome) {
    const struct rule *rule = rule_of(outcome);
    retry->end = rule->end;
    if (rule->fate == SETTLED)
        retry->is_open = false;
    else
        retry->is_open |= rule->fate == OPEN && retry->is_write && !outcome->is_not_applied;
}

bool cli_retry_next(struct cli_retry *retry, const struct rpc_outcome *outcome) {
    note(retry, outcome);
    bool is_safe = !retry->is_write || retry->has_request_id || !retry->is_open;
    return retry->end == CLI_EXIT_UNAVAILABLE && is_safe;
}

enum cli_exit cli_retry_exit(const struct cli_retry *retry) {
    return retry->is_open ? CLI_EXIT_UNKNOWN : retry->end;
}

/* These texts are part of the servers' and gRPC's interfaces; the codes have other meanings too. */
bool cli_retry_is_too_large(const struct rpc_outcome *outcome) {
    return strstr(outcome->detail, "etcdserver: request is too large") != NULL ||
           strstr(outcome->detail, "etcdserver: too many operations") != NULL ||
           strstr(outcome->detail, "the response needs") != NULL ||
           strstr(outcome->detail, "message larger than max") != NULL;
}
