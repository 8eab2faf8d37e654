/* compact: discards the history before a revision. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

struct order {
    const struct cli_flags *flags;
    int64_t revision; /* 0: the newest */
};

static void print_compacted(const struct order *order, int64_t revision) {
    printf(order->flags->is_json ? "{\"compact_revision\":%" PRId64 "}\n"
                                 : "compacted revision %" PRId64 "\n",
           revision);
}

static enum cli_exit compact(void *context, struct cli_caller *caller) {
    const struct order *order = context;
    const struct kv_request request = {.operation = KV_COMPACT, .revision = order->revision};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, "compact", &request, NULL, false, &response);
    if (end == CLI_EXIT_OK)
        print_compacted(order, order->revision);
    return end;
}

/* The revision exists, so OUT_OF_RANGE means that it is compacted already. */
static enum cli_exit compact_now(void *context, struct cli_caller *caller) {
    const struct kv_request read = {.operation = KV_RANGE,
                                    .range = {.span.key = kv_smallest_key(),
                                              .is_count_only = true}};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, "compact", &read, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    const struct kv_request request = {.operation = KV_COMPACT, .revision = response.revision};
    cli_caller_expect(caller, RPC_OUT_OF_RANGE);
    end = cli_caller_etcd(caller, "compact", &request, NULL, true, &response);
    if (end != CLI_EXIT_OK && cli_caller_code(caller) != RPC_OUT_OF_RANGE)
        return end;
    print_compacted(context, request.revision);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_compact(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    char *end = NULL;
    if (strcmp(invocation->arguments[0], "now") == 0)
        return cli_caller_run(flags, compact_now, &(struct order){flags, 0});
    long long revision = strtoll(invocation->arguments[0], &end, 10);
    if (revision > 0 && revision < INT64_MAX && *end == '\0')
        return cli_caller_run(flags, compact, &(struct order){flags, revision});
    return CLI_USAGE("compact: %s: must be a revision, or now", invocation->arguments[0]);
}
