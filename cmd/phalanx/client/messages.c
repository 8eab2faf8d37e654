#include "phalanx/client/messages.h"

#include "base/text.h"
#include "phalanx/client/retry.h"
#include "phalanx/client/tls.h"

#include <string.h>

#define SHOWN_KEY_BYTES_MAX 120

struct cli_advice {
    const char *unavailable;
    const char *precondition;
    const char *unknown;
};

const struct cli_advice cli_read_advice = {"; try again, or use other servers with -addr", "", ""};
const struct cli_advice cli_write_advice = {
    "; nothing was applied: try again, or use other servers with -addr",
    "; nothing was applied: get the key for its revision",
    "; it may have been applied",
};
const struct cli_advice cli_order_advice = {
    "; nothing was changed: try again, or use other servers with -addr",
    "; nothing was changed",
    "; it may have been applied: check with `phalanx members`",
};

const struct cli_advice cli_users_advice = {
    "; nothing was changed: try again, or use other servers with -addr",
    "",
    "; it may have been applied: check before you retry",
};

const struct cli_advice cli_source_advice = {"; try again, or use other servers with -source", "",
                                             ""};

static const char login_hint[] = " (log in with -user or `phalanx login`)";

const char *cli_advice_on(const struct cli_advice *advice, enum cli_exit end) {
    switch (end) {
    case CLI_EXIT_UNAVAILABLE: return advice->unavailable;
    case CLI_EXIT_PRECONDITION: return advice->precondition;
    case CLI_EXIT_UNKNOWN: return advice->unknown;
    case CLI_EXIT_OK:
    case CLI_EXIT_ERROR:
    case CLI_EXIT_USAGE:
    case CLI_EXIT_NOT_FOUND: return "";
    }
    return "";
}

/* Matches the error texts of the libraries and of etcd, which cannot name the CLI's flags. */
const char *cli_failure_hint(const struct rpc_outcome *outcome) {
    static const char frozen_hint[] = " (the server may be frozen or overloaded)";
    static const struct {
        enum rpc_code code;
        const char *words;
        const char *hint;
    } hints[] = {
        {RPC_UNAVAILABLE, "cannot connect: Socket closed",
         " (if it speaks TLS: PHALANX_CLUSTER_KEY or -tls-ca is missing, or -tls-cert and "
         "-tls-key)"},
        {RPC_UNAVAILABLE, "is not valid for the host name",
         " (-tls-name is missing: a name in the server's certificate)"},
        {RPC_UNAVAILABLE, "wrong version number",
         " (it speaks no TLS: connect to GRPC_ADDR if this is its HTTP port, or else leave out "
         "-tls-cert, -tls-key and -tls-ca, https:// and the cluster key)"},
        {RPC_UNAVAILABLE, "http1.x server",
         " (this is the server's HTTP port: connect to GRPC_ADDR)"},
        {RPC_UNAVAILABLE, "Handshake read failed", frozen_hint},
        {RPC_UNAVAILABLE, "timed out before receiving SETTINGS", frozen_hint},
        {RPC_INVALID_ARGUMENT, "etcdserver: user name is empty", login_hint},
        {RPC_UNAUTHENTICATED, "log in first", login_hint},
        {RPC_RESOURCE_EXHAUSTED, "database space exceeded",
         " (the storage quota or the volume is full: `phalanx doctor` says which, and `phalanx du` "
         "what fills it)"},
    };
    if (outcome->code == RPC_UNAVAILABLE && cli_tls_has_certificate() &&
        strstr(outcome->detail, "cannot connect: Socket closed"))
        return " (the server may have refused the client certificate as revoked, expired or from "
               "another CA: see its log and `phalanx revocations`)";
    for (size_t i = 0; i < sizeof hints / sizeof hints[0]; i++)
        if (outcome->code == hints[i].code && strstr(outcome->detail, hints[i].words) != NULL)
            return hints[i].hint;
    return "";
}

static void describe(struct failure *text, const char *address, const struct rpc_outcome *failure,
                     bool is_source) {
    const char *hint = cli_failure_hint(failure);
    if (is_source && hint == login_hint)
        hint = " (log in to the source with -source-user)";
    failure_print(text, "%s%s%s: %s: %s%s", text->text, *text->text ? "; " : "", address,
                  rpc_code_name(failure->code), failure->detail,
                  strstr(text->text, hint) ? "" : hint);
}

struct failure cli_describe_failures(char (*addresses)[ADDRESS_BYTES_MAX],
                                     const struct rpc_outcome *failures, size_t last_asked,
                                     enum cli_exit end, bool is_source) {
    struct failure text = {0};
    bool is_outage = cli_exit_is_outage(end);
    for (int unreachable = 0; unreachable <= 1; unreachable++)
        for (size_t i = 0; i <= CLI_ADDRESSES_MAX; i++)
            if (failures[i].code != RPC_OK && (is_outage || i == last_asked) &&
                (strstr(failures[i].detail, "cannot connect") != NULL) == unreachable)
                describe(&text, addresses[i], &failures[i], is_source);
    return text;
}

struct failure cli_quote_key(struct bytes key) {
    struct failure quoted = {0};
    struct text_writer w = text_writer_of(quoted.text, sizeof quoted.text - 1);
    text_put(&w, "\"");
    bool is_whole = text_put_escaped(&w, key, SHOWN_KEY_BYTES_MAX) == key.len;
    text_put(&w, is_whole ? "\"" : "...\"");
    return quoted;
}
