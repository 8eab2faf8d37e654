/* Prints the writes in a stopped node's log, in order, as the JSON of etcd's model.EtcdRequest.
 * It knows only what etcd's robustness traffic sends.
 *
 *   print_log DATA_DIR */
#include "base/json.h"
#include "kv/txn.h"
#include "store/store.h"

static void print_operation(struct json *j, const struct kv_op *op) {
    json_open(j, NULL, '{');
    switch (op->kind) {
    case KV_OP_RANGE:
        json_text(j, "Type", "range-operation");
        json_open(j, "Range", '{');
        json_bytes(j, "Start", op->range.span.key);
        json_bytes(j, "End", op->range.span.end);
        json_i64(j, "Limit", op->range.limit);
        json_bool(j, "KeysOnly", op->range.is_keys_only);
        break;
    case KV_OP_PUT:
        json_text(j, "Type", "put-operation");
        json_open(j, "Put", '{');
        json_bytes(j, "Key", op->put.key);
        json_i64(j, "LeaseID", op->put.lease);
        json_open(j, "Value", '{');
        json_bytes(j, "Value", op->put.value);
        json_close(j, '}');
        break;
    case KV_OP_DELETE:
        CHECK(op->delete.span.end.len == 0);
        json_text(j, "Type", "delete-operation");
        json_open(j, "Delete", '{');
        json_bytes(j, "Key", op->delete.span.key);
        break;
    case KV_OP_TXN: CHECK(false);
    }
    json_close(j, '}');
    json_close(j, '}');
}

static void print_operations(struct json *j, const char *name, const struct kv_op *ops,
                             size_t count) {
    json_open(j, name, '[');
    for (size_t i = 0; i < count; i++)
        print_operation(j, &ops[i]);
    json_close(j, ']');
}

static void print_compare(struct json *j, const struct kv_compare *compare) {
    bool is_version = compare->target == KV_COMPARE_VERSION;
    CHECK(compare->relation == KV_EQUAL && (is_version || compare->target == KV_COMPARE_MOD));
    json_open(j, NULL, '{');
    json_bytes(j, "Key", compare->span.key);
    json_i64(j, is_version ? "ExpectedVersion" : "ExpectedRevision", compare->number);
    json_close(j, '}');
}

static void print_txn(struct json *j, struct bytes encoded) {
    struct arena arena = {0};
    struct kv_txn txn;
    CHECK(kv__txn_decode(encoded, &arena, &txn) == STATUS_OK);
    json_open(j, "Conditions", '[');
    for (size_t i = 0; i < txn.compare_count; i++)
        print_compare(j, &txn.compares[i]);
    json_close(j, ']');
    print_operations(j, "OperationsOnSuccess", txn.success, txn.success_count);
    print_operations(j, "OperationsOnFailure", txn.failure, txn.failure_count);
    arena_close(&arena);
}

/* The model's type of request, and the field that holds it. Other commands change no key. */
static const struct {
    enum kv_operation operation;
    const char *type;
    const char *field;
} kinds[] = {
    {KV_TXN, "txn", "Txn"},
    {KV_COMPACT, "compact", "Compact"},
    {KV_LEASE_GRANT, "leaseGrant", "LeaseGrant"},
    {KV_LEASE_REVOKE, "leaseRevoke", "LeaseRevoke"},
};

static void print_request(const struct kv_request *request, const char *type, const char *field) {
    struct text_writer w = text_writer_to(stdout);
    struct json j = {.w = &w};
    json_open(&j, NULL, '{');
    json_text(&j, "Type", type);
    json_open(&j, field, '{');
    if (request->operation == KV_TXN)
        print_txn(&j, request->txn);
    else if (request->operation == KV_COMPACT)
        json_i64(&j, "Revision", request->revision);
    else
        json_i64(&j, "LeaseID", request->lease);
    json_close(&j, '}');
    json_close(&j, '}');
    text_put(&w, "\n");
}

static enum status print_entry(void *context, const struct raft_entry *entry) {
    struct kv_command command;
    (void)context;
    if (entry->type != RAFT_ENTRY_COMMAND)
        return STATUS_OK;
    enum status status = kv__command_decode(entry->payload, &command);
    for (size_t i = 0; status == STATUS_OK && i < sizeof kinds / sizeof kinds[0]; i++)
        if (command.request.operation == kinds[i].operation)
            print_request(&command.request, kinds[i].type, kinds[i].field);
    return status;
}

int main(int argc, char **argv) {
    struct store_directory *directory;
    struct store_log *log;
    struct store_log_summary summary;
    if (argc != 2 || store_directory_open(argv[1], &directory) != STATUS_OK) {
        (void)fputs("usage: print_log DATA_DIR, of a node that is stopped\n", stderr);
        return 2;
    }
    const struct store_log_options options = {.default_name = "node"};
    CHECK(store_log_open(directory, &options, &log, &summary) == STATUS_OK);
    CHECK(summary.first_index == 1);
    CHECK(store_log_read(log, 1, summary.last_index, print_entry, NULL) == STATUS_OK);
    store_log_close(log);
    store_directory_close(directory);
    return fflush(stdout) == 0 ? 0 : 1;
}
