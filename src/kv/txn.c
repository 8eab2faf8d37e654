/* Drives the passes of a transaction (txn_plan.h). */
#include "kv/txn.h"

#include "base/plant.h"
#include "kv/task.h"

/* Tombstones that a transaction outside the log may step over. It cannot pause for the flush that
 * would remove them. */
#define READ_SKIPPED_MAX ((uint64_t)1 << 21)

/* ---- Passes -------------------------------------------------------------------------------- */

static enum status visit(struct kv_plan *plan, struct kv_node *node) {
    switch (plan->pass) {
    case KV_PASS_DECIDE: return kv__txn_decide(plan, node);
    case KV_PASS_ADMIT: return kv__txn_admit(plan, node);
    case KV_PASS_EXECUTE: return kv__txn_execute(plan, node);
    case KV_PASS_DONE: break;
    }
    CHECK(!"a pass");
}

/* Does the next piece of work. */
static enum status advance(struct kv_plan *plan) {
    struct kv_node *node = &plan->nodes[plan->next];
    enum status status = kv__node_reach(node) ? visit(plan, node) : STATUS_OK;
    if (status != STATUS_OK)
        return status == STATUS_BUSY ? STATUS_OK : status;
    plan->progress = (struct kv_node_progress){0};
    if (++plan->next == plan->node_count) {
        plan->next = 0;
        plan->pass++;
    }
    return STATUS_OK;
}

static bool is_before(const struct kv_plan *plan, enum kv_pass pass) {
    return plan->pass < pass && plan->problem == KV_PROBLEM_NONE;
}

static void respond(const struct kv_plan *plan, struct kv_response *response) {
    if (plan->problem != KV_PROBLEM_NONE) {
        *response = kv__problem_response(plan->problem);
    } else if (plan->skips_reads) {
        response->status = STATUS_ABORTED;
        response->detail = "the transaction was applied, but its response is too large";
    } else {
        response->result = plan->result;
    }
}

/* A malformed transaction is no reason for all nodes to stop. */
static enum status refuse_malformed(enum status status, struct kv_response *ret_response) {
    if (status != STATUS_CORRUPT)
        return status;
    *ret_response = (struct kv_response){.status = STATUS_INVALID,
                                         .is_not_applied = true,
                                         .detail = "txn: not a transaction"};
    return STATUS_OK;
}

/* ---- From the log -------------------------------------------------------------------------- */

/* A small transaction never pauses, and so copies neither its payload nor its results. */
static enum status begin(struct kv_machine *m, struct kv_task *task) {
    const struct kv_request *request = &task->command.request;
    enum status status = kv__plan_new(m, request->txn, &task->memory, &task->plan);
    if (status != STATUS_OK || !task->plan->may_be_large)
        m->pause_at_work = 0;
    if (m->pause_at_work == 0 || task->owns_payload)
        return status;
    status = kv__task_own_payload(task);
    return status == STATUS_OK ? kv__plan_new(m, request->txn, &task->memory, &task->plan) : status;
}

enum status kv__txn_apply(struct kv_machine *m, struct kv_task *task) {
    enum status status = task->plan ? STATUS_OK : begin(m, task);
    if (status != STATUS_OK)
        return refuse_malformed(status, &task->response);
    struct kv_plan *plan = task->plan;
    plan->changes = &task->changes;
    plan->has_budget = task->command.request.has_budget;
    while (status == STATUS_OK && is_before(plan, KV_PASS_DONE))
        status = kv__machine_should_pause(m) ? STATUS_BUSY : advance(plan);
    if (PLANTED(half_txn) && plan->problem != KV_PROBLEM_NONE && plan->node_count > 1)
        status = kv__txn_execute(plan, &plan->nodes[1]);
    if (status == STATUS_OK)
        respond(plan, &task->response);
    return status;
}

/* ---- Outside the log ----------------------------------------------------------------------- */

static enum status run_until(struct kv_machine *m, struct bytes bytes, enum kv_pass end,
                             struct kv_response *response) {
    struct kv_changes changes = kv__changes_begin(m);
    uint64_t skipped_max = m->view.skipped + READ_SKIPPED_MAX;
    struct kv_plan *plan;
    enum status status = kv__plan_new(m, bytes, &m->results, &plan);
    if (status != STATUS_OK)
        return refuse_malformed(status, response);
    plan->changes = &changes;
    plan->has_budget = true;
    plan->is_read = end == KV_PASS_DONE;
    while (status == STATUS_OK && is_before(plan, end))
        status = m->view.skipped > skipped_max ? STATUS_OVERLOAD : advance(plan);
    if (status == STATUS_OK)
        respond(plan, response);
    plan->changes = NULL;
    kv__plan_close(plan);
    return status;
}

enum status kv__txn_read(struct kv_machine *m, struct bytes bytes,
                         struct kv_response *ret_response) {
    return run_until(m, bytes, KV_PASS_DONE, ret_response);
}

bool kv_machine_is_over_budget(struct kv_machine *m, const struct kv_request *request) {
    struct kv_response response = {0};
    arena_clear(&m->results);
    arena_clear(&m->scratch);
    enum status status = kv__permission_check(m, request, &response);
    if (status == STATUS_OK && response.problem == KV_PROBLEM_NONE)
        status = run_until(m, request->txn, KV_PASS_EXECUTE, &response);
    return status == STATUS_OK && response.problem == KV_PROBLEM_TOO_MANY_KEYS;
}
