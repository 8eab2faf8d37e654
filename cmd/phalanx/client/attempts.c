/* Makes attempts at a caller's servers until a request has an outcome or its time is up. */
#include "base/address.h"
#include "kv/inspect.h"
#include "os/clock.h"
#include "phalanx/client/caller_internal.h"
#include "phalanx/client/denial.h"
#include "phalanx/client/messages.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <string.h>

/* The least time for an attempt while other servers could still be asked. */
#define ATTEMPT_MS_MIN 500

/* A retry with less time would probably time out, and leave a write's outcome unknown. */
#define RETRY_MS_MIN 200

/* ---- Attempts ------------------------------------------------------------------------------ */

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
    caller->code = cli_code_of(&p->outcome);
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
        p->outcome = cli_caller__unconnected;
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
        enum rpc_connection connection =
            cli_caller__connect(caller, caller->pool, 0, p->begun_at_ms,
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
        cli_caller__ask(caller, cli_pool_client(pool), attempt, context,
                        attempt_deadline(p, may_repeat), &p->outcome);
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
    struct failure text = cli_describe_failures(caller->addresses, caller->failures, p->asked, end,
                                                caller->is_source);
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
    bool is_expected =
        (p->caller->expected & 1U << cli_code_of(&p->outcome)) != 0 || p->caller->was_too_large;
    p->caller->expects_too_large = false;
    p->caller->expected = 0;
    p->caller->was_retried = p->sent_count > 0;
    if (cli_remedy_of(&p->outcome) == CLI_FINAL)
        cli_refusal_note_success(&p->caller->refusal, p->begun_at_ms);
    if (end != CLI_EXIT_OK)
        p->caller->failure = describe_failures(p, end);
    if (end == CLI_EXIT_OK || is_expected)
        return end;
    if (p->caller->is_source)
        advice = &cli_source_advice;
    if (!note_failure(p) || p->caller->use == RPC_USE_REQUESTS)
        cli_error("%s: %s%s%s", command, p->caller->failure.text, cli_advice_on(advice, end), more);
    return end;
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* The request as it is sent: a write of keys gets the caller's message. */
static struct kv_request with_message(const struct pursuit *p) {
    struct kv_request request = *p->request;
    bool changes_keys =
        p->txn != NULL || request.operation == KV_PUT || request.operation == KV_DELETE;
    if (p->retry.is_write && changes_keys)
        request.sender.message = p->caller->message;
    return request;
}

/* etcd knows nothing of messages, and says only that it lacks the method. */
static void explain_message(const struct kv_request *request, struct rpc_outcome *outcome) {
    if (request->sender.message.len > 0 && outcome->code == RPC_UNIMPLEMENTED)
        (void)snprintf(outcome->detail, sizeof outcome->detail,
                       "this server stores no messages: write without -m and -now");
}

struct kv_attempt {
    const struct kv_request *request;
    struct kv_response *response;
};

static void attempt_kv(void *context, struct rpc_client *client, uint64_t timeout_ms,
                       struct rpc_outcome *ret_outcome) {
    struct kv_attempt *attempt = context;
    rpc_client_kv(client, attempt->request, timeout_ms, attempt->response, ret_outcome);
    explain_message(attempt->request, ret_outcome);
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
    const struct kv_request sent = with_message(&p);
    struct kv_attempt attempt = {&sent, ret_response};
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
    explain_message(attempt->request, ret_outcome);
    if (is_done_already(attempt, ret_outcome))
        ret_outcome->code = RPC_OK;
}

/* The revision that a range, or the first range of a transaction, names; 0: none. */
static int64_t revision_read_by(const struct kv_request *request, const struct kv_txn *txn) {
    if (txn == NULL)
        return request->operation == KV_RANGE ? request->range.revision : 0;
    bool begins_with_range = txn->success_count > 0 && txn->success->kind == KV_OP_RANGE;
    return begins_with_range ? txn->success->range.revision : 0;
}

struct compaction_query {
    bool is_stale;
    int64_t revision;
};

/* An empty page of changes has the revision. A status has it too, but may be out of date. */
static void attempt_compaction(void *context, struct rpc_client *client, uint64_t timeout_ms,
                               struct rpc_outcome *ret_outcome) {
    struct compaction_query *query = context;
    struct kv_inspection inspection = {KV_INSPECT_CHANGES, .after_revision = INT64_MAX};
    const struct kv_request request = kv_inspection_request(&inspection, query->is_stale);
    struct kv_inspected page = {0};
    rpc_client_inspect(client, &request, timeout_ms, &page, ret_outcome);
    query->revision = page.compacted_revision;
}

enum cli_exit cli_caller_compaction(struct cli_caller *caller, const char *command,
                                    int64_t *ret_revision) {
    struct compaction_query query = {0};
    enum cli_exit end = cli_caller_read(caller, command, true, attempt_compaction, &query);
    *ret_revision = query.revision;
    return end;
}

/* etcd's API calls hidden values compacted. They are hidden if the server still has them. */
static void tell_hidden_from_compacted(struct pursuit *p) {
    struct cli_caller *caller = p->caller;
    int64_t revision = revision_read_by(p->request, p->txn);
    struct rpc_outcome outcome;
    if (revision <= 0 || p->outcome.code != RPC_OUT_OF_RANGE ||
        !strstr(p->outcome.detail, "compacted"))
        return;
    struct compaction_query query = {.is_stale = p->request->is_stale};
    cli_caller__ask(caller, cli_pool_client(caller->pool), attempt_compaction, &query,
                    p->deadline_ms, &outcome);
    if (outcome.code == RPC_OK && revision >= query.revision)
        (void)snprintf(caller->failures[p->asked].detail, sizeof outcome.detail,
                       "the values at revision %" PRId64 " are " CLI_HIDDEN_TEXT "; root can "
                       "read them, and `phalanx log` lists the changes",
                       revision);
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
    const struct kv_request sent = with_message(&p);
    struct etcd_attempt attempt = {&sent, txn, ret_response, &p.retry};
    ret_response->cluster_id = 0; /* a request that was done already has no response */
    pursue(&p, true, attempt_etcd, &attempt);
    tell_hidden_from_compacted(&p);
    if (p.outcome.code == RPC_OK && ret_response->cluster_id != 0)
        cli_caller__set_cluster(caller, ret_response->cluster_id, true);
    return conclude(&p, command, is_write ? &cli_write_advice : &cli_read_advice, "");
}

static void attempt_auth(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    struct kv_attempt *attempt = context;
    rpc_client_auth(client, attempt->request, timeout_ms, attempt->response, ret_outcome);
}

enum cli_exit cli_caller_auth(struct cli_caller *caller, const char *command,
                              const struct kv_request *request, struct kv_response *ret_response) {
    struct pursuit p = {.caller = caller, .retry.is_write = kv_request_is_write(request)};
    struct kv_attempt attempt = {request, ret_response};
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
    return cli_caller_read(caller, command, true, cli_caller__attempt_status, ret_status);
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
