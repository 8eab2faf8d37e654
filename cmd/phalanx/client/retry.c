#include "phalanx/client/retry.h"

#include <string.h>

/* What an answer says of the request. */
enum verdict {
    VERDICT_SETTLED,   /* answered: done, or compared and found different */
    VERDICT_REFUSED,   /* not carried out, and repeating it would not help */
    VERDICT_TRANSIENT, /* this server cannot do it now; another, or a later attempt, may */
    VERDICT_BROKEN,    /* it failed midway: it may have been applied */
};

static enum verdict verdict_of(enum rpc_code code) {
    switch (code) {
    case RPC_OK:
    case RPC_FAILED_PRECONDITION: return VERDICT_SETTLED;
    case RPC_INVALID_ARGUMENT:
    case RPC_NOT_FOUND:
    case RPC_ALREADY_EXISTS:
    case RPC_PERMISSION_DENIED:
    case RPC_OUT_OF_RANGE:
    case RPC_UNIMPLEMENTED:
    case RPC_UNAUTHENTICATED: return VERDICT_REFUSED;
    case RPC_CANCELLED:
    case RPC_DEADLINE_EXCEEDED:
    case RPC_RESOURCE_EXHAUSTED:
    case RPC_ABORTED:
    case RPC_UNAVAILABLE: return VERDICT_TRANSIENT;
    case RPC_UNKNOWN:
    case RPC_INTERNAL:
    case RPC_DATA_LOSS: return VERDICT_BROKEN;
    }
    return VERDICT_BROKEN; /* a code of a later version */
}

bool cli_retry_is_transient(enum rpc_code code) {
    return verdict_of(code) == VERDICT_TRANSIENT;
}

/* The servers have no room for another session. The client id was made for this request, and no
 * earlier attempt may have reached them, so nothing was applied. The request can go without an
 * id. */
static bool is_one_client_too_many(const struct cli_retry *retry,
                                   const struct rpc_outcome *outcome) {
    return retry->id_is_ours && retry->has_request_id && !retry->is_open &&
           outcome->code == RPC_RESOURCE_EXHAUSTED &&
           strncmp(outcome->detail, "request_id:", strlen("request_id:")) == 0;
}

/* A refusal says nothing about an earlier attempt. An answer to a request with an id does, as the
 * servers answer it the same way each time. */
static void note(struct cli_retry *retry, const struct rpc_outcome *outcome) {
    retry->code = outcome->code;
    if (is_one_client_too_many(retry, outcome)) {
        retry->has_request_id = false;
        return;
    }
    switch (verdict_of(outcome->code)) {
    case VERDICT_SETTLED: retry->is_open = false; return;
    case VERDICT_REFUSED: return;
    case VERDICT_TRANSIENT:
    case VERDICT_BROKEN: retry->is_open |= retry->is_write && !outcome->is_not_applied; return;
    }
}

enum cli_next cli_retry_next(struct cli_retry *retry, const struct rpc_outcome *outcome,
                             const char *asked) {
    note(retry, outcome);
    bool is_safe = !retry->is_write || retry->has_request_id || !retry->is_open;
    if (!cli_retry_is_transient(outcome->code) || !is_safe)
        return CLI_NEXT_STOP;
    bool names_another = outcome->leader[0] != '\0' && strcmp(outcome->leader, asked) != 0;
    return names_another ? CLI_NEXT_LEADER : CLI_NEXT_SERVER;
}

enum cli_exit cli_retry_exit(const struct cli_retry *retry) {
    if (retry->code == RPC_OK)
        return CLI_EXIT_OK;
    if (retry->code == RPC_FAILED_PRECONDITION)
        return CLI_EXIT_PRECONDITION;
    if (retry->is_open)
        return CLI_EXIT_UNKNOWN;
    if (retry->code == RPC_NOT_FOUND)
        return CLI_EXIT_NOT_FOUND;
    if (cli_retry_is_transient(retry->code))
        return CLI_EXIT_UNAVAILABLE;
    return CLI_EXIT_ERROR;
}

/* These texts are part of etcd's and gRPC's interfaces; the codes have other meanings too. */
bool cli_retry_is_too_large(const struct rpc_outcome *outcome) {
    return strstr(outcome->detail, "etcdserver: request is too large") != NULL ||
           strstr(outcome->detail, "etcdserver: too many operations") != NULL ||
           strstr(outcome->detail, "message larger than max") != NULL;
}
