/* The table behind settings.h: one row a setting. */
#ifndef PHALANX_SERVER_SETTINGS_TABLE_H
#define PHALANX_SERVER_SETTINGS_TABLE_H

#include "base/text.h"
#include "server/settings/settings.h"

/* In the order of the help. */
enum setting_id {
    SETTING_NODE_ID,
    SETTING_PEERS,
    SETTING_CLUSTER,
    SETTING_CLUSTER_KEY,
    SETTING_CLUSTER_KEY_FILE,
    SETTING_DATA_DIR,
    SETTING_GRPC_ADDR,
    SETTING_DEBUG_ADDR,
    SETTING_ADVERTISE_ADDR,
    SETTING_LISTEN_CLIENT,
    SETTING_LISTEN_PEER,
    SETTING_LISTEN_HTTP,
    SETTING_LISTEN_METRICS,
    SETTING_ADVERTISE_CLIENT,
    SETTING_ADVERTISE_PEER,
    SETTING_GRPC_GATEWAY,
    SETTING_HTTP_HOSTS,
    SETTING_TRUSTED_NETWORKS,
    SETTING_JOIN_EXISTING,
    SETTING_LEARNERS_MAX,
    SETTING_BOOTSTRAP_EXPECT,
    SETTING_SEEDS,
    SETTING_DISCOVERY_DNS,
    SETTING_DISCOVERY_SERVER,
    SETTING_BIND_ADDR,
    SETTING_BIND_PORT,
    SETTING_GOSSIP_KEY,
    SETTING_GOSSIP_KEY_FILE,
    SETTING_TLS_CERT,
    SETTING_TLS_KEY,
    SETTING_TLS_CA,
    SETTING_TLS_NAME,
    SETTING_TLS_CLIENT_AUTH,
    SETTING_TLS_CLIENT_HOSTS,
    SETTING_TLS_CRL,
    SETTING_TLS_MIN_VERSION,
    SETTING_TLS_MAX_VERSION,
    SETTING_TLS_CIPHERS,
    SETTING_PEER_TLS_CERT,
    SETTING_PEER_TLS_KEY,
    SETTING_PEER_TLS_CA,
    SETTING_PEER_TLS_AUTH,
    SETTING_PEER_TLS_CNS,
    SETTING_PEER_TLS_HOSTS,
    SETTING_PEER_TLS_CRL,
    SETTING_PEER_DIAL_CERT,
    SETTING_PEER_DIAL_KEY,
    SETTING_AUTH_TOKEN_S,
    SETTING_BCRYPT_COST,
    SETTING_INITIAL_ROOT_PASSWORD,
    SETTING_JWT_KEY,
    SETTING_AUTOPILOT_JOIN,
    SETTING_AUTOPILOT_REPLACE,
    SETTING_AUTOPILOT_DEAD_S,
    SETTING_LEADER_MOVE_S,
    SETTING_TICK_MS,
    SETTING_ELECTION,
    SETTING_HEARTBEAT,
    SETTING_NODE_REGION,
    SETTING_DEBUG_KEYS,
    SETTING_DEBUG_HOSTS,
    SETTING_DEBUG_PAGES,
    SETTING_LEASE_READS,
    SETTING_GRPC_THREADS,
    SETTING_BUSY_POLL,
    SETTING_GRPC_STREAMS_MAX,
    SETTING_GRPC_KEEPALIVE_MS,
    SETTING_GRPC_KEEPALIVE_TIMEOUT_MS,
    SETTING_WATCH_PROGRESS_MS,
    SETTING_MEMORY_MB,
    SETTING_HISTORY_MINUTES,
    SETTING_HISTORY_REVISIONS,
    SETTING_TXN_OPS_MAX,
    SETTING_REQUEST_BYTES_MAX,
    SETTING_STATE_MAX_MB,
    SETTING_STATE_OVERLAY_MB,
    SETTING_STATE_DIRTY_MB,
    SETTING_STATE_FLUSH_MS,
    SETTING_STATE_RESERVE_MB,
    SETTING_STATE_DEFRAG_MB,
    SETTING_STATE_AUTO_DEFRAG,
    SETTING_LOG_RESERVE_MB,
    SETTING_LOG_KEEP_MB,
    SETTING_LOG_KEEP_ENTRIES,
    SETTING_LOG_HOLD_MB,
    SETTING_SCRUB_PER_SECOND,
    SETTING_BACKUP_URL,
    SETTING_BACKUP_KEY,
    SETTING_BACKUP_KEY_FILE,
    SETTING_BACKUP_RETENTION,
    SETTING_BACKUP_VERIFY_EVERY,
    SETTING_BACKUP_RESTORE,
    SETTING_BACKUP_HEARTBEAT_MS,
    SETTING_BACKUP_S3_SSE,
    SETTING_BACKUP_S3_KMS_KEY_ID,
    SETTING_MONITOR_URL,
    SETTING_MONITOR_URL_FILE,
    SETTING_MONITOR_INTERVAL_S,
    SETTING_MONITOR_IGNORE,
    SETTING_SLOW_REQUEST_US,
    SETTING_LOG_LEVEL,
    SETTING_LOG_FORMAT,
    SETTING_COUNT,
};

#define SETTINGS_MONITOR_URL_ALLOWED "one http:// or https:// URL of up to 1023 ASCII characters"

/* How a setting lies in struct settings. */
enum setting_type {
    SETTING_TEXT,   /* char[] */
    SETTING_NUMBER, /* uint64_t: the value times `unit` */
    SETTING_SWITCH, /* bool: on or off */
    SETTING_CHOICE, /* an enum whose values are the positions in `choices` */
};

struct setting {
    const char *name;     /* of the variable; the flag's is made of it */
    const char *fallback; /* what stands when it is unset; NULL: settings.c works it out */
    const char *shown;    /* the default as the help shows it, where `fallback` does not */
    const char *meaning;
    enum setting_type type;
    size_t offset; /* in struct settings */

    size_t capacity; /* text: bytes, with the final zero */
    bool (*is_allowed)(const char *text);
    const char *allowed; /* in words, after "must be" */
    bool is_path;        /* or another text whose spaces and quotes count */
    bool is_pem;         /* a path or PEM text, which is never shown */
    bool is_secret;      /* it is never shown */

    uint64_t min; /* number: as it is written */
    uint64_t max;
    uint64_t unit;
    bool allows_auto; /* "auto" is read as 0, which settings.c replaces */

    const char *const *choices; /* choice: ends with NULL */
};

extern const struct setting settings__table[SETTING_COUNT];

/* A setting that does not fit the others. */
struct settings__conflict {
    enum setting_id id;
    char rule[160]; /* in words that follow "must be" */
};

/* Fill `ret_conflict`. Returns false, the result of the check that calls it. */
__attribute__((format(printf, 3, 4))) bool
settings__conflict(struct settings__conflict *ret_conflict, enum setting_id id, const char *rule,
                   ...);

/* The field of a setting of the type SETTING_TEXT. */
const char *settings__text(const struct settings *settings, enum setting_id id);

/* Read `text` into the setting's field; false: not allowed, nothing changed. */
bool settings__read(const struct setting *setting, const char *text, struct settings *settings);

/* on, true, yes or 1, and their opposites; false: none of them, nothing changed. */
bool settings__read_switch(const char *text, bool *ret_is_on);

/* The value of a setting's flag among the arguments, or NULL. */
const char *settings__flag_value(const struct settings_source *source, enum setting_id id);

/* The field, as it would be written. */
void settings__print_value(const struct setting *setting, const struct settings *settings,
                           struct text_writer *w);

/* What is allowed, in words that follow "must be". */
void settings__print_allowed(const struct setting *setting, struct text_writer *w);

/* "--tick-ms" of TICK_MS. */
void settings__print_flag(const struct setting *setting, struct text_writer *w);

#endif
