#include "kv/tally.h"

/* As in etcd, compares count as ranges, and one operation alone is no transaction. */
static void tally_txn(struct kv_tally *tally, const struct kv_plan *plan) {
    size_t operations = 0;
    for (size_t i = 0; i < plan->node_count; i++) {
        const struct kv_op *op = plan->nodes[i].op;
        if (!plan->nodes[i].is_taken)
            continue;
        tally->puts += op->kind == KV_OP_PUT;
        tally->deletes += op->kind == KV_OP_DELETE;
        tally->ranges += op->kind == KV_OP_TXN ? op->txn.compare_count : op->kind == KV_OP_RANGE;
        operations += op->kind != KV_OP_TXN;
    }
    tally->txns += operations > 1;
}

void kv__tally(struct kv_machine *m, const struct kv_task *task) {
    enum kv_operation operation = task->command.request.operation;
    if (task->response.status != STATUS_OK)
        return;
    m->tally.puts += operation == KV_PUT;
    m->tally.deletes += operation == KV_DELETE;
    if (operation == KV_TXN && task->plan)
        tally_txn(&m->tally, task->plan);
    if (operation == KV_LEASE_REVOKE) {
        uint64_t keys = task->before.key_count - m->meta.key_count;
        m->tally.deletes += keys;
        m->tally.txns += keys > 1;
    }
}

struct kv_tally kv_machine_tally(const struct kv_machine *m) {
    return m->tally;
}
