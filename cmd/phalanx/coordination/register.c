/* register: keeps a key while a command runs and its check passes. The key is only ever removed by
 * revoking its lease, which spares a key that a successor has written since. */
#include "os/clock.h"
#include "phalanx/client/wait.h"
#include "phalanx/commands.h"
#include "phalanx/coordination/keeper.h"
#include "phalanx/output/output.h"

#include <poll.h>

/* The pause between two checks. */
#define INTERVAL_MS 1000

struct registration {
    const struct cli_invocation *invocation;
    struct cli_caller *caller;
    struct cli_keeper *keeper;
    struct cli_job_options job;
    struct kv_put put;
    /* The revision at the start; 0: not known yet. A key that is no newer belongs to a predecessor,
     * and is replaced. A newer one belongs to a successor. */
    int64_t started;
    const char *problem; /* the last one reported; NULL: none */
    bool is_healthy;     /* by the last check */
    uint64_t check_at_ms;
};

static void report(struct registration *r, const char *problem) {
    if (problem != r->problem)
        cli_error("register: %s: %s", r->invocation->arguments[0],
                  problem ? problem : "registered");
    r->problem = problem;
}

static bool passes_check(const struct registration *r) {
    const struct cli_flags *flags = r->invocation->flags;
    if (flags->check == NULL)
        return true;
    struct cli_job_options check = r->job;
    check.gets_sockets = false;
    check.words =
        (const char *const[]){"/bin/sh", "-c",         "eval \"$1\" </dev/null >/dev/null",
                              "check",   flags->check, NULL};
    check.kill_at_ms = clock_ms() + cli_keeper_ttl_ms(flags, false);
    struct cli_job *job = cli_job_start(&check);
    if (job == NULL)
        return false;
    struct cli_job_result result = cli_job_finish(job);
    return result.status == 0 && !result.is_overdue;
}

static void run_check_if_due(struct registration *r) {
    if (clock_ms() < r->check_at_ms)
        return;
    r->is_healthy = passes_check(r);
    r->check_at_ms = clock_ms() + INTERVAL_MS;
}

/* Checks run while the watch stays open. */
static bool has_failed_check(void *context) {
    struct registration *r = context;
    run_check_if_due(r);
    return !r->is_healthy;
}

/* Puts the key if it was last written before `revision`. An absent key counts as written at 0. */
static enum cli_exit put_if_older(struct registration *r, int64_t revision,
                                  struct kv_response *ret_response) {
    const struct kv_compare is_older = {.span.key = r->put.key,
                                        .target = KV_COMPARE_MOD,
                                        .relation = KV_LESS,
                                        .number = revision};
    const struct kv_op put = {KV_OP_PUT, .put = r->put};
    const struct kv_txn txn = {&is_older, 1, &put, .success_count = 1};
    return cli_caller_etcd(r->caller, "register", &(struct kv_request){.operation = KV_TXN}, &txn,
                           true, ret_response);
}

/* Reads the revision with a put that never applies, but that needs the same permissions. */
static enum cli_exit begin(struct registration *r) {
    struct kv_response response;
    enum cli_exit end = put_if_older(r, 0, &response);
    r->started = end == CLI_EXIT_OK ? response.revision : 0;
    return end;
}

/* Puts the key if necessary, or else waits until it changes or a check fails. */
static enum cli_exit maintain(struct registration *r) {
    const struct kv_request get = {.operation = KV_RANGE, .range.span.key = r->put.key};
    struct kv_response response;
    enum cli_exit end = cli_keeper_lease(r->keeper, r->caller, &r->put.lease);
    if (end == CLI_EXIT_OK)
        end = cli_caller_etcd(r->caller, "register", &get, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (response.revision < r->started) /* after a restore, every key would count as older */
        r->started = response.revision;
    const struct kv_item *item = response.result.item_count > 0 ? response.result.items : NULL;
    if (item && item->lease == r->put.lease) {
        report(r, NULL);
    } else if (item && item->mod_revision > r->started) {
        report(r, "another client has written the key: waiting until it is deleted");
    } else {
        cli_caller_expect(r->caller, RPC_NOT_FOUND);
        end = put_if_older(r, r->started + 1, &response);
        if (end == CLI_EXIT_OK)
            return end; /* the next read shows whose key it is */
    }
    if (end == CLI_EXIT_NOT_FOUND) {
        cli_keeper_release(r->keeper, r->caller);
        report(r, "the lease was lost: registering again");
        return CLI_EXIT_OK;
    }
    if (end != CLI_EXIT_OK)
        return end;
    struct cli_wait wait = {{r->put.key, .from = response.revision + 1},
                            has_failed_check,
                            .context = r};
    end = cli_wait_for(r->caller, "register", &wait);
    if (!wait.is_reread) /* after an event, check before the key is put again */
        r->check_at_ms = 0;
    return end;
}

/* An outage does not keep the service from starting, but a refusal does. */
static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct registration *r = context;
    r->caller = caller;
    cli_caller_hurry(caller); /* requests delay the service's start, and its checks */
    cli_caller_set_use(caller, RPC_USE_WATCHES);
    r->keeper = cli_keeper_new(r->invocation, caller, false);
    enum cli_exit end = begin(r);
    if (end != CLI_EXIT_OK && !cli_exit_is_outage(end))
        cli_keeper_exit(r->keeper, caller, end);
    r->job.environment = cli_environment_new((char *const[]){NULL}, 0);
    cli_keeper_start(r->keeper, caller, r->job);
    for (;;) { /* the keeper ends the process */
        run_check_if_due(r);
        bool has_failed =
            r->is_healthy && (cli_caller_is_backing_off(caller) ||
                              (r->started == 0 ? begin(r) : maintain(r)) != CLI_EXIT_OK);
        if (!r->is_healthy) {
            cli_keeper_release(r->keeper, caller);
            report(r, "not registered, because the check fails");
        }
        if (!r->is_healthy || has_failed)
            (void)poll(NULL, 0, INTERVAL_MS);
    }
}

enum cli_exit cli_run_register(const struct cli_invocation *invocation) {
    const char *const *words = invocation->arguments;
    if (words[0][0] == '\0')
        return CLI_USAGE("register: KEY must not be empty");
    if (invocation->flags->dashes_at > 1 && invocation->flags->dashes_at != 3)
        return CLI_USAGE("register: give exactly KEY and VALUE before --");
    struct registration r = {.invocation = invocation,
                             .job = {words + 2, .blocked = cli_signals_hold(),
                                     .gets_sockets = true},
                             .put = {.key = bytes_of_text(words[0]),
                                     .value = bytes_of_text(words[1])}};
    return cli_caller_run(invocation->flags, run, &r);
}
