#include "server/settings/etcd/internal.h"

#define BBOLT "it tunes etcd's storage engine"
#define COMPARED "members compare their data; a mismatch stops nothing"
#define DISCOVERY "give --initial-cluster, --discovery-token or DISCOVERY_DNS"
#define INTERNALS "it tunes etcd's internals"
#define RETENTION "LOG_KEEP_MB and LOG_KEEP_ENTRIES bound the log"
#define SAN "source addresses are not compared with SANs"
#define SERVICE "the connection to that service"
#define STDERR "the log goes to standard error"
#define TIMEOUTS "connection timeouts are built in"
#define TRACING "there is no tracing"
#define UNUSED "only the v3 discovery service is supported"
#define V2 "there is no v2 API"

/* clang-format off */
#define COPIED(name, type, setting) {name, ETCD__HONOURED, ETCD__##type, SETTING_##setting, #setting}
#define DERIVED(name, type, note) {name, ETCD__HONOURED, ETCD__##type, SETTING_COUNT, note}
#define BUILT_IN(name, note) {name, ETCD__BUILT_IN, ETCD__LIST, SETTING_COUNT, note}
#define IGNORED(name, note) {name, ETCD__IGNORED, ETCD__LIST, SETTING_COUNT, note}
#define REFUSED(name, note) {name, ETCD__REFUSED, ETCD__LIST, SETTING_COUNT, note}

const struct etcd__flag etcd__flags[] = {
    DERIVED("config-file", TEXT, "YAML or JSON; replaces flags and variables"),
    COPIED("name", TEXT, NODE_ID),
    COPIED("data-dir", TEXT, DATA_DIR),
    COPIED("listen-client-urls", LIST, LISTEN_CLIENT),
    COPIED("listen-peer-urls", LIST, LISTEN_PEER),
    COPIED("listen-client-http-urls", LIST, LISTEN_HTTP),
    COPIED("listen-metrics-urls", LIST, LISTEN_METRICS),
    COPIED("advertise-client-urls", LIST, ADVERTISE_CLIENT),
    COPIED("initial-advertise-peer-urls", LIST, ADVERTISE_PEER),
    DERIVED("initial-cluster", LIST, "PEERS"),
    DERIVED("initial-cluster-state", TEXT, "JOIN_EXISTING"),
    DERIVED("initial-cluster-token", TEXT, "CLUSTER"),
    DERIVED("discovery-token", TEXT, "PEERS, from the v3 discovery service"),
    DERIVED("discovery-endpoints", LIST, SERVICE),
    DERIVED("discovery-cacert", TEXT, SERVICE),
    DERIVED("discovery-cert", TEXT, SERVICE),
    DERIVED("discovery-key", TEXT, SERVICE),
    DERIVED("discovery-insecure-transport", BOOLEAN, SERVICE),
    DERIVED("discovery-insecure-skip-tls-verify", BOOLEAN, SERVICE),
    DERIVED("discovery-user", TEXT, SERVICE),
    DERIVED("discovery-password", TEXT, SERVICE),
    DERIVED("force-new-cluster", BOOLEAN, "--force-new-cluster"),
    DERIVED("max-learners", NUMBER, "LEARNERS_MAX"),
    DERIVED("heartbeat-interval", NUMBER, "TICK_MS"),
    DERIVED("election-timeout", NUMBER, "ELECTION"),
    DERIVED("auto-compaction-mode", TEXT, "HISTORY_MINUTES or HISTORY_REVISIONS"),
    DERIVED("auto-compaction-retention", TEXT, "HISTORY_MINUTES or HISTORY_REVISIONS"),
    DERIVED("quota-backend-bytes", NUMBER, "STATE_MAX_MB"),
    DERIVED("bootstrap-defrag-threshold-megabytes", NUMBER, "STATE_DEFRAG_MB"),
    DERIVED("max-txn-ops", NUMBER, "TXN_OPS_MAX"),
    DERIVED("max-request-bytes", NUMBER, "REQUEST_BYTES_MAX"),
    DERIVED("watch-progress-notify-interval", DURATION, "WATCH_PROGRESS_MS"),
    DERIVED("host-whitelist", LIST, "HTTP_HOSTS"),
    COPIED("max-concurrent-streams", NUMBER, GRPC_STREAMS_MAX),
    DERIVED("grpc-keepalive-interval", DURATION, "GRPC_KEEPALIVE_MS"),
    DERIVED("grpc-keepalive-timeout", DURATION, "GRPC_KEEPALIVE_TIMEOUT_MS"),
    COPIED("enable-grpc-gateway", BOOLEAN, GRPC_GATEWAY),
    COPIED("cert-file", TEXT, TLS_CERT),
    COPIED("key-file", TEXT, TLS_KEY),
    COPIED("trusted-ca-file", TEXT, TLS_CA),
    COPIED("client-cert-allowed-hostname", LIST, TLS_CLIENT_HOSTS),
    COPIED("peer-cert-file", TEXT, PEER_TLS_CERT),
    COPIED("peer-key-file", TEXT, PEER_TLS_KEY),
    COPIED("peer-trusted-ca-file", TEXT, PEER_TLS_CA),
    COPIED("peer-client-cert-file", TEXT, PEER_DIAL_CERT),
    COPIED("peer-client-key-file", TEXT, PEER_DIAL_KEY),
    COPIED("peer-cert-allowed-cn", LIST, PEER_TLS_CNS),
    COPIED("peer-cert-allowed-hostname", LIST, PEER_TLS_HOSTS),
    COPIED("client-crl-file", TEXT, TLS_CRL),
    COPIED("peer-crl-file", TEXT, PEER_TLS_CRL),
    COPIED("cipher-suites", LIST, TLS_CIPHERS),
    DERIVED("client-cert-auth", BOOLEAN, "TLS_CLIENT_AUTH"),
    DERIVED("peer-client-cert-auth", BOOLEAN, "PEER_TLS_AUTH"),
    DERIVED("auto-tls", BOOLEAN, "TLS_CERT and TLS_KEY, generated at each start"),
    DERIVED("peer-auto-tls", BOOLEAN, "PEER_TLS_CERT likewise; verifies no peer"),
    DERIVED("tls-min-version", TEXT, "TLS_MIN_VERSION"),
    DERIVED("tls-max-version", TEXT, "TLS_MAX_VERSION"),
    DERIVED("auth-token", LIST, "JWT_KEY and AUTH_TOKEN_S"),
    DERIVED("auth-token-ttl", NUMBER, "AUTH_TOKEN_S"),
    DERIVED("bcrypt-cost", NUMBER, "BCRYPT_COST"),
    DERIVED("warning-unary-request-duration", DURATION, "SLOW_REQUEST_US"),
    DERIVED("log-level", TEXT, "LOG_LEVEL"),
    DERIVED("log-format", TEXT, "LOG_FORMAT"),

    BUILT_IN("pre-vote", "elections always begin with a pre-vote"),
    BUILT_IN("strict-reconfig-check", "changes that lose the quorum are refused"),
    BUILT_IN("initial-corrupt-check", COMPARED),
    BUILT_IN("corrupt-check-time", COMPARED),
    BUILT_IN("compact-hash-check-enabled", COMPARED),
    BUILT_IN("compact-hash-check-time", COMPARED),
    BUILT_IN("socket-reuse-address", "listeners always set SO_REUSEADDR"),
    BUILT_IN("logger", "the log is always structured"),

    IGNORED("wal-dir", "only the conversion reads it; the Raft log is in the data directory"),
    IGNORED("snapshot-count", RETENTION),
    IGNORED("snapshot-catchup-entries", RETENTION),
    IGNORED("snapshot-catch-up-entries", RETENTION),
    IGNORED("max-snapshots", RETENTION),
    IGNORED("max-wals", RETENTION),
    IGNORED("backend-batch-interval", BBOLT),
    IGNORED("backend-batch-limit", BBOLT),
    IGNORED("backend-bbolt-freelist-type", BBOLT),
    IGNORED("compaction-batch-limit", BBOLT),
    IGNORED("compaction-sleep-interval", BBOLT),
    IGNORED("memory-mlock", BBOLT),
    IGNORED("stop-grpc-service-on-defrag", BBOLT),
    IGNORED("txn-mode-write-with-shared-buffer", BBOLT),
    IGNORED("unsafe-no-fsync", "writes are always synced"),
    IGNORED("feature-gates", INTERNALS),
    IGNORED("enable-lease-checkpoint", INTERNALS),
    IGNORED("enable-lease-checkpoint-persist", INTERNALS),
    IGNORED("initial-election-tick-advance", INTERNALS),
    IGNORED("downgrade-check-time", INTERNALS),
    IGNORED("grpc-keepalive-min-time", TIMEOUTS),
    IGNORED("raft-read-timeout", TIMEOUTS),
    IGNORED("raft-write-timeout", TIMEOUTS),
    IGNORED("socket-reuse-port", "a port belongs to one process"),
    IGNORED("cors", "the gateway refuses all cross-origin requests"),
    IGNORED("client-cert-file", "the gateway needs no client certificate"),
    IGNORED("client-key-file", "the gateway needs no client certificate"),
    IGNORED("peer-skip-client-san-verification", SAN),
    IGNORED("skip-client-san-verification", SAN),
    IGNORED("self-signed-cert-validity", "generated certificates do not expire"),
    IGNORED("metrics", "all metrics are always exported"),
    IGNORED("enable-pprof", "there is no Go profiler"),
    IGNORED("log-outputs", STDERR),
    IGNORED("log-output", STDERR),
    IGNORED("enable-log-rotation", STDERR),
    IGNORED("log-rotation-config-json", STDERR),
    IGNORED("debug", "use --log-level"),
    IGNORED("log-package-levels", "use --log-level"),
    IGNORED("warning-apply-duration", "use --warning-unary-request-duration"),
    IGNORED("enable-distributed-tracing", TRACING),
    IGNORED("distributed-tracing-address", TRACING),
    IGNORED("distributed-tracing-instance-id", TRACING),
    IGNORED("distributed-tracing-sampling-rate", TRACING),
    IGNORED("distributed-tracing-service-name", TRACING),
    IGNORED("enable-v2", V2),
    IGNORED("enable-v2v3", V2),
    IGNORED("v2-deprecation", V2),
    IGNORED("proxy-dial-timeout", V2),
    IGNORED("proxy-failure-wait", V2),
    IGNORED("proxy-read-timeout", V2),
    IGNORED("proxy-refresh-interval", V2),
    IGNORED("proxy-write-timeout", V2),
    IGNORED("discovery-dial-timeout", TIMEOUTS),
    IGNORED("discovery-fallback", UNUSED),
    IGNORED("discovery-keepalive-time", TIMEOUTS),
    IGNORED("discovery-keepalive-timeout", TIMEOUTS),
    IGNORED("discovery-proxy", UNUSED),
    IGNORED("discovery-request-timeout", TIMEOUTS),
    IGNORED("discovery-srv-name", UNUSED),

    REFUSED("discovery", DISCOVERY),
    REFUSED("discovery-srv", DISCOVERY),
    REFUSED("proxy", "there is no v2 proxy"),
    REFUSED("client-cert-allowed-cn", "use allowed-hostname, or users and roles"),
    {0},
};
/* clang-format on */

_Static_assert(sizeof etcd__flags / sizeof etcd__flags[0] <= ETCD__FLAGS_MAX, "each has a value");

const struct etcd__flag *etcd__flag_find(const char *name) {
    static const char prefix[] = "experimental-";
    if (strncmp(name, prefix, strlen(prefix)) == 0)
        name += strlen(prefix);
    for (const struct etcd__flag *flag = etcd__flags; flag->name; flag++)
        if (strcmp(flag->name, name) == 0)
            return flag;
    return NULL;
}

void settings_help_etcd(FILE *out) {
    static const char *const headings[] = {
        [ETCD__HONOURED] = "Supported, with the setting that each becomes",
        [ETCD__BUILT_IN] = "Always on",
        [ETCD__IGNORED] = "Ignored with a warning",
        [ETCD__REFUSED] = "Refused",
    };
    fputs("Starts phalanx-server with etcd's flags, ETCD_* variables or configuration file.\n\n"
          "  phalanx-etcd --name a [FLAG OF ETCD...] [-- FLAG OF PHALANX-SERVER...]\n"
          "  phalanx-etcd --check-conversion [FLAG OF ETCD...]   try a conversion while etcd runs\n"
          "  phalanx-etcd gateway start [--endpoints HOST:PORT,...] [--listen-addr HOST:PORT]\n\n"
          "Settings of Phalanx may be in the environment too; those of etcd take precedence.\n"
          "ETCD_ROOT_PASSWORD or ETCD_ROOT_PASSWORD_FILE enables authentication in a new store.\n"
          "Each flag is also accepted with the prefix --experimental-.\n"
          "PHALANX_SERVER names the server, if it is not beside this command or on the path.\n",
          out);
    for (const struct etcd__flag *flag = etcd__flags; flag->name; flag++) {
        if (flag == etcd__flags || flag->treatment != flag[-1].treatment)
            fprintf(out, "\n%s:\n", headings[flag->treatment]);
        fprintf(out, "  --%-37s %s\n", flag->name, flag->note);
    }
}
