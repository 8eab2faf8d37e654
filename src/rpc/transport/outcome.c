/* What became of a call: its status and its trailing metadata. */
#include "rpc/transport/outcome.h"

#include "node/node_report.h"
#include "rpc/transport/metadata.h"
#include "rpc/transport/tls_client.h"

#include <stdio.h>
#include <stdlib.h>

const char *rpc_code_name(enum rpc_code code) {
    /* It came over the wire. */
    return (unsigned)code < NODE_CODES ? node_code_name(code) : "a code of a later version";
}

static bool slice_is(grpc_slice slice, const char *text) {
    return grpc_slice_str_cmp(slice, text) == 0;
}

static void text_copy(struct bytes text, char *ret_text, size_t size) {
    size_t len = text.len < size ? text.len : size - 1;
    if (len > 0)
        memcpy(ret_text, text.data, len);
    ret_text[len] = '\0';
}

static void slice_copy(grpc_slice slice, char *ret_text, size_t size) {
    text_copy(bytes_of(GRPC_SLICE_START_PTR(slice), GRPC_SLICE_LENGTH(slice)), ret_text, size);
}

static void read_applied(grpc_slice value, struct rpc_outcome *outcome) {
    char text[RPC__APPLIED_BYTES];
    char *end;
    slice_copy(value, text, sizeof text);
    outcome->cluster_id = strtoull(text, &end, 16);
    outcome->term = *end == '-' ? strtoull(end + 1, &end, 16) : 0;
    outcome->index = *end == '-' ? strtoull(end + 1, NULL, 16) : 0;
}

static void read_trailing(const grpc_metadata_array *trailing, struct rpc_outcome *outcome) {
    for (size_t i = 0; i < trailing->count; i++) {
        const grpc_metadata *entry = &trailing->metadata[i];
        if (slice_is(entry->key, "phalanx-leader"))
            slice_copy(entry->value, outcome->leader, sizeof outcome->leader);
        else if (slice_is(entry->key, RPC__APPLIED))
            read_applied(entry->value, outcome);
        else if (slice_is(entry->key, "phalanx-outcome") && slice_is(entry->value, "not-applied"))
            outcome->is_not_applied = true;
    }
}

static bool was_never_sent(const struct rpc_outcome *outcome) {
    return outcome->code == RPC_UNAVAILABLE &&
           strncmp(outcome->detail, RPC__NEVER_SENT, strlen(RPC__NEVER_SENT)) == 0;
}

/* The core then tells what became of the socket, such as "recvmsg:Connection reset by peer". */
static bool was_cut_off(const struct rpc_outcome *outcome) {
    static const char *const texts[] = {"recvmsg:",          "sendmsg:",    "Socket closed",
                                        "Connection reset",  "Broken pipe", "GOAWAY received",
                                        "keepalive watchdog"};
    if (outcome->code != RPC_UNAVAILABLE || outcome->is_not_applied)
        return false;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (strstr(outcome->detail, texts[i]) != NULL)
            return true;
    return false;
}

/* Details may hold any byte; they end up in one line on somebody's terminal. */
static void keep_printable(char *text) {
    for (char *c = text; *c != '\0'; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = ' ';
}

void rpc__outcome_set_detail(struct rpc_outcome *ret_outcome, struct bytes detail) {
    text_copy(detail, ret_outcome->detail, sizeof ret_outcome->detail);
    keep_printable(ret_outcome->detail);
}

/* etcd's error texts do not name the user. */
static void add_denied_user(const grpc_metadata_array *trailing, struct rpc_outcome *outcome) {
    char user[sizeof outcome->detail];
    size_t len = strlen(outcome->detail);
    text_copy(rpc__metadata_find(trailing, RPC__DENIED_USER), user, sizeof user);
    keep_printable(user);
    if (strstr(outcome->detail, user) == NULL)
        text_copy(bytes_of_text(user), outcome->detail + len, sizeof outcome->detail - len);
}

#define TIMED_OUT "connection timed out: the host is down, or a firewall drops the packets"

static bool was_reset_early(const char *text) {
    return (strstr(text, "connect to remote host") || strstr(text, "Handshake write failed")) &&
           (strstr(text, "Connection reset") || strstr(text, "Broken pipe"));
}

/* gRPC may start the handshake on a socket that it has just shut down. */
static bool has_timed_out(const char *text) {
    return strstr(text, "tcp handshaker shutdown") || strstr(text, "connect() timed out") ||
           strstr(text, "remote host: FD Shutdown") || strstr(text, "Handshake write failed");
}

/* Gives a refused connection one text. Releases of gRPC wrap the cause differently, as in "Secure
 * read failed (Socket closed)", and timing decides whether a close arrives as a reset. */
static const char *unify_refusal(const char *text) {
    if (strstr(text, RPC__NEVER_SENT) != text || strstr(text, RPC__SERVER_REFUSED))
        return text;
    if (strstr(text, "http1.x server"))
        return RPC__NEVER_SENT ": Trying to connect an http1.x server";
    if (was_reset_early(text))
        return RPC__NEVER_SENT ": " RPC__EARLY_RESET;
    if (has_timed_out(text))
        return RPC__NEVER_SENT ": " TIMED_OUT;
    if (strstr(text, "Socket closed") || strstr(text, "Connection reset") ||
        strstr(text, "Broken pipe"))
        return RPC__NEVER_SENT ": Socket closed";
    return text;
}

/* The core's introduction to our verifier's reason would leave no room for the reason. */
static void read_detail(grpc_slice slice, struct rpc_outcome *ret_outcome) {
    char text[4 * sizeof ret_outcome->detail];
    slice_copy(slice, text, sizeof text);
    char *introduction = strstr(text, "Custom verification check failed");
    const char *reason = introduction != NULL ? strstr(introduction, RPC__SERVER_REFUSED) : NULL;
    if (reason != NULL)
        memmove(introduction, reason, strlen(reason) + 1);
    rpc__outcome_set_detail(ret_outcome, bytes_of_text(unify_refusal(text)));
}

void rpc__outcome_fill(const struct rpc__call_end *end, struct rpc_outcome *ret_outcome) {
    ret_outcome->code = (enum rpc_code)end->code;
    ret_outcome->is_not_applied = false;
    ret_outcome->leader[0] = '\0';
    ret_outcome->detail[0] = '\0';
    ret_outcome->index = 0;
    read_trailing(&end->trailing, ret_outcome);
    read_detail(end->detail, ret_outcome);
    if (ret_outcome->code == RPC_PERMISSION_DENIED)
        add_denied_user(&end->trailing, ret_outcome);
    ret_outcome->is_not_applied |= was_never_sent(ret_outcome);
    ret_outcome->is_cut_off = was_cut_off(ret_outcome);
    if (ret_outcome->is_cut_off)
        snprintf(ret_outcome->detail, sizeof ret_outcome->detail,
                 "the connection was lost before the response arrived");
}

#define COMPARE ". Compare CLUSTER_KEY and the TLS settings, and see the log there"
#define NO_RESPONSE "no response to the handshake: the peer may be frozen or overloaded"

static const struct cause {
    const char *words; /* in gRPC's text */
    const char *explanation;
    bool is_network;
} causes[] = {
    {"Connection refused", "connection refused", true},
    {"unreachable", "network unreachable", true},
    {"No route to host", "no route to host", true},
    /* The kernel accepts connections for a frozen process. A peer that refuses TLS responds. */
    {"Handshake read failed", NO_RESPONSE, true},
    {"timed out before receiving SETTINGS", NO_RESPONSE, true},
    {RPC__EARLY_RESET, RPC__EARLY_RESET, true},
    {"imed out", TIMED_OUT, true},
    {"imeout", TIMED_OUT, true},
    {"wrong version number", "the peer does not use TLS" COMPARE, false},
    {"http1.x server", "the port serves HTTP, not peers", false},
    {"ALPN", "the port serves TLS without HTTP/2: check the address and any proxy", false},
};

/* The peer closed the connection, or sent a TLS alert. No other error is blamed on TLS. */
static bool was_refused(const struct rpc_outcome *outcome) {
    const char *text = outcome->detail;
    return was_never_sent(outcome) &&
           (strstr(text, "Socket closed") || strstr(text, "SSL_ERROR") ||
            strstr(text, "Unwrap failed") || strstr(text, "Endpoint read failed"));
}

static struct cause cause_of(const struct rpc_outcome *outcome, bool has_tls) {
    const char *refusal = strstr(outcome->detail, RPC__SERVER_REFUSED);
    if (refusal != NULL)
        return (struct cause){.explanation = refusal};
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++)
        if (strstr(outcome->detail, causes[i].words) != NULL)
            return causes[i];
    if (!was_refused(outcome))
        return (struct cause){.explanation = outcome->detail,
                              .is_network = outcome->code == RPC_UNAVAILABLE};
    return (struct cause){
        .explanation = has_tls ? "the peer closed the connection: it may refuse this node's TLS "
                                 "certificate, or use no TLS" COMPARE
                               : "the peer closed the connection: it may require TLS" COMPARE};
}

bool rpc__connect_problem(const struct rpc__call_end *end, bool has_tls,
                          char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    struct rpc_outcome outcome;
    rpc__outcome_fill(end, &outcome);
    struct cause cause = cause_of(&outcome, has_tls);
    snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%s", cause.explanation);
    return !cause.is_network;
}

void rpc__outcome_set(struct rpc_outcome *ret_outcome, enum rpc_code code, bool is_not_applied,
                      const char *detail) {
    ret_outcome->code = code;
    ret_outcome->is_not_applied = is_not_applied;
    ret_outcome->is_cut_off = false;
    ret_outcome->leader[0] = '\0';
    ret_outcome->index = 0;
    snprintf(ret_outcome->detail, sizeof ret_outcome->detail, "%s", detail);
}
