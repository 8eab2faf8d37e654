#include "phalanx/migration/guard.h"

#include "base/plant.h"

#include <stdlib.h>

/* If another client keeps writing the keys of a batch, its last try has no condition. */
#define GUARDED_TRIES_MAX 8

/* ---- The witness ----------------------------------------------------------------------------- */

/* After the witness has changed, which has ended all attempts that depend on it. */
static void drop_witness(struct cli_guard *guard) {
    free((void *)guard->witness.data);
    guard->witness = (struct bytes){0};
    guard->has_open_attempt = false;
}

void cli_guard_offer(struct cli_guard *guard, const struct kv_item *item) {
    if (guard->witness.len > 0)
        return;
    uint8_t *key = malloc(item->key.len);
    CHECK(key != NULL && item->mod_revision > 0);
    guard->witness = bytes_of(memcpy(key, item->key.data, item->key.len), item->key.len);
    guard->witness_revision = item->mod_revision;
    guard->witness_hash = cli_own_writes_hash(item->key, item->value);
}

static void offer_put(struct cli_guard *guard, const struct kv_op *op) {
    if (op->kind == KV_OP_PUT)
        cli_guard_offer(guard, &(struct kv_item){.key = op->put.key,
                                                 .value = op->put.value,
                                                 .mod_revision = guard->batch->revision});
}

/* After a batch was applied. A key stays the witness until it is deleted. */
static void update_witness(struct cli_guard *guard) {
    const struct cli_batch *batch = guard->batch;
    for (size_t i = 0; i < batch->op_count; i++) {
        if (bytes_equal(cli_batch_key_of(&batch->ops[i]), guard->witness)) {
            drop_witness(guard);
            offer_put(guard, &batch->ops[i]);
        }
    }
    for (size_t i = 0; i < batch->op_count; i++)
        offer_put(guard, &batch->ops[i]);
}

/* ---- Conditions ------------------------------------------------------------------------------ */

static struct kv_compare is_witness_unchanged(const struct cli_guard *guard) {
    return (struct kv_compare){.span.key = guard->witness,
                               .target = KV_COMPARE_MOD,
                               .relation = KV_EQUAL,
                               .number = guard->witness_revision};
}

static size_t make_conditions(const struct cli_guard *guard,
                              struct kv_compare ret_compares[static CLI_BATCH_FLAT_MAX]) {
    const struct cli_batch *batch = guard->batch;
    if (guard->witness.len > 0) {
        ret_compares[0] = is_witness_unchanged(guard);
        return 1;
    }
    /* A larger batch is nested, which leaves space for the conditions of only some keys. */
    size_t count = batch->op_count <= CLI_BATCH_FLAT_MAX ? batch->op_count : CLI_BATCH_LIST_OPS;
    for (size_t i = 0; i < count; i++)
        ret_compares[i] = (struct kv_compare){.span.key = cli_batch_key_of(&batch->ops[i]),
                                              .target = KV_COMPARE_MOD,
                                              .relation = KV_LESS,
                                              .number = batch->revision + 1};
    return count;
}

/* ---- Sending --------------------------------------------------------------------------------- */

struct commit {
    enum cli_exit end;
    bool is_applied;       /* the conditions held, in the attempt that got a response */
    bool has_open_attempt; /* some attempt got no response */
};

static struct commit commit(struct cli_guard *guard, const char *command,
                            const struct kv_txn *txn) {
    struct cli_batch *batch = guard->batch;
    struct kv_response response;
    struct commit result = {.end = cli_batch_commit(batch->caller, command, txn, &response)};
    result.has_open_attempt = result.end != CLI_EXIT_OK || cli_caller_was_retried(batch->caller);
    if (result.end == CLI_EXIT_OK)
        result.end = cli_batch_check_cluster(batch, &response);
    if (result.end != CLI_EXIT_OK)
        return result;
    if (cli_batch_has_changes(&response.result))
        cli_own_writes_add_revisions(guard->own, response.revision, response.revision);
    result.is_applied = response.result.is_success;
    if (!result.is_applied)
        drop_witness(guard);
    return result;
}

enum cli_exit cli_guard_fence(struct cli_guard *guard, const char *command) {
    if (!guard->has_open_attempt || PLANTED(no_fence))
        return CLI_EXIT_OK;
    CHECK(guard->witness.len > 0);
    const struct kv_compare is_unchanged = is_witness_unchanged(guard);
    const struct kv_op put = {KV_OP_PUT, .put = {.key = guard->witness,
                                                 .keeps_value = true,
                                                 .keeps_lease = true}};
    struct commit result =
        commit(guard, command, &(struct kv_txn){&is_unchanged, 1, &put, .success_count = 1});
    if (result.has_open_attempt)
        cli_own_writes_add_unacknowledged(guard->own, guard->witness_hash);
    if (result.is_applied) {
        guard->witness_revision = guard->batch->revision;
        guard->has_open_attempt = false;
    }
    return result.end;
}

static void note_open_attempt(struct cli_guard *guard) {
    const struct cli_batch *batch = guard->batch;
    guard->has_open_attempt = guard->witness.len > 0;
    for (const struct kv_op *op = batch->ops; op < batch->ops + batch->op_count; op++)
        if (op->kind == KV_OP_PUT)
            cli_own_writes_add_unacknowledged(guard->own,
                                              cli_own_writes_hash(op->put.key, op->put.value));
}

static struct commit try_batch(struct cli_guard *guard, const char *command, struct kv_txn txn,
                               bool has_conditions) {
    struct kv_compare compares[CLI_BATCH_FLAT_MAX];
    if (has_conditions && !PLANTED(no_condition)) {
        txn.compares = compares;
        txn.compare_count = make_conditions(guard, compares);
    }
    if (txn.compare_count > 0 || cli_batch_is_divisible(guard->batch))
        cli_caller_expect_too_large(guard->batch->caller);
    struct commit result = commit(guard, command, &txn);
    if (result.has_open_attempt)
        note_open_attempt(guard);
    return result;
}

/* A condition fails after an own attempt without a response, or after another client's write. The
 * batch is still wanted in both cases, so it is sent again with new conditions. */
static enum cli_exit send_batch(void *context, const char *command, const struct kv_txn *txn) {
    struct cli_guard *guard = context;
    struct commit result = {.end = cli_guard_fence(guard, command)};
    for (int tries = 0; result.end == CLI_EXIT_OK && !result.is_applied; tries++) {
        result = try_batch(guard, command, *txn, tries < GUARDED_TRIES_MAX);
        /* It may fit without conditions. */
        if (cli_caller_was_too_large(guard->batch->caller) && !cli_batch_is_divisible(guard->batch))
            result = try_batch(guard, command, *txn, false);
    }
    if (result.end != CLI_EXIT_OK)
        return result.end;
    update_witness(guard);
    return cli_guard_fence(guard, command);
}

void cli_guard_init(struct cli_guard *guard, struct cli_batch *batch, struct cli_own_writes *own) {
    *guard = (struct cli_guard){.batch = batch, .own = own};
    batch->sender = send_batch;
    batch->sender_context = guard;
}

void cli_guard_close(struct cli_guard *guard) {
    drop_witness(guard);
}
