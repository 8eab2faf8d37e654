#include "auth/auth.h"

#include "base/mix.h"
#include "node/hiding.h"
#include "os/clock.h"
#include "os/logger.h"

#include <pthread.h>

/* Five common fields, five for the request, the subjects, three optional fields (index, reason,
 * suppressed) and the terminator. */
#define FIELDS_MAX (5 + 5 + AUTH_AUDIT_SUBJECTS_MAX + 3 + 1)

static _Atomic uint64_t lost_total;

/* ---- Rate limit for logged refusals ---------------------------------------------------------- */

/* Anybody can cause refusals, at any rate. A client is a host, a user and an action. A host has a
 * limit too, since it can make up user names. */
#define CLIENT_LINES_PER_SECOND 20
#define HOST_LINES_PER_SECOND 200
#define LIMIT_SLOTS 1024

struct limit {
    uint64_t hash;
    uint64_t second;
    uint64_t logged;     /* refusals counted during `second` */
    uint64_t suppressed; /* refusals dropped since the last logged line */
};

/* Two clients never share a limit: on a hash collision, the newer client takes over the slot. */
static struct limit *find_limit(struct limit *slots, uint64_t hash, uint64_t second) {
    struct limit *limit = &slots[mix_bits(hash) % LIMIT_SLOTS];
    if (limit->hash != hash || limit->second != second)
        *limit = (struct limit){hash, second, 0, limit->hash == hash ? limit->suppressed : 0};
    return limit;
}

/* Whether a refusal may be logged now. `ret_suppressed`: refusals dropped since the last line. */
static bool may_log(const struct auth_audit *audit, uint64_t *ret_suppressed) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static struct limit hosts[LIMIT_SLOTS], clients[LIMIT_SLOTS];
    uint64_t second = clock_ms() / 1000;
    uint64_t of_host = mix_fnv(MIX_FNV_BASIS, bytes_of_text(audit->from));
    uint64_t of_client = mix_fnv(mix_fnv(of_host, audit->by), bytes_of_text(audit->action));
    if (audit->request)
        of_client = mix_fnv(of_client, audit->request->auth.user);
    CHECK(pthread_mutex_lock(&mutex) == 0);
    struct limit *host = find_limit(hosts, of_host, second);
    bool is_allowed = host->logged < HOST_LINES_PER_SECOND;
    if (is_allowed) {
        struct limit *client = find_limit(clients, of_client, second);
        is_allowed = client->logged++ < CLIENT_LINES_PER_SECOND;
        *ret_suppressed = client->suppressed + host->suppressed;
        client->suppressed = is_allowed ? 0 : client->suppressed + 1;
    } else {
        host->suppressed++;
    }
    if (is_allowed)
        *host = (struct limit){of_host, second, host->logged + 1, 0};
    CHECK(pthread_mutex_unlock(&mutex) == 0);
    return is_allowed;
}

/* ---- Lines ----------------------------------------------------------------------------------- */

struct line {
    struct log_field fields[FIELDS_MAX];
    size_t count;
};

static void add(struct line *line, const char *key, struct bytes value) {
    if (value.len > 0)
        line->fields[line->count++] = log_bytes(key, value);
}

static void add_hiding(struct line *line, struct hiding hiding) {
    add(line, "user", hiding.user);
    add(line, "key", hiding.path);
    line->fields[line->count++] = log_i64("revision", hiding.revision);
}

/* If the action failed, the user name is cut at a colon, as a password may follow by mistake. */
static void add_request(struct line *line, const struct kv_request *request, bool has_failed) {
    static const char *const kinds[] = {
        [KV_READ] = "read", [KV_WRITE] = "write", [KV_READ_WRITE] = "readwrite"};
    const struct kv_auth_request *auth = &request->auth;
    if (request->operation == KV_COMPACT)
        line->fields[line->count++] = log_i64("revision", request->revision);
    if (request->operation == KV_SETTING && hiding_is_name(request->key))
        add_hiding(line, hiding_of_value(request->value));
    if (request->operation != KV_AUTH_CHANGE && request->operation != KV_AUTH_READ)
        return;
    struct bytes user = auth->user;
    const uint8_t *colon = has_failed && user.len > 0 ? memchr(user.data, ':', user.len) : NULL;
    add(line, "user", colon ? bytes_of(user.data, (size_t)(colon - user.data) + 1) : user);
    add(line, "role", auth->role);
    if (auth->change == KV_ROLE_GRANT && (size_t)auth->permission.kind <= KV_READ_WRITE)
        add(line, "permission", bytes_of_text(kinds[auth->permission.kind]));
    add(line, "key", auth->permission.span.key);
    add(line, "range_end", auth->permission.span.end);
}

static bool write_line(const struct auth_audit *audit, uint64_t suppressed) {
    const char *result = !audit->reason ? "ok" : audit->is_refused ? "refused" : "unknown";
    struct line line = {{log_text("action", audit->action), log_text("result", result),
                         log_bytes("by", audit->by), log_text("from", audit->from),
                         log_text("via", audit->via)},
                        .count = 5};
    if (audit->index > 0)
        line.fields[line.count++] = log_u64("index", audit->index);
    if (audit->request)
        add_request(&line, audit->request, audit->reason != NULL);
    for (size_t i = 0; i < AUTH_AUDIT_SUBJECTS_MAX; i++)
        add(&line, audit->subjects[i].key, audit->subjects[i].value);
    if (audit->reason)
        line.fields[line.count++] = log_text("reason", audit->reason);
    if (suppressed > 0)
        line.fields[line.count++] = log_u64("suppressed", suppressed);
    line.fields[line.count] = LOG_END;
    return log_write_always(audit->reason ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "audit", line.fields);
}

void auth_audit(const struct auth_audit *audit) {
    uint64_t suppressed = 0;
    if ((audit->is_refused && !may_log(audit, &suppressed)) || !write_line(audit, suppressed))
        atomic_fetch_add_explicit(&lost_total, 1, memory_order_relaxed);
}

uint64_t auth_audit_lost_total(void) {
    return atomic_load_explicit(&lost_total, memory_order_relaxed);
}
