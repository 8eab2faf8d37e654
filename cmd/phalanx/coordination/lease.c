/* lease grant, revoke, keep-alive, list, show. */
#include "os/clock.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/lease_requests.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

struct order {
    const struct cli_invocation *invocation;
    int64_t number; /* seconds, or a lease */
};

static enum cli_exit no_such_lease(const struct order *order) {
    cli_error("%s: %" PRIx64 ": no such lease", order->invocation->command->name,
              (uint64_t)order->number);
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit run(const struct cli_invocation *invocation, cli_body *body, int64_t number) {
    struct order order = {invocation, number};
    return cli_caller_run(invocation->flags, body, &order);
}

static enum cli_exit run_with_lease(const struct cli_invocation *invocation, cli_body *body) {
    int64_t lease = 0;
    if (cli_parse_lease(invocation->arguments[0], &lease))
        return run(invocation, body, lease);
    return CLI_USAGE("%s: %s: must be a lease, as `phalanx lease list` shows it",
                     invocation->command->name, invocation->arguments[0]);
}

static void print_lease(const struct order *order, int64_t lease, int64_t ttl_s,
                        const char *became) {
    if (!order->invocation->flags->is_json) {
        printf("lease %" PRIx64 " %s for %" PRId64 " s\n", (uint64_t)lease, became, ttl_s);
        return;
    }
    struct json json = cli_json_begin();
    json_hex(&json, "lease", (uint64_t)lease);
    json_i64(&json, "ttl", ttl_s);
    cli_json_end(&json);
}

static enum cli_exit grant(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    struct kv_response response;
    enum cli_exit end = cli_lease_grant(caller, "lease grant", order->number, &response);
    if (end == CLI_EXIT_OK)
        print_lease(order, response.lease, response.ttl_s, "granted");
    return end;
}

enum cli_exit cli_run_lease_grant(const struct cli_invocation *invocation) {
    int64_t ttl_s = 0;
    if (cli_parse_ttl(invocation->arguments[0], &ttl_s))
        return run(invocation, grant, ttl_s);
    return CLI_USAGE("lease grant: %s: must be a time such as 30s, 5m or 2h",
                     invocation->arguments[0]);
}

static enum cli_exit revoke(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    return cli_lease_revoke(caller, "lease revoke", order->number);
}

enum cli_exit cli_run_lease_revoke(const struct cli_invocation *invocation) {
    return run_with_lease(invocation, revoke);
}

/* Three times in its life, so that two may fail. */
static enum cli_exit keep_alive(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    cli_caller_hurry(caller);
    cli_caller_set_use(caller, RPC_USE_RENEWALS);
    for (uint64_t expires_at_ms = 0;;) {
        int64_t ttl_s = 0;
        enum cli_exit end = cli_lease_renew(caller, "lease keep-alive", order->number, &ttl_s);
        if (end == CLI_EXIT_NOT_FOUND)
            return no_such_lease(order);
        if (cli_exit_is_outage(end) && clock_ms() < expires_at_ms)
            continue;
        if (end != CLI_EXIT_OK)
            return end;
        expires_at_ms = clock_ms() + (uint64_t)ttl_s * 1000;
        print_lease(order, order->number, ttl_s, "renewed");
        if (!cli_output_flush())
            return CLI_EXIT_ERROR;
        nanosleep(&(struct timespec){ttl_s / 3, ttl_s % 3 * 333333333}, NULL);
    }
}

enum cli_exit cli_run_lease_keep_alive(const struct cli_invocation *invocation) {
    return run_with_lease(invocation, keep_alive);
}

static enum cli_exit list(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    const struct kv_request request = {.operation = KV_LEASE_LIST};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, "lease list", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    struct json json = {.w = cli_stdout()};
    bool is_json = order->invocation->flags->is_json;
    if (is_json)
        json_open(&json, NULL, '[');
    for (size_t i = 0; i < response.lease_count; i++)
        if (is_json)
            json_hex(&json, NULL, (uint64_t)response.leases[i]);
        else
            printf("%" PRIx64 "\n", (uint64_t)response.leases[i]);
    if (is_json) {
        json_close(&json, ']');
        putchar('\n');
    }
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_lease_list(const struct cli_invocation *invocation) {
    return run(invocation, list, 0);
}

static void print_keys_json(const struct cli_flags *flags, const struct kv_response *response) {
    struct json json = cli_json_begin();
    json_hex(&json, "lease", (uint64_t)response->lease);
    json_i64(&json, "ttl", response->ttl_s);
    json_i64(&json, "granted_ttl", response->granted_ttl_s);
    json_open(&json, "keys", '[');
    for (size_t i = 0; i < response->item_count; i++) {
        json_open(&json, NULL, '{');
        cli_json_bytes(&json, "key", response->items[i].key, flags->encoding);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    cli_json_end(&json);
}

static enum cli_exit show(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    const struct cli_flags *flags = order->invocation->flags;
    const struct kv_request request = {.operation = KV_LEASE_READ,
                                       .lease = order->number,
                                       .wants_keys = true};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, "lease show", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (response.ttl_s < 0)
        return no_such_lease(order);
    if (flags->is_json) {
        print_keys_json(flags, &response);
        return CLI_EXIT_OK;
    }
    printf("%" PRId64 " of %" PRId64 " s left\n", response.ttl_s, response.granted_ttl_s);
    for (size_t i = 0; i < response.item_count; i++) {
        cli_print_line_bytes(stdout, response.items[i].key, flags->encoding);
        putchar('\n');
    }
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_lease_show(const struct cli_invocation *invocation) {
    return run_with_lease(invocation, show);
}
