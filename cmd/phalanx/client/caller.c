#include "phalanx/client/caller.h"

#include "base/address.h"
#include "base/failure.h"
#include "base/url.h"
#include "os/clock.h"
#include "phalanx/client/backoff.h"
#include "phalanx/client/denial.h"
#include "phalanx/client/login.h"
#include "phalanx/client/messages.h"
#include "phalanx/client/tls.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* Probes report a server's state, so by default they do not wait for a failover. */
#define PROBE_TIMEOUT_MS 5000

/* The least time for an attempt while other servers could still be asked. */
#define ATTEMPT_MS_MIN 500

/* A retry with less time would probably time out, and leave a write's outcome unknown. */
#define RETRY_MS_MIN 200

/* After a failed request of a running command, and between two looks at its credentials. */
#define PAUSE_MS 1000

/* On a terminal, a command that has found no server for this long says so. */
#define NOTICE_MS 1000

struct cli_caller {
    uint64_t timeout_ms;
    uint64_t probe_timeout_ms;
    enum rpc_client_use use;
    struct rpc_credentials *credentials; /* NULL: plaintext */
    bool owns_credentials;
    struct cli_login login;
    struct cli_pool *pool;
    size_t count;
    enum rpc_code code;     /* of the newest attempt */
    enum rpc_code expected; /* of the next request; RPC_OK: nothing special */
    bool expects_too_large; /* likewise */
    bool was_too_large;     /* the newest request, if that was expected */
    bool was_retried;       /* the newest request */
    struct failure failure; /* why the newest request failed */
    bool may_tell_waiting;  /* on a terminal, until it has connected or has told */
    struct cli_refusal refusal;
    uint64_t retry_at_ms; /* after a refusal; 0: at once */
    uint64_t generation;  /* of the credentials, when the newest request began */
    /* These are indexed by address. The first two also have CLI_ADDRESS_OF_LEADER. */
    char addresses[CLI_ADDRESSES_MAX + 1][ADDRESS_BYTES_MAX];
    struct rpc_outcome failures[CLI_ADDRESSES_MAX + 1]; /* in this request; RPC_OK: none */
    struct cli_pool *probes[CLI_ADDRESSES_MAX];
};

/* ---- Servers ------------------------------------------------------------------------------- */

/* It may be a URL, as for etcdctl; but unix:2379 is a host and a port. tls.h decides about TLS, for
 * all addresses alike. */
static bool add_server(struct cli_caller *caller, const char *address, size_t len) {
    const char *rest = address;
    struct url url;
    if (memchr(address, '/', len) != NULL && url_take(&rest, &url)) {
        address = url.address;
        len = strlen(address);
    }
    if (caller->count == CLI_ADDRESSES_MAX) {
        cli_error("-addr: at most %zu addresses", CLI_ADDRESSES_MAX);
        return false;
    }
    if (memchr(address, '@', len) != NULL && address_socket_path(address) == NULL) {
        cli_error("-addr: must not contain a user or a password; give them with -user");
        return false;
    }
    char(*copy)[ADDRESS_BYTES_MAX] = &caller->addresses[caller->count];
    snprintf(*copy, sizeof *copy, "%.*s", (int)len, address);
    if (len < sizeof *copy && rpc_client_accepts(*copy)) {
        caller->probes[caller->count++] =
            cli_pool_new(copy, 1, caller->credentials, RPC_USE_PROBES);
        return true;
    }
    cli_error_hiding_secrets("-addr: %.*s: must be host:port or [IPv6]:port", (int)len, address);
    return false;
}

static struct cli_caller *caller_new(const struct cli_flags *flags,
                                     struct rpc_credentials *credentials, bool owns_credentials) {
    struct cli_caller *caller = calloc(1, sizeof *caller);
    CHECK(caller != NULL);
    cli_caller_set_timeout(caller, flags->timeout_ms);
    if (!(flags->given & CLI_FLAG_BIT(CLI_FLAG_TIMEOUT)))
        caller->probe_timeout_ms = least(flags->timeout_ms, PROBE_TIMEOUT_MS);
    caller->use = RPC_USE_REQUESTS;
    caller->credentials = credentials;
    caller->owns_credentials = owns_credentials;
    caller->login = cli_login_of(flags);
    for (const char *address = flags->addresses;; address++) {
        size_t len = strcspn(address, ",");
        if (!add_server(caller, address, len)) {
            cli_caller_free(caller);
            return NULL;
        }
        address += len;
        if (*address == '\0')
            break;
    }
    caller->pool = cli_pool_new(caller->addresses, caller->count, credentials, caller->use);
    return caller;
}

static struct cli_caller *caller_with_own_credentials(const struct cli_flags *flags,
                                                      bool uses_cluster_key) {
    struct rpc_credentials *credentials = NULL;
    if (!cli_tls_open(flags, uses_cluster_key, &credentials))
        return NULL;
    return caller_new(flags, credentials, true);
}

struct cli_caller *cli_caller_new(const struct cli_flags *flags) {
    struct cli_caller *caller = caller_with_own_credentials(flags, true);
    if (caller != NULL)
        caller->may_tell_waiting = isatty(STDERR_FILENO);
    return caller;
}

struct cli_caller *cli_caller_new_beside(const struct cli_caller *first,
                                         const struct cli_flags *flags) {
    /* The source of an import is another cluster, which does not know this one's key. */
    if (flags->addresses == flags->source)
        return caller_with_own_credentials(flags, false);
    struct cli_caller *caller = caller_new(flags, first->credentials, false);
    const struct cli_route *route = cli_pool_route(first->pool);
    if (caller != NULL && strcmp(route->address, caller->addresses[route->index]) == 0)
        cli_pool_prefer(caller->pool, route); /* the routes before it have failed */
    return caller;
}

void cli_caller_set_timeout(struct cli_caller *caller, uint64_t timeout_ms) {
    caller->timeout_ms = caller->probe_timeout_ms = timeout_ms;
}

void cli_caller_hurry(struct cli_caller *caller) {
    caller->timeout_ms = caller->probe_timeout_ms;
}

void cli_caller_set_use(struct cli_caller *caller, enum rpc_client_use use) {
    caller->use = use;
    cli_pool_set_use(caller->pool, use);
}

void cli_caller_pin(struct cli_caller *caller, const char *ip) {
    struct cli_route route = {.index = 0};
    memcpy(route.address, caller->addresses[0], sizeof route.address);
    snprintf(route.ip, sizeof route.ip, "%s", ip);
    cli_pool_pin(caller->pool, &route);
}

void cli_caller_expect(struct cli_caller *caller, enum rpc_code code) {
    caller->expected = code;
}

void cli_caller_expect_too_large(struct cli_caller *caller) {
    caller->expects_too_large = true;
}

bool cli_caller_was_too_large(const struct cli_caller *caller) {
    return caller->was_too_large;
}

void cli_caller_free(struct cli_caller *caller) {
    if (caller == NULL)
        return;
    cli_pool_free(caller->pool);
    for (size_t i = 0; i < caller->count; i++)
        cli_pool_free(caller->probes[i]);
    if (caller->owns_credentials)
        cli_tls_close(caller->credentials);
    cli_login_close(&caller->login);
    free(caller);
}

enum cli_exit cli_caller_run(const struct cli_flags *flags, cli_body *body, void *context) {
    rpc_init();
    struct cli_caller *caller = cli_caller_new(flags);
    enum cli_exit end = caller != NULL ? body(context, caller) : CLI_EXIT_USAGE;
    cli_caller_free(caller);
    rpc_shutdown();
    return end;
}

size_t cli_caller_count(const struct cli_caller *caller) {
    return caller->count;
}

const char *cli_caller_address(const struct cli_caller *caller, size_t index) {
    return caller->addresses[index];
}

struct cli_pool *cli_caller_probes(const struct cli_caller *caller, size_t index) {
    return caller->probes[index];
}

enum rpc_code cli_caller_code(const struct cli_caller *caller) {
    return caller->code;
}

const char *cli_caller_failure(const struct cli_caller *caller) {
    return caller->failure.text;
}

bool cli_caller_was_retried(const struct cli_caller *caller) {
    return caller->was_retried;
}

uint64_t cli_caller_dialed_at_ms(const struct cli_caller *caller) {
    return cli_pool_dialed_at_ms(caller->pool);
}

bool cli_caller_has_only_token(const struct cli_caller *caller) {
    return caller->login.token[0] != '\0' && caller->login.user[0] == '\0';
}

bool cli_caller_is_backing_off(struct cli_caller *caller) {
    return clock_ms() < caller->retry_at_ms &&
           caller->generation == rpc_client_credentials_generation(caller->credentials) &&
           !cli_login_reload(&caller->login);
}

void cli_caller_back_off(struct cli_caller *caller) {
    do
        (void)poll(NULL, 0, PAUSE_MS);
    while (cli_caller_is_backing_off(caller));
}

uint64_t cli_time_left_ms(uint64_t deadline_ms) {
    uint64_t now = clock_ms();
    return now < deadline_ms ? deadline_ms - now : 1;
}

/* One attempt, and another one if the login had ended. */
static void ask(struct cli_caller *caller, struct rpc_client *client, cli_attempt *attempt,
                void *context, uint64_t deadline_ms, struct rpc_outcome *ret_outcome) {
    for (int attempts = 0; attempts < 2; attempts++) {
        if (!cli_login_use(&caller->login, client, cli_time_left_ms(deadline_ms), ret_outcome))
            return;
        attempt(context, client, cli_time_left_ms(deadline_ms), ret_outcome);
        if (!cli_login_has_ended(&caller->login, ret_outcome))
            return;
    }
}

static void attempt_status(void *status, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    char version[VERSION_BYTES_MAX];
    rpc_client_status(client, timeout_ms, status, version, sizeof version, ret_outcome);
}

static void ask_status(void *caller, struct rpc_client *client, uint64_t timeout_ms,
                       struct node_status *ret_status, struct rpc_outcome *ret_outcome) {
    ask(caller, client, attempt_status, ret_status, clock_ms() + timeout_ms, ret_outcome);
}

static void set_cluster(struct cli_caller *caller, uint64_t id, bool returns_to_first) {
    cli_pool_set_cluster(caller->pool,
                         (struct cli_cluster){id, returns_to_first, caller->login.token, ask_status,
                                              caller});
}

void cli_caller_stay_in(struct cli_caller *caller, uint64_t cluster_id) {
    set_cluster(caller, cluster_id, false);
}

struct relayed {
    uint64_t member;
    cli_attempt *attempt;
    void *context;
};

static void attempt_relayed(void *context, struct rpc_client *client, uint64_t timeout_ms,
                            struct rpc_outcome *ret_outcome) {
    const struct relayed *relayed = context;
    rpc_client_set_member(client, relayed->member);
    relayed->attempt(relayed->context, client, timeout_ms, ret_outcome);
    rpc_client_set_member(client, 0);
}

static const struct rpc_outcome unconnected = {.code = RPC_UNAVAILABLE,
                                               .is_not_applied = true,
                                               .detail = "cannot connect"};

static void tell_waiting(const struct cli_caller *caller, size_t first, size_t count) {
    struct failure addresses = {0};
    for (size_t i = first; i < first + count; i++)
        failure_print(&addresses, "%s%s%s", addresses.text, i > first ? ", " : "",
                      caller->addresses[i]);
    cli_error("waiting for a server at %s; -addr chooses another one", addresses.text);
}

/* Like cli_pool_connect(), for a request that began at `begun_at_ms`. The pool is the caller's own,
 * or else the one for probes of the address with this index. */
static enum rpc_connection connect_pool(struct cli_caller *caller, struct cli_pool *pool,
                                        size_t index, uint64_t begun_at_ms, uint64_t until_ms,
                                        struct rpc_outcome *ret_outcome) {
    bool is_probe = pool != caller->pool;
    uint64_t timeout_ms = is_probe ? caller->probe_timeout_ms : caller->timeout_ms;
    uint64_t notice_at_ms = caller->may_tell_waiting ? begun_at_ms + NOTICE_MS : until_ms;
    enum rpc_connection connection =
        cli_pool_connect(pool, least(notice_at_ms, until_ms), timeout_ms, ret_outcome);
    if (connection == RPC_CONNECTED)
        caller->may_tell_waiting = false;
    if (connection != RPC_CONNECTING || notice_at_ms >= until_ms)
        return connection;
    tell_waiting(caller, index, is_probe ? 1 : caller->count);
    caller->may_tell_waiting = false;
    return cli_pool_connect(pool, until_ms, timeout_ms, ret_outcome);
}

void cli_caller_ask(struct cli_caller *caller, size_t index, cli_attempt *attempt, void *context,
                    struct rpc_outcome *ret_outcome) {
    struct cli_pool *pool = caller->probes[index];
    uint64_t begun_at_ms = clock_ms(), deadline_ms = begun_at_ms + caller->probe_timeout_ms;
    enum rpc_connection connection;
    cli_pool_start_over(pool);
    do
        connection = connect_pool(caller, pool, index, begun_at_ms, deadline_ms, ret_outcome);
    while (connection == RPC_DISCONNECTED && cli_pool_has_untried(pool));
    if (connection == RPC_CONNECTED)
        ask(caller, cli_pool_client(pool), attempt, context, deadline_ms, ret_outcome);
    else if (connection == RPC_CONNECTING && !cli_pool_is_dialing(pool, 0, ret_outcome))
        *ret_outcome = unconnected;
}

void cli_caller_ask_member(struct cli_caller *caller, size_t index, uint64_t member,
                           cli_attempt *attempt, void *context, struct rpc_outcome *ret_outcome) {
    struct relayed relayed = {member, attempt, context};
    cli_caller_ask(caller, index, attempt_relayed, &relayed, ret_outcome);
}

/* Ignores an empty address. The path of a Unix socket is on the leader's host, which may not be
 * this one. */
static void prefer_leader(struct cli_caller *caller, const char *address) {
    struct cli_route route = {.index = CLI_ADDRESS_OF_LEADER};
    for (size_t i = 0; i < caller->count; i++)
        if (strcmp(caller->addresses[i], address) == 0)
            route.index = i;
    if (route.index == CLI_ADDRESS_OF_LEADER &&
        (address_socket_path(address) || !rpc_client_accepts(address)))
        return;
    snprintf(route.address, sizeof route.address, "%s", address);
    cli_pool_prefer(caller->pool, &route);
}

/* ---- Attempts ------------------------------------------------------------------------------ */

struct pursuit {
    struct cli_caller *caller;
    const struct kv_request *request; /* these two explain a denial; they may be NULL */
    const struct kv_txn *txn;
    struct cli_retry retry;
    struct rpc_outcome outcome; /* of the newest attempt */
    size_t asked;               /* the server of that attempt */
    enum rpc_code refusal;      /* of the newest attempt or dial that was refused; or RPC_OK */
    uint64_t begun_at_ms;
    uint64_t deadline_ms;
    size_t sent_count;
};

/* When an attempt ends, so that a server that hangs leaves time for the others. Renewals are
 * repeated anyway, so their last attempt is as long as the first: a shorter one would take a
 * distant server for a dead one. They also leave a single address, which may be a load balancer. */
static uint64_t attempt_deadline(const struct pursuit *p, bool may_repeat) {
    const struct cli_caller *caller = p->caller;
    if (caller->use == RPC_USE_RENEWALS)
        return clock_ms() + caller->timeout_ms / 2;
    if (!cli_pool_has_several(caller->pool))
        return p->deadline_ms;
    uint64_t half_ms = cli_time_left_ms(p->deadline_ms) / 2;
    if (p->sent_count == 0 && may_repeat && (!p->retry.is_write || p->retry.has_request_id))
        half_ms = least(half_ms, caller->probe_timeout_ms / 2);
    return least(clock_ms() + (half_ms > ATTEMPT_MS_MIN ? half_ms : ATTEMPT_MS_MIN),
                 p->deadline_ms);
}

/* Takes `p->outcome` as the result at the address with this index. Returns whether to make
 * another attempt. */
static bool record(struct pursuit *p, size_t index) {
    struct cli_caller *caller = p->caller;
    p->asked = index;
    caller->code = p->outcome.code;
    enum cli_remedy remedy = cli_remedy_of(&p->outcome);
    if (remedy == CLI_LOG_IN || remedy == CLI_BACK_OFF)
        p->refusal = p->outcome.code;
    /* The last attempts have little time, and their timeout would hide the server's reason. */
    if (caller->failures[index].code == RPC_OK || p->outcome.code != RPC_DEADLINE_EXCEEDED)
        caller->failures[index] = p->outcome;
    caller->was_too_large = caller->expects_too_large && cli_retry_is_too_large(&p->outcome);
    return cli_retry_next(&p->retry, &p->outcome) && !caller->was_too_large;
}

static void record_timeout(struct pursuit *p) {
    struct cli_caller *caller = p->caller;
    if (p->retry.end == CLI_EXIT_OK) { /* nothing is recorded yet */
        p->outcome = unconnected;
        (void)record(p, 0);
        (void)cli_pool_is_dialing(caller->pool, 0, &caller->failures[0]);
    }
    for (size_t i = 0; i < caller->count; i++)
        if (caller->failures[i].code == RPC_OK)
            (void)cli_pool_is_dialing(caller->pool, i, &caller->failures[i]);
}

/* False: the time is up. */
static bool await_connection(struct pursuit *p) {
    struct cli_caller *caller = p->caller;
    uint64_t reserve_ms = p->sent_count > 0 ? least(RETRY_MS_MIN, caller->timeout_ms / 4) : 0;
    for (;;) {
        enum rpc_connection connection = connect_pool(caller, caller->pool, 0, p->begun_at_ms,
                                                      p->deadline_ms - reserve_ms, &p->outcome);
        if (connection == RPC_CONNECTING)
            return false;
        const struct cli_route *route = cli_pool_route(caller->pool);
        memcpy(caller->addresses[route->index], route->address, sizeof route->address);
        if (connection == RPC_CONNECTED)
            return true;
        (void)record(p, route->index); /* nothing was sent */
    }
}

static void pursue(struct pursuit *p, bool may_repeat, cli_attempt *attempt, void *context) {
    struct cli_caller *caller = p->caller;
    struct cli_pool *pool = caller->pool;
    p->begun_at_ms = clock_ms();
    p->deadline_ms = p->begun_at_ms + caller->timeout_ms;
    caller->generation = rpc_client_credentials_generation(caller->credentials);
    caller->retry_at_ms = 0;
    for (size_t i = 0; i <= CLI_ADDRESSES_MAX; i++)
        caller->failures[i].code = RPC_OK;
    for (; await_connection(p); p->sent_count++) {
        ask(caller, cli_pool_client(pool), attempt, context, attempt_deadline(p, may_repeat),
            &p->outcome);
        bool should_retry = record(p, cli_pool_route(pool)->index);
        if (p->retry.end == CLI_EXIT_UNAVAILABLE && !caller->was_too_large)
            cli_pool_fail(pool);
        else
            cli_pool_succeed(pool);
        if (!should_retry || !(may_repeat || p->outcome.is_not_applied))
            return;
        prefer_leader(caller, p->outcome.leader);
    }
    record_timeout(p);
}

static struct failure describe_failures(const struct pursuit *p, enum cli_exit end) {
    struct cli_caller *caller = p->caller;
    struct failure text = cli_describe_failures(caller->addresses, caller->failures, p->asked, end);
    if (p->outcome.code == RPC_PERMISSION_DENIED)
        cli_denial_explain(caller->login.user, p->request, p->txn, &text);
    return text;
}

/* Starts or continues the backoff if a failed request was refused. The pool does that for refused
 * dials, server by server. Returns whether the failure only repeats what is logged already. */
static bool note_failure(const struct pursuit *p) {
    struct cli_caller *caller = p->caller;
    if (p->refusal == RPC_OK)
        return cli_refusal_stands(&caller->refusal);
    bool is_new = cli_refusal_note(&caller->refusal, (int)p->refusal, clock_ms());
    if (p->retry.end == CLI_EXIT_ERROR)
        caller->retry_at_ms =
            clock_ms() + cli_backoff_costly_ms(clock_ms() - caller->refusal.since_ms);
    return !is_new;
}

/* `more` follows on the same line. */
static enum cli_exit conclude(const struct pursuit *p, const char *command,
                              const struct cli_advice *advice, const char *more) {
    enum cli_exit end = cli_retry_exit(&p->retry);
    bool is_expected = p->outcome.code == p->caller->expected || p->caller->was_too_large;
    p->caller->expects_too_large = false;
    p->caller->expected = RPC_OK;
    p->caller->was_retried = p->sent_count > 0;
    if (cli_remedy_of(&p->outcome) == CLI_FINAL)
        cli_refusal_note_success(&p->caller->refusal, p->begun_at_ms);
    if (end != CLI_EXIT_OK)
        p->caller->failure = describe_failures(p, end);
    if (end == CLI_EXIT_OK || is_expected)
        return end;
    if (!note_failure(p) || p->caller->use == RPC_USE_REQUESTS)
        cli_error("%s: %s%s%s", command, p->caller->failure.text, cli_advice_on(advice, end), more);
    return end;
}

/* ---- Requests ------------------------------------------------------------------------------ */

struct kv_attempt {
    const struct kv_request *request;
    struct kv_response *response;
};

static void attempt_kv(void *context, struct rpc_client *client, uint64_t timeout_ms,
                       struct rpc_outcome *ret_outcome) {
    struct kv_attempt *attempt = context;
    rpc_client_kv(client, attempt->request, timeout_ms, attempt->response, ret_outcome);
}

enum cli_exit cli_caller_kv(struct cli_caller *caller, const char *command,
                            const struct kv_request *request, struct kv_response *ret_response) {
    const char *wrong = kv_request_check(request);
    if (wrong != NULL)
        return CLI_USAGE("%s: %s", command, wrong);
    struct pursuit p = {
        .caller = caller,
        .request = request,
        .retry = {.is_write = kv_request_is_write(request),
                  .has_request_id = request->has_request_id},
    };
    struct kv_attempt attempt = {request, ret_response};
    pursue(&p, true, attempt_kv, &attempt);
    char more[96] = "";
    if (p.retry.has_request_id && p.retry.is_open && cli_remedy_of(&p.outcome) != CLI_FINAL)
        snprintf(more, sizeof more,
                 ": repeat it within the hour with -request-id %" PRIu64 ":%" PRIu64,
                 request->client_id, request->sequence);
    return conclude(&p, command, p.retry.is_write ? &cli_write_advice : &cli_read_advice, more);
}

struct etcd_attempt {
    const struct kv_request *request;
    const struct kv_txn *txn;
    struct kv_response *response;
    const struct cli_retry *retry;
};

/* An earlier attempt may have revoked the lease, and nobody wants it back; or have granted the one
 * of that number. */
static bool is_done_already(const struct etcd_attempt *attempt, const struct rpc_outcome *outcome) {
    const struct kv_request *request = attempt->request;
    return attempt->retry->is_open && cli_remedy_of(outcome) == CLI_FINAL &&
           ((request->operation == KV_LEASE_REVOKE && outcome->code == RPC_NOT_FOUND) ||
            (request->operation == KV_LEASE_GRANT && outcome->code == RPC_FAILED_PRECONDITION));
}

static void attempt_etcd(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    struct etcd_attempt *attempt = context;
    rpc_client_etcd(client, attempt->request, attempt->txn, timeout_ms, attempt->response,
                    ret_outcome);
    if (is_done_already(attempt, ret_outcome))
        ret_outcome->code = RPC_OK;
}

enum cli_exit cli_caller_etcd(struct cli_caller *caller, const char *command,
                              const struct kv_request *request, const struct kv_txn *txn,
                              bool may_repeat, struct kv_response *ret_response) {
    bool is_write = txn != NULL ? kv_txn_has_writes(txn) : kv_request_is_write(request);
    struct pursuit p = {
        .caller = caller,
        .request = request,
        .txn = txn,
        .retry = {.is_write = is_write, .has_request_id = may_repeat},
    };
    struct etcd_attempt attempt = {request, txn, ret_response, &p.retry};
    ret_response->cluster_id = 0; /* a request that was done already has no response */
    pursue(&p, true, attempt_etcd, &attempt);
    if (p.outcome.code == RPC_OK && ret_response->cluster_id != 0)
        set_cluster(caller, ret_response->cluster_id, true);
    return conclude(&p, command, is_write ? &cli_write_advice : &cli_read_advice, "");
}

struct auth_attempt {
    const struct kv_request *request;
    struct kv_response *response;
};

static void attempt_auth(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    struct auth_attempt *attempt = context;
    rpc_client_auth(client, attempt->request, timeout_ms, attempt->response, ret_outcome);
}

enum cli_exit cli_caller_auth(struct cli_caller *caller, const char *command,
                              const struct kv_request *request, struct kv_response *ret_response) {
    struct pursuit p = {.caller = caller, .retry.is_write = kv_request_is_write(request)};
    struct auth_attempt attempt = {request, ret_response};
    pursue(&p, true, attempt_auth, &attempt);
    return conclude(&p, command, &cli_users_advice, "");
}

enum cli_exit cli_caller_read(struct cli_caller *caller, const char *command, bool may_repeat,
                              cli_attempt *attempt, void *context) {
    struct pursuit p = {.caller = caller};
    pursue(&p, may_repeat, attempt, context);
    return conclude(&p, command, &cli_read_advice, "");
}

enum cli_exit cli_caller_write(struct cli_caller *caller, const char *command, cli_attempt *attempt,
                               void *context) {
    struct pursuit p = {.caller = caller, .retry = {.is_write = true, .has_request_id = true}};
    pursue(&p, true, attempt, context);
    return conclude(&p, command, &cli_write_advice, "");
}

enum cli_exit cli_caller_read_keys(struct cli_caller *caller, const char *command, struct bytes key,
                                   bool is_prefix, cli_attempt *attempt, void *context) {
    uint8_t end[KEY_BYTES_MAX];
    struct kv_request request = {.operation = KV_RANGE, .range.span.key = key};
    struct pursuit p = {.caller = caller, .request = &request};
    if (is_prefix && key.len <= sizeof end)
        request.range.span = kv_prefix_span(key, end);
    pursue(&p, true, attempt, context);
    return conclude(&p, command, &cli_read_advice, "");
}

enum cli_exit cli_caller_status(struct cli_caller *caller, const char *command,
                                struct node_status *ret_status) {
    return cli_caller_read(caller, command, true, attempt_status, ret_status);
}

static void attempt_members(void *members, struct rpc_client *client, uint64_t timeout_ms,
                            struct rpc_outcome *ret_outcome) {
    rpc_client_members(client, timeout_ms, members, ret_outcome);
}

enum cli_exit cli_caller_members(struct cli_caller *caller, const char *command,
                                 struct rpc_members *ret_members) {
    return cli_caller_read(caller, command, true, attempt_members, ret_members);
}

enum cli_exit cli_caller_change(struct cli_caller *caller, const char *command,
                                cli_attempt *attempt, void *context) {
    struct pursuit p = {.caller = caller, .retry = {.is_write = true}};
    pursue(&p, true, attempt, context);
    return conclude(&p, command, &cli_order_advice, "");
}
