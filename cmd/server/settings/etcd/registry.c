#include "server/settings/etcd/registry.h"

#include "base/mix.h"
#include "base/url.h"
#include "os/logger.h"
#include "rpc/client/client.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#define REQUEST_MS 3000
#define POLL_MS 250
#define WAITING_LOG_MS 10000

enum progress { WAITING, DONE, FAILED };

struct attempt {
    const struct registry_config *config;
    struct rpc_client *client;
    struct text_writer *w; /* the members, or why they are not known */
};

static enum progress say(const struct attempt *a, enum progress progress, const char *text) {
    *a->w = text_writer_of(a->w->data, a->w->capacity);
    text_put(a->w, text);
    return progress;
}

/* ---- Requests -------------------------------------------------------------------------------- */

static struct bytes key_of(const struct attempt *a, const char *suffix,
                           char key[static KEY_BYTES_MAX]) {
    snprintf(key, KEY_BYTES_MAX, "/_etcd/registry/%.400s/%s", a->config->token, suffix);
    return bytes_of_text(key);
}

/* Waiting does not help against wrong credentials. */
static enum progress judge(const struct attempt *a, const struct rpc_outcome *outcome) {
    bool is_refused = outcome->code == RPC_INVALID_ARGUMENT ||
                      outcome->code == RPC_PERMISSION_DENIED ||
                      outcome->code == RPC_UNAUTHENTICATED;
    return outcome->code == RPC_OK ? DONE : say(a, is_refused ? FAILED : WAITING, outcome->detail);
}

static enum progress log_in(const struct attempt *a) {
    char token[RPC_TOKEN_BYTES_MAX];
    struct rpc_outcome outcome;
    if (a->config->user[0] == '\0')
        return DONE;
    rpc_client_login(a->client, bytes_of_text(a->config->user), bytes_of_text(a->config->password),
                     REQUEST_MS, token, &outcome);
    if (outcome.code == RPC_OK)
        rpc_client_set_token(a->client, token);
    return outcome.code == RPC_FAILED_PRECONDITION ? DONE : judge(a, &outcome);
}

/* The result is valid until the next request. */
static enum progress read_range(const struct attempt *a, struct kv_range range,
                                struct kv_result *ret_result) {
    struct kv_response response = {0};
    struct rpc_outcome outcome;
    rpc_client_etcd(a->client, &(struct kv_request){.operation = KV_RANGE, .range = range}, NULL,
                    REQUEST_MS, &response, &outcome);
    *ret_result = response.result;
    return judge(a, &outcome);
}

static enum progress read_size(const struct attempt *a, size_t *ret_size) {
    char key[KEY_BYTES_MAX], text[8] = "", *end = NULL;
    struct kv_result result;
    enum progress progress =
        read_range(a, (struct kv_range){.span.key = key_of(a, "_config/size", key)}, &result);
    if (progress != DONE)
        return progress;
    if (result.item_count > 0 && result.items[0].value.len > 0)
        memcpy(text, result.items[0].value.data, least(result.items[0].value.len, sizeof text - 1));
    *ret_size = strtoul(text, &end, 10);
    if (*end == '\0' && *ret_size >= 1 && *ret_size <= MEMBERS_MAX)
        return DONE;
    say(a, FAILED, "this key must hold the number of members, from 1 to 16: ");
    text_put(a->w, key);
    return FAILED;
}

/* The key is a hash of the entry, so registering again keeps this member's position. */
static enum progress register_self(const struct attempt *a) {
    char key[KEY_BYTES_MAX], suffix[32];
    struct bytes entry = bytes_of_text(a->config->entry);
    snprintf(suffix, sizeof suffix, "members/%" PRIx64, mix_fnv(MIX_FNV_BASIS, entry));
    const struct kv_op put = {.kind = KV_OP_PUT,
                              .put = {.key = key_of(a, suffix, key), .value = entry}};
    struct kv_response response;
    struct rpc_outcome outcome;
    rpc_client_etcd(a->client, &(struct kv_request){.operation = KV_TXN},
                    &(struct kv_txn){.success = &put, .success_count = 1}, REQUEST_MS, &response,
                    &outcome);
    return judge(a, &outcome);
}

/* ---- Members --------------------------------------------------------------------------------- */

static struct bytes name_of(struct bytes entry) {
    const uint8_t *equals = entry.len > 0 ? memchr(entry.data, '=', entry.len) : NULL;
    return bytes_of(entry.data, equals ? (size_t)(equals - entry.data) : 0);
}

/* Members that share a name would count as one, and form a smaller cluster each. */
static enum progress put_members(const struct attempt *a, const struct kv_item *items,
                                 size_t count) {
    say(a, DONE, "");
    for (size_t i = 0; i < count; i++) {
        struct bytes name = name_of(items[i].value);
        bool is_repeated = false;
        for (size_t j = 0; j < i; j++)
            is_repeated |= bytes_equal(name, name_of(items[j].value));
        if (is_repeated || name.len == 0 || memchr(items[i].value.data, 0, items[i].value.len))
            return say(a, FAILED, "the registered members need distinct names: use a new token");
        text_put(a->w, i > 0 ? "," : "");
        text_put_bytes(a->w, items[i].value);
    }
    return a->w->is_cut ? say(a, FAILED, "the registered members have too many URLs") : DONE;
}

/* The first `size` members to register form the cluster. */
static enum progress read_members(const struct attempt *a, size_t size) {
    char from[KEY_BYTES_MAX], to[KEY_BYTES_MAX];
    const struct kv_range range = {.span = {key_of(a, "members/", from), key_of(a, "members0", to)},
                                   .limit = (int64_t)size,
                                   .order = KV_SORT_ASCENDING,
                                   .target = KV_SORT_BY_CREATE};
    struct kv_result result;
    bool has_self = false;
    enum progress progress = read_range(a, range, &result);
    if (progress != DONE)
        return progress;
    for (size_t i = 0; i < result.item_count; i++)
        has_self |= bytes_equal(result.items[i].value, bytes_of_text(a->config->entry));
    if (result.item_count >= size)
        return has_self ? put_members(a, result.items, size)
                        : say(a, FAILED, "the cluster is full: add this member to it instead");
    if (!has_self && !a->config->only_looks)
        progress = register_self(a);
    return progress == DONE ? say(a, WAITING, "not all members have registered") : progress;
}

/* ---- Endpoints ------------------------------------------------------------------------------- */

static enum progress ask(struct attempt *a, const char *endpoint,
                         struct rpc_credentials *credentials) {
    struct url url = {0};
    const char *rest = endpoint;
    size_t size = 0;
    if (!url_take(&rest, &url))
        snprintf(url.address, sizeof url.address, "%.*s", (int)strcspn(endpoint, ","), endpoint);
    if (rpc_client_new(url.address, &a->client) != STATUS_OK)
        return say(a, FAILED, "each of --discovery-endpoints must be a URL or host:port");
    rpc_client_set_credentials(a->client, credentials);
    enum progress progress = log_in(a);
    if (progress == DONE)
        progress = read_size(a, &size);
    if (progress == DONE)
        progress = read_members(a, size);
    rpc_client_free(a->client);
    return progress;
}

bool registry_join(const struct registry_config *config, struct text_writer *w) {
    struct attempt a = {.config = config, .w = w};
    struct rpc_credentials *credentials = NULL;
    char problem[RPC_PROBLEM_BYTES_MAX];
    enum progress progress = WAITING;
    if (config->tls && rpc_credentials_new(config->tls, problem, &credentials) != STATUS_OK)
        progress = say(&a, FAILED, problem);
    for (const char *endpoint = config->endpoints; progress == WAITING;) {
        progress = ask(&a, endpoint, credentials);
        const char *comma = strchr(endpoint, ',');
        if (progress != WAITING || (config->only_looks && !comma))
            break;
        endpoint = comma ? comma + 1 : config->endpoints;
        log_every(WAITING_LOG_MS, LOG_LEVEL_INFO, "waiting for the discovery service",
                  log_bytes("reason", bytes_of(w->data, w->len)));
        (void)poll(NULL, 0, POLL_MS); /* a pause */
    }
    rpc_credentials_free(credentials);
    return progress == DONE;
}
