#include "phalanx/client/batch.h"

#include "os/clock.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

_Static_assert(CLI_BATCH_OPS_MAX == CLI_BATCH_LIST_OPS * CLI_BATCH_LIST_OPS,
               "two levels are enough");
_Static_assert(CLI_BATCH_GUARDED_MAX + CLI_BATCH_LIST_OPS <= CLI_BATCH_OPS_MAX,
               "a third level fits");

/* What a request needs for an operation besides its strings, at most. */
#define OP_BYTES ((size_t)64)

struct cli_batch *cli_batch_new(struct cli_caller *caller, const char *command,
                                struct cli_progress *progress) {
    struct cli_batch *batch = calloc(1, sizeof *batch);
    CHECK(batch != NULL);
    batch->caller = caller;
    batch->command = command;
    batch->progress = progress;
    return batch;
}

struct bytes cli_batch_key_of(const struct kv_op *op) {
    CHECK(op->kind == KV_OP_PUT || op->kind == KV_OP_DELETE);
    return op->kind == KV_OP_PUT ? op->put.key : op->delete.span.key;
}

static struct bytes value_of(const struct kv_op *op) {
    return op->kind == KV_OP_PUT ? op->put.value : bytes_of(NULL, 0);
}

static size_t bytes_in(const struct kv_op *ops, size_t count) {
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += cli_batch_key_of(&ops[i]).len + value_of(&ops[i]).len;
    return bytes;
}

static int compare_keys(const void *a, const void *b) {
    return bytes_compare(cli_batch_key_of(a), cli_batch_key_of(b));
}

static void keep_op(void *op) {
    (void)op;
}

static void drop_first(struct cli_batch *batch, size_t count) {
    tdestroy(batch->keys, keep_op);
    batch->keys = NULL;
    batch->bytes -= bytes_in(batch->ops, count);
    for (size_t i = 0; i < count; i++)
        free((void *)cli_batch_key_of(&batch->ops[i]).data);
    batch->op_count -= count;
    memmove(batch->ops, batch->ops + count, batch->op_count * sizeof *batch->ops);
    memmove(batch->is_joined, batch->is_joined + count, batch->op_count * sizeof *batch->is_joined);
}

void cli_batch_discard(struct cli_batch *batch) {
    drop_first(batch, batch->op_count);
    batch->has_queued = false;
}

void cli_batch_free(struct cli_batch *batch) {
    if (batch == NULL)
        return;
    cli_batch_discard(batch);
    free(batch);
}

bool cli_is_queued(struct bytes key, int64_t lease) {
    char number[17];
    size_t len = (size_t)snprintf(number, sizeof number, "%" PRIx64, (uint64_t)lease);
    return lease != 0 && key.len > len && memcmp(key.data + key.len - len, number, len) == 0;
}

/* ---- Sending --------------------------------------------------------------------------------- */

struct kv_txn cli_batch_nest(const struct kv_op *ops, size_t count,
                             struct kv_op ret_lists[static CLI_BATCH_LIST_OPS]) {
    struct kv_txn txn = {.success = ret_lists};
    CHECK(count <= CLI_BATCH_OPS_MAX);
    for (size_t first = 0; first < count; first += CLI_BATCH_LIST_OPS)
        ret_lists[txn.success_count++] = (struct kv_op){
            .kind = KV_OP_TXN,
            .txn = {.success = &ops[first],
                    .success_count = least(count - first, CLI_BATCH_LIST_OPS)},
        };
    return txn;
}

enum cli_exit cli_batch_commit(struct cli_caller *caller, const char *command,
                               const struct kv_txn *txn, struct kv_response *ret_response) {
    const struct kv_request request = {.operation = KV_TXN};
    struct node_status status = {.version_count = UINT64_MAX};
    for (bool is_freeing = true;;) {
        uint64_t versions = status.version_count;
        cli_caller_expect(caller, is_freeing ? RPC_RESOURCE_EXHAUSTED : RPC_OK);
        enum cli_exit end = cli_caller_etcd(caller, command, &request, txn, true, ret_response);
        if (!is_freeing || cli_caller_code(caller) != RPC_RESOURCE_EXHAUSTED ||
            cli_caller_was_too_large(caller))
            return end;
        cli_caller_expect(caller, RPC_UNIMPLEMENTED); /* by etcd */
        is_freeing = cli_caller_status(caller, command, &status) == CLI_EXIT_OK &&
                     status.version_count < versions && status.version_count > status.key_count;
    }
}

bool cli_batch_has_changes(const struct kv_result *result) {
    for (size_t i = 0; i < result->result_count; i++)
        if (cli_batch_has_changes(&result->results[i]))
            return true;
    return result->kind == KV_OP_PUT || (result->kind == KV_OP_DELETE && result->count > 0);
}

enum cli_exit cli_batch_check_cluster(struct cli_batch *batch, const struct kv_response *response) {
    uint64_t id = response->cluster_id;
    batch->has_changed_cluster = batch->cluster_id != 0 && id != batch->cluster_id;
    if (batch->has_changed_cluster) {
        cli_error("%s: the target has changed from cluster %016" PRIx64 " to %016" PRIx64
                  ", and each may have a part of the keys; check -addr, and import again",
                  batch->command, batch->cluster_id, id);
        return CLI_EXIT_ERROR;
    }
    int64_t before = response->revision - (cli_batch_has_changes(&response->result) ? 1 : 0);
    if (before < batch->revision) {
        batch->has_changed_cluster = true;
        cli_error("%s: the target has gone back from revision %" PRId64 " to %" PRId64
                  ", as after a restore, so keys may be missing; import again",
                  batch->command, batch->revision, before);
        return CLI_EXIT_ERROR;
    }
    batch->cluster_id = id;
    batch->revision = response->revision;
    return CLI_EXIT_OK;
}

bool cli_batch_is_divisible(const struct cli_batch *batch) {
    for (size_t i = 1; i < batch->op_count; i++)
        if (!batch->is_joined[i])
            return true;
    return false;
}

/* All operations, unless the server has refused so many. What belongs together stays together. */
static size_t fitting_count(const struct cli_batch *batch) {
    size_t count = 0, bytes = 0;
    for (size_t end = 1; end <= batch->op_count; end++) {
        bytes += bytes_in(&batch->ops[end - 1], 1);
        if (count > 0 && bytes > cli_pace_bytes(&batch->pace))
            break;
        if (end == batch->op_count || !batch->is_joined[end])
            count = end;
    }
    return count;
}

static enum cli_exit call_sender(struct cli_batch *batch) {
    char command[96];
    (void)snprintf(command, sizeof command, "%s: after %" PRIu64 " keys", batch->command,
                   batch->sent);
    struct kv_op lists[CLI_BATCH_LIST_OPS];
    struct kv_txn txn = {.success = batch->ops, .success_count = batch->op_count};
    if (batch->op_count > CLI_BATCH_FLAT_MAX)
        txn = cli_batch_nest(batch->ops, batch->op_count, lists);
    return batch->sender(batch->sender_context, command, &txn);
}

/* The sender sees only these operations. They stay in the batch if they have to be divided. */
static enum cli_exit send_first(struct cli_batch *batch, size_t count) {
    size_t all_count = batch->op_count, bytes = bytes_in(batch->ops, count);
    uint64_t sent_at_ms = clock_ms();
    batch->op_count = count;
    enum cli_exit end = call_sender(batch);
    bool must_divide = end != CLI_EXIT_OK && cli_caller_was_too_large(batch->caller) &&
                       cli_batch_is_divisible(batch);
    batch->op_count = all_count;
    if (must_divide)
        batch->pace.refused_bytes = bytes;
    if (end != CLI_EXIT_OK)
        return must_divide ? CLI_EXIT_OK : end;
    cli_pace_note_sent(&batch->pace, bytes, clock_ms() - sent_at_ms);
    batch->sent += count;
    cli_progress_add(batch->progress, count, bytes);
    drop_first(batch, count);
    return CLI_EXIT_OK;
}

enum cli_exit cli_batch_send(struct cli_batch *batch) {
    enum cli_exit end = CLI_EXIT_OK;
    while (end == CLI_EXIT_OK && batch->op_count > 0)
        end = send_first(batch, fitting_count(batch));
    cli_batch_discard(batch);
    return end;
}

/* ---- Adding ---------------------------------------------------------------------------------- */

static bool has_queued(const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (ops[i].kind == KV_OP_PUT && cli_is_queued(ops[i].put.key, ops[i].put.lease))
            return true;
    return false;
}

/* Whether they may share the transaction of what was added before. A transaction changes a key
 * once; and all that it creates has one revision, which two places in a queue must not have. */
static bool fits(const struct cli_batch *batch, const struct kv_op *ops, size_t count) {
    if (batch->op_count == 0)
        return true;
    if (batch->op_count + count > CLI_BATCH_OPS_MAX ||
        batch->bytes + bytes_in(ops, count) > cli_pace_bytes(&batch->pace) ||
        (batch->has_queued && has_queued(ops, count)))
        return false;
    for (size_t i = 0; i < count; i++)
        if (tfind(&ops[i], &batch->keys, compare_keys) != NULL)
            return false;
    return true;
}

static void append(struct cli_batch *batch, const struct kv_op *op) {
    struct bytes key = cli_batch_key_of(op), value = value_of(op);
    uint8_t *memory = malloc(key.len + value.len + 1);
    CHECK(memory != NULL && batch->op_count < CLI_BATCH_OPS_MAX);
    memcpy(memory, key.data, key.len);
    if (value.len > 0)
        memcpy(memory + key.len, value.data, value.len);
    struct kv_op *copy = &batch->ops[batch->op_count++];
    *copy = *op;
    if (op->kind == KV_OP_PUT) {
        copy->put.key = bytes_of(memory, key.len);
        copy->put.value = bytes_of(memory + key.len, value.len);
    } else {
        copy->delete.span.key = bytes_of(memory, key.len);
    }
    batch->bytes += key.len + value.len;
    CHECK(tsearch(copy, &batch->keys, compare_keys) != NULL);
}

static bool fits_request(const struct kv_op *ops, size_t count) {
    return count == 1 || (count <= CLI_BATCH_OPS_MAX &&
                          bytes_in(ops, count) + count * OP_BYTES <= REQUEST_BYTES_MAX);
}

enum cli_exit cli_batch_add(struct cli_batch *batch, const struct kv_op *ops, size_t count) {
    if (count > 1 && !fits_request(ops, count)) {
        enum cli_exit end = cli_batch_add(batch, ops, count / 2);
        return end == CLI_EXIT_OK ? cli_batch_add(batch, ops + count / 2, count - count / 2) : end;
    }
    enum cli_exit end = fits(batch, ops, count) ? CLI_EXIT_OK : cli_batch_send(batch);
    for (size_t i = 0; end == CLI_EXIT_OK && i < count; i++) {
        batch->is_joined[batch->op_count] = i > 0;
        append(batch, &ops[i]);
    }
    batch->has_queued |= end == CLI_EXIT_OK && has_queued(ops, count);
    return end;
}
