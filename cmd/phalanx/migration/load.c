#include "phalanx/migration/load.h"

#include "phalanx/client/lease_calls.h"

#include <stdlib.h>

/* As many conditions as a nested transaction may have. */
#define SAMPLE_MAX CLI_BATCH_LIST_OPS

/* A lease that was about to end may do so before its keys arrive. It is then granted again, and
 * each time for this much longer. */
#define REGRANTS_MAX 3
#define REGRANT_MARGIN_S 5

struct cli_load {
    struct cli_batch *batch;
    bool is_write_only; /* the user may not read the keys */
    bool may_regrant;
    size_t lease_count;
    struct cli_lease_call leases[CLI_BATCH_OPS_MAX]; /* of the batch's puts */
    size_t put_count;
    struct kv_op puts[CLI_BATCH_OPS_MAX];     /* those of the batch that are still to be applied */
    int64_t mod_revisions[CLI_BATCH_OPS_MAX]; /* of their keys, as last read; 0: absent */
};

/* ---- After a failed condition ---------------------------------------------------------------- */

static enum cli_exit read_mod_revisions(struct cli_load *load, const char *command,
                                        int64_t revision) {
    struct kv_op *reads = calloc(load->put_count, sizeof *reads);
    CHECK(reads != NULL);
    for (size_t i = 0; i < load->put_count; i++)
        reads[i] = (struct kv_op){KV_OP_RANGE, .range = {.span.key = load->puts[i].put.key,
                                                         .revision = revision,
                                                         .is_keys_only = true}};
    struct kv_op lists[CLI_BATCH_LIST_OPS];
    const struct kv_txn txn = cli_batch_nest(reads, load->put_count, lists);
    const struct kv_request request = {.operation = KV_TXN};
    struct kv_response response;
    enum cli_exit end =
        cli_caller_etcd(load->batch->caller, command, &request, &txn, true, &response);
    free(reads);
    size_t count = 0;
    for (size_t i = 0; end == CLI_EXIT_OK && i < response.result.result_count; i++) {
        const struct kv_result *list = &response.result.results[i];
        for (size_t j = 0; j < list->result_count && count < load->put_count; j++)
            load->mod_revisions[count++] =
                list->results[j].item_count > 0 ? list->results[j].items->mod_revision : 0;
    }
    return end;
}

/* Drops all puts if that one revision has written all their keys. */
static enum cli_exit drop_if_applied_at(struct cli_load *load, const char *command,
                                        int64_t revision) {
    cli_caller_expect(load->batch->caller, RPC_OUT_OF_RANGE);
    enum cli_exit end = read_mod_revisions(load, command, revision);
    if (end != CLI_EXIT_OK)
        return cli_caller_code(load->batch->caller) == RPC_OUT_OF_RANGE ? CLI_EXIT_OK : end;
    for (size_t i = 0; i < load->put_count; i++)
        if (load->mod_revisions[i] != revision)
            return CLI_EXIT_OK;
    load->put_count = 0;
    return CLI_EXIT_OK;
}

/* Drops the puts of the keys that were written after `since`. The others may have been applied
 * too, and deleted by another client, which only the earliest of those revisions shows. */
static enum cli_exit drop_written(struct cli_load *load, const char *command, int64_t since) {
    enum cli_exit end = read_mod_revisions(load, command, 0);
    if (end != CLI_EXIT_OK)
        return end;
    int64_t earliest = INT64_MAX;
    size_t count = 0;
    for (size_t i = 0; i < load->put_count; i++) {
        if (load->mod_revisions[i] <= since)
            load->puts[count++] = load->puts[i];
        else if (load->mod_revisions[i] < earliest)
            earliest = load->mod_revisions[i];
    }
    load->put_count = count;
    return count > 0 && earliest < INT64_MAX ? drop_if_applied_at(load, command, earliest)
                                             : CLI_EXIT_OK;
}

/* ---- Sending --------------------------------------------------------------------------------- */

static struct kv_txn txn_of(const struct cli_load *load,
                            struct kv_op ret_lists[static CLI_BATCH_LIST_OPS]) {
    if (load->put_count > CLI_BATCH_FLAT_MAX)
        return cli_batch_nest(load->puts, load->put_count, ret_lists);
    return (struct kv_txn){.success = load->puts, .success_count = load->put_count};
}

static void expect_ended_lease(const struct cli_load *load) {
    if (load->may_regrant)
        cli_caller_expect(load->batch->caller, RPC_NOT_FOUND);
}

static enum cli_exit commit_once(struct cli_load *load, const char *command) {
    struct kv_op lists[CLI_BATCH_LIST_OPS];
    const struct kv_txn txn = txn_of(load, lists);
    const struct kv_request request = {.operation = KV_TXN};
    struct kv_response response;
    expect_ended_lease(load);
    if (cli_batch_is_divisible(load->batch))
        cli_caller_expect_too_large(load->batch->caller);
    enum cli_exit end =
        cli_caller_etcd(load->batch->caller, command, &request, &txn, false, &response);
    return end == CLI_EXIT_OK ? cli_batch_check_cluster(load->batch, &response) : end;
}

static enum cli_exit commit_if_unchanged(struct cli_load *load, const char *command, int64_t since,
                                         bool *ret_is_applied) {
    struct kv_op lists[CLI_BATCH_LIST_OPS];
    struct kv_compare sample[SAMPLE_MAX];
    struct kv_txn txn = txn_of(load, lists);
    txn.compares = sample;
    txn.compare_count = least(load->put_count, SAMPLE_MAX);
    for (size_t i = 0; i < txn.compare_count; i++)
        sample[i] =
            (struct kv_compare){.span.key =
                                    load->puts[i * load->put_count / txn.compare_count].put.key,
                                .target = KV_COMPARE_MOD,
                                .relation = KV_LESS,
                                .number = since + 1};
    struct kv_response response;
    expect_ended_lease(load);
    cli_caller_expect(load->batch->caller, RPC_PERMISSION_DENIED);
    cli_caller_expect_too_large(load->batch->caller);
    enum cli_exit end = cli_batch_commit(load->batch->caller, command, &txn, &response);
    *ret_is_applied = end == CLI_EXIT_OK && response.result.is_success;
    return end == CLI_EXIT_OK ? cli_batch_check_cluster(load->batch, &response) : end;
}

static enum cli_exit find_revision(struct cli_load *load, const char *command) {
    const struct kv_request request = {KV_RANGE, .range = {.span.key = load->puts[0].put.key,
                                                           .is_count_only = true}};
    struct kv_response response;
    cli_caller_expect(load->batch->caller, RPC_PERMISSION_DENIED);
    enum cli_exit end =
        cli_caller_etcd(load->batch->caller, command, &request, NULL, true, &response);
    return end == CLI_EXIT_OK ? cli_batch_check_cluster(load->batch, &response) : end;
}

/* The conditions only protect a repetition, so only a lost response may drop a put. If they fail
 * without one, nothing was applied, and the puts are sent once without them. That happens beside a
 * busy key, or after a read rule has given find_revision() an old revision. */
static enum cli_exit commit_guarded(struct cli_load *load, const char *command) {
    struct cli_batch *batch = load->batch;
    enum cli_exit end = batch->revision > 0 ? CLI_EXIT_OK : find_revision(load, command);
    while (end == CLI_EXIT_OK && load->put_count > 0) {
        int64_t since = batch->revision;
        bool is_applied;
        end = commit_if_unchanged(load, command, since, &is_applied);
        if (end != CLI_EXIT_OK || is_applied)
            return end;
        if (!cli_caller_was_retried(batch->caller))
            return commit_once(load, command);
        end = drop_written(load, command, since);
    }
    return end;
}

static enum cli_exit commit(struct cli_load *load, const char *command) {
    struct cli_caller *caller = load->batch->caller;
    if (!load->is_write_only) {
        enum cli_exit end = commit_guarded(load, command);
        load->is_write_only = cli_caller_code(caller) == RPC_PERMISSION_DENIED;
        bool may_fit_unguarded =
            cli_caller_was_too_large(caller) && !cli_batch_is_divisible(load->batch);
        if (!load->is_write_only && !may_fit_unguarded)
            return end;
    }
    return commit_once(load, command);
}

static enum cli_exit grant_leases(struct cli_load *load, const char *command, int64_t margin_s) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t next = 0; next < load->lease_count && end == CLI_EXIT_OK;) {
        struct cli_lease_calls calls = {.operation = KV_LEASE_GRANT};
        for (; next < load->lease_count && calls.count < CLI_LEASE_CALLS_MAX; next++) {
            calls.list[calls.count] = load->leases[next];
            calls.list[calls.count++].ttl_s += margin_s;
        }
        end = cli_lease_calls_run(&calls, load->batch->caller, command);
    }
    return end;
}

static enum cli_exit send_batch(void *context, const char *command, const struct kv_txn *txn) {
    (void)txn;
    struct cli_load *load = context;
    load->put_count = load->batch->op_count;
    memcpy(load->puts, load->batch->ops, load->put_count * sizeof *load->puts);
    enum cli_exit end;
    int64_t regrants = 0;
    do {
        load->may_regrant = regrants < REGRANTS_MAX;
        end = grant_leases(load, command, regrants++ * REGRANT_MARGIN_S);
        if (end == CLI_EXIT_OK)
            end = commit(load, command);
    } while (load->may_regrant && cli_caller_code(load->batch->caller) == RPC_NOT_FOUND);
    return end;
}

/* ---- Adding ---------------------------------------------------------------------------------- */

enum cli_exit cli_load_put(struct cli_load *load, const struct kv_op *put, int64_t ttl_s) {
    enum cli_exit end = cli_batch_add(load->batch, put, 1);
    if (load->batch->op_count == 1) /* the put has begun a batch */
        load->lease_count = 0;
    if (end != CLI_EXIT_OK || put->put.lease == 0)
        return end;
    for (size_t i = 0; i < load->lease_count; i++)
        if (load->leases[i].id == put->put.lease)
            return CLI_EXIT_OK;
    CHECK(load->lease_count < load->batch->op_count);
    load->leases[load->lease_count++] =
        (struct cli_lease_call){.id = put->put.lease, .ttl_s = ttl_s, .may_exist = true};
    return CLI_EXIT_OK;
}

struct cli_load *cli_load_new(struct cli_batch *batch) {
    struct cli_load *load = calloc(1, sizeof *load);
    CHECK(load != NULL);
    load->batch = batch;
    batch->sender = send_batch;
    batch->sender_context = load;
    return load;
}

void cli_load_free(struct cli_load *load) {
    free(load);
}
