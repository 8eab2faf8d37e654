/* Names the keys that a command will need, before it is applied. */
#include "kv/key_index.h"
#include "kv/txn.h"

/* Of keys in a span nobody knows yet how many there are: the first one is enough. */
static void expect_txn(struct kv_machine *m, const struct kv_txn *txn) {
    for (size_t i = 0; i < txn->compare_count; i++)
        kv__key_expect(m, txn->compares[i].span.key);
    for (size_t i = 0; i < txn->success_count; i++) {
        const struct kv_op *op = &txn->success[i];
        switch (op->kind) {
        case KV_OP_RANGE: kv__key_expect(m, op->range.span.key); break;
        case KV_OP_PUT: kv__key_expect(m, op->put.key); break;
        case KV_OP_DELETE: kv__key_expect(m, op->delete.span.key); break;
        case KV_OP_TXN: break; /* rare */
        }
    }
}

static void expect_keys_of(struct kv_machine *m, struct bytes encoded) {
    struct kv_txn txn;
    if (kv__txn_decode(encoded, &m->expected, &txn) == STATUS_OK)
        expect_txn(m, &txn);
    arena_clear(&m->expected);
}

void kv_machine_expect(struct kv_machine *m, struct bytes payload) {
    struct kv_command command;
    if (!m->view.base.ops->expect || kv__command_decode(payload, &command) != STATUS_OK)
        return;
    if (command.request.operation == KV_PUT || command.request.operation == KV_DELETE)
        kv__key_expect(m, command.request.key);
    else if (command.request.operation == KV_TXN)
        expect_keys_of(m, command.request.txn);
}
