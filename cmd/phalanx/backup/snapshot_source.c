#include "phalanx/backup/snapshot_source.h"

#include "os/clock.h"
#include "phalanx/client/messages.h"
#include "phalanx/client/probe.h"
#include "phalanx/output/output.h"
#include "resolver/resolver.h"

#include <poll.h>

#define ATTEMPT_MS_MIN 500
#define PAUSE_MS 100

/* Number of nodes assumed behind a name with several hosts, when dividing the timeout. */
#define NODES_PER_NAME 3

struct search {
    struct cli_flags flags; /* a copy whose timeout covers one attempt */
    struct cli_snapshot_source best;
    const char *asked; /* the last address asked, with its outcome below */
    struct rpc_outcome outcome;
    bool may_improve;               /* a failure in this round may be temporary */
    char leader[ADDRESS_BYTES_MAX]; /* as a diverged follower names it; empty: none does */
};

static void note(struct search *search, const struct node_status *status, const char *route) {
    struct cli_snapshot_source *best = &search->best;
    bool is_current = search->outcome.code == RPC_OK && !search->flags.is_stale;
    if (is_current || best->address[0] == '\0' || status->applied_index > best->applied_index) {
        snprintf(best->address, sizeof best->address, "%s", search->asked);
        snprintf(best->route, sizeof best->route, "%s", route);
        best->is_current = is_current;
        best->applied_index = status->applied_index;
    }
    if (status->last_index > best->last_index)
        best->last_index = status->last_index;
}

/* A diverged member sends no snapshot. If it leads, it is about to transfer its leadership. */
static void note_diverged(struct search *search, const struct node_status *status) {
    if (status->role == NODE_LEADER || status->leader_address[0] == '\0')
        search->may_improve = true;
    else
        snprintf(search->leader, sizeof search->leader, "%s", status->leader_address);
    search->outcome = (struct rpc_outcome){
        .code = RPC_UNAVAILABLE,
        .detail = "this member's data differs from that of a majority: use another member"};
}

static void ask_one(struct search *search, struct cli_caller *caller, size_t index) {
    struct cli_probe probe = {.is_status_only = search->flags.is_stale};
    cli_caller_ask(caller, index, cli_probe_attempt, &probe, &search->outcome);
    search->may_improve |= cli_probe_exit(&search->outcome) == CLI_EXIT_UNAVAILABLE;
    if (probe.has_status && probe.status.comparison.is_diverged)
        note_diverged(search, &probe.status);
    else if (probe.has_status && (probe.status.cluster_id != 0 || search->best.address[0] == '\0'))
        note(search, &probe.status, cli_pool_route(cli_caller_probes(caller, index))->ip);
}

static void ask_addresses(struct search *search, const struct cli_caller *addresses) {
    struct cli_caller *caller = cli_caller_new_beside(addresses, &search->flags);
    CHECK(caller != NULL); /* the same addresses were valid before */
    search->may_improve = false;
    for (size_t i = 0; i < cli_caller_count(caller) && !search->best.is_current; i++) {
        search->asked = cli_caller_address(addresses, i);
        do
            ask_one(search, caller, i);
        while (!search->best.is_current && cli_pool_skip(cli_caller_probes(caller, i)));
    }
    cli_caller_free(caller);
}

static void ask_leader(struct search *search, const struct cli_caller *addresses) {
    struct search second = {.flags = search->flags, .asked = search->leader};
    second.flags.addresses = search->leader;
    struct cli_caller *caller = cli_caller_new_beside(addresses, &second.flags);
    if (caller == NULL)
        return;
    ask_one(&second, caller, 0);
    cli_caller_free(caller);
    search->best = second.best;
    search->may_improve |= second.may_improve;
}

/* Without another source, a diverged member's leader is asked, as it is for that member's reads. */
static void ask_each(struct search *search, const struct cli_caller *addresses) {
    ask_addresses(search, addresses);
    if (search->best.address[0] == '\0' && search->leader[0] != '\0')
        ask_leader(search, addresses);
}

static bool is_settled(const struct search *search) {
    return search->best.is_current || !search->may_improve ||
           (search->flags.is_stale && search->best.address[0] != '\0');
}

enum cli_exit cli_snapshot_choose(const struct cli_flags *flags, const struct cli_caller *caller,
                                  struct cli_snapshot_source *ret_source) {
    struct search search = {.flags = *flags};
    uint64_t end_at_ms = clock_ms() + flags->timeout_ms;
    size_t count = cli_caller_count(caller);
    if (count == 1)
        (void)resolver_refresh(cli_caller_address(caller, 0), flags->timeout_ms / 2);
    if (count == 1 && cli_name_has_several_hosts(cli_caller_address(caller, 0)))
        count = NODES_PER_NAME;
    search.flags.timeout_ms = least(flags->timeout_ms, flags->timeout_ms / count + ATTEMPT_MS_MIN);
    ask_each(&search, caller);
    while (!is_settled(&search) && clock_ms() + ATTEMPT_MS_MIN < end_at_ms) {
        poll(NULL, 0, PAUSE_MS);
        ask_each(&search, caller);
    }
    bool has_responded = search.best.address[0] != '\0';
    if (search.best.is_current || (has_responded && flags->is_stale)) {
        *ret_source = search.best;
        return CLI_EXIT_OK;
    }
    cli_error("snapshot save: %s: %s: %s%s%s", search.asked, rpc_code_name(search.outcome.code),
              search.outcome.detail, cli_failure_hint(&search.outcome),
              has_responded ? "; no server is confirmed current, so nothing was saved. To save "
                              "data that may be outdated, add -consistency stale; if the "
                              "majority is lost, use `phalanx recover`"
                            : "");
    return cli_probe_exit(&search.outcome);
}
