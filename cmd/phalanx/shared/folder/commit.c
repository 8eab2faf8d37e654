#include "phalanx/shared/folder/commit.h"

#include <stdlib.h>

/* What a transaction borrows. */
struct request {
    struct kv_compare guards[CLI_BATCH_GUARDED_MAX];
    struct kv_op ops[CLI_BATCH_GUARDED_MAX];
    struct kv_op guarded[CLI_BATCH_GUARDED_MAX];
    struct kv_op lists[CLI_BATCH_LIST_OPS];
};

static struct kv_compare guard_of(const struct cli_write *write) {
    return (struct kv_compare){.span.key = write->key,
                               .target = KV_COMPARE_MOD,
                               .number = write->mod_revision};
}

static struct kv_op op_of(const struct cli_write *write, bool wants_previous) {
    if (write->is_delete)
        return (struct kv_op){KV_OP_DELETE, .delete = {{.key = write->key}, wants_previous}};
    return (struct kv_op){KV_OP_PUT, .put = {write->key, write->value, write->lease, wants_previous,
                                             .keeps_lease = write->keeps_lease}};
}

/* The caller frees the result. */
static struct request *request_new(const struct cli_commit *commit, bool wants_previous) {
    struct request *request = malloc(sizeof *request);
    CHECK(request != NULL && commit->count > 0 && commit->count <= CLI_BATCH_GUARDED_MAX);
    for (size_t i = 0; i < commit->count; i++) {
        request->guards[i] = guard_of(&commit->writes[i]);
        request->ops[i] = op_of(&commit->writes[i], wants_previous);
    }
    return request;
}

static enum cli_exit send_txn(struct cli_commit *commit, struct cli_caller *caller,
                              const struct kv_txn *txn, bool may_repeat) {
    const struct kv_request request = {.operation = KV_TXN};
    struct kv_response response;
    enum cli_exit end =
        cli_caller_etcd(caller, commit->command, &request, txn, may_repeat, &response);
    commit->has_conflict = end == CLI_EXIT_OK ? !response.result.is_success
                                              : cli_caller_code(caller) == RPC_OUT_OF_RANGE;
    if (end == CLI_EXIT_OK)
        commit->revision = response.revision;
    return end;
}

enum cli_exit cli_commit_one(struct cli_commit *commit, struct cli_caller *caller,
                             bool may_repeat) {
    CHECK(commit->count == 1 && !commit->is_preview);
    const struct kv_compare guard = guard_of(commit->writes);
    const struct kv_op op = op_of(commit->writes, false);
    return send_txn(commit, caller, &(struct kv_txn){&guard, 1, &op, .success_count = 1},
                    may_repeat);
}

/* ---- All or none ----------------------------------------------------------------------------- */

/* A failed guard would skip only its own list. So each failure branch has `refusal`. */
static struct kv_txn nest_all(struct request *request, size_t count, const struct kv_op *refusal) {
    struct kv_txn txn = cli_batch_nest(request->ops, count, request->lists);
    for (size_t i = 0; i < txn.success_count; i++) {
        struct kv_txn *list = &request->lists[i].txn;
        list->compares = &request->guards[i * CLI_BATCH_LIST_OPS];
        list->compare_count = list->success_count;
        list->failure = refusal;
        list->failure_count = 1;
    }
    txn.failure = refusal;
    txn.failure_count = 1;
    return txn;
}

#define FENCE_PARTS_MAX (CLI_FENCES_MAX * CLI_PLACE_PARTS_MAX)

struct fence_compares {
    struct kv_compare compares[FENCE_PARTS_MAX];
    size_t count;
    /* What their spans borrow. */
    struct cli_place parts[FENCE_PARTS_MAX];
    uint8_t span_ends[FENCE_PARTS_MAX][KEY_BYTES_MAX];
};

static void add_fence(struct fence_compares *f, const struct cli_fence *fence) {
    size_t end = f->count + cli_place_parts(fence->place, &f->parts[f->count]);
    for (; f->count < end; f->count++)
        f->compares[f->count] =
            (struct kv_compare){cli_place_span(&f->parts[f->count], f->span_ends[f->count]),
                                KV_COMPARE_MOD, KV_LESS, .number = fence->revision + 1};
}

enum cli_exit cli_commit_all(struct cli_commit *commit, struct cli_caller *caller,
                             const struct cli_fence *fences, size_t fence_count) {
    struct request *request = request_new(commit, false);
    /* A read of a future revision makes the server refuse the whole transaction. */
    const struct kv_op refusal = {KV_OP_RANGE, .range = {.span.key = commit->writes->key,
                                                         .revision = INT64_MAX}};
    struct kv_txn txn = nest_all(request, commit->count, &refusal);
    struct fence_compares unchanged = {0};
    CHECK(fence_count <= CLI_FENCES_MAX);
    for (size_t i = 0; i < fence_count; i++)
        add_fence(&unchanged, &fences[i]);
    txn.compares = unchanged.compares;
    txn.compare_count = unchanged.count;

    commit->bytes = kv_txn_size(&txn);
    commit->is_too_large = commit->bytes > LARGE_REQUEST_BYTES_MAX;
    enum cli_exit end = commit->is_too_large ? CLI_EXIT_ERROR : CLI_EXIT_OK;
    if (end == CLI_EXIT_OK && !commit->is_preview) {
        cli_caller_expect(caller, RPC_OUT_OF_RANGE);
        cli_caller_expect_too_large(caller);
        end = send_txn(commit, caller, &txn, true);
        commit->is_too_large = cli_caller_was_too_large(caller);
    }
    free(request);
    return end;
}

/* ---- Each by itself -------------------------------------------------------------------------- */

/* Each key has a nested transaction of its own. A preview reads the key in place of the write. */
static struct kv_txn nest_each(struct request *request, const struct cli_commit *commit,
                               bool wants_old_values) {
    for (size_t i = 0; i < commit->count; i++) {
        if (commit->is_preview)
            request->ops[i] = (struct kv_op){KV_OP_RANGE, .range.span.key = commit->writes[i].key};
        size_t op_count = !commit->is_preview || wants_old_values ? 1 : 0;
        request->guarded[i] =
            (struct kv_op){KV_OP_TXN, .txn = {&request->guards[i], 1, &request->ops[i], op_count}};
    }
    return cli_batch_nest(request->guarded, commit->count, request->lists);
}

enum cli_exit cli_commit_each(struct cli_commit *commit, struct cli_caller *caller,
                              bool wants_old_values, cli_write_visit *visit, void *context) {
    struct request *request = request_new(commit, wants_old_values);
    const struct kv_txn txn = nest_each(request, commit, wants_old_values);
    struct kv_response response = {0};
    if (commit->count > 1)
        cli_caller_expect_too_large(caller);
    enum cli_exit end = cli_batch_commit(caller, commit->command, &txn, &response);
    commit->is_too_large = cli_caller_was_too_large(caller);
    commit->revision = response.revision;
    for (size_t i = 0; end == CLI_EXIT_OK && i < commit->count; i++) {
        const struct kv_result *result =
            &response.result.results[i / CLI_BATCH_LIST_OPS].results[i % CLI_BATCH_LIST_OPS];
        struct cli_write write = commit->writes[i];
        if (result->result_count > 0 && result->results->item_count > 0)
            write.old_value = result->results->items->value;
        visit(context, &write, result->is_success);
    }
    free(request);
    return end;
}
