#include "phalanx/client/denial.h"

#include "phalanx/client/messages.h"

#include <inttypes.h>

#define SHOWN_SPANS_MAX 3 /* for each permission */

/* The keys that need one of the two permissions. */
struct spans {
    struct failure shown;
    size_t count;
};

struct needs {
    struct spans read, write;
};

static void add(struct spans *spans, const struct failure *name) {
    if (strstr(spans->shown.text, name->text) == NULL && spans->count++ < SHOWN_SPANS_MAX)
        failure_print(&spans->shown, "%s%s%s", spans->shown.text, spans->count > 1 ? ", " : "",
                      name->text);
}

static void add_span(struct spans *spans, struct bytes key, struct bytes end) {
    uint8_t memory[KEY_BYTES_MAX];
    struct failure name = {0};
    const struct bytes zero = bytes_of("", 1);
    if (end.len == 0)
        failure_print(&name, "the key %s", cli_quote_key(key).text);
    else if (bytes_equal(end, zero) && bytes_compare(key, zero) <= 0)
        failure_print(&name, "all keys");
    else if (bytes_equal(end, zero))
        failure_print(&name, "all keys from %s on", cli_quote_key(key).text);
    else if (key.len <= sizeof memory && bytes_equal(end, kv_prefix_span(key, memory).end))
        failure_print(&name, "the prefix %s", cli_quote_key(key).text);
    else
        failure_print(&name, "the keys from %s to %s", cli_quote_key(key).text,
                      cli_quote_key(end).text);
    add(spans, &name);
}

static void add_lease(struct spans *spans, int64_t lease) {
    struct failure name = {0};
    failure_print(&name, "all keys of the lease %" PRIx64, (uint64_t)lease);
    if (lease != 0)
        add(spans, &name);
}

static void add_write(struct needs *needs, struct kv_span span, bool reads_too) {
    add_span(&needs->write, span.key, span.end);
    if (reads_too)
        add_span(&needs->read, span.key, span.end);
}

static void add_txn(struct needs *needs, const struct kv_txn *txn) {
    for (size_t i = 0; i < txn->compare_count; i++)
        add_span(&needs->read, txn->compares[i].span.key, txn->compares[i].span.end);
    for (size_t i = 0; i < txn->success_count + txn->failure_count; i++) {
        const struct kv_op *op =
            i < txn->success_count ? &txn->success[i] : &txn->failure[i - txn->success_count];
        switch (op->kind) {
        case KV_OP_RANGE: add_span(&needs->read, op->range.span.key, op->range.span.end); break;
        case KV_OP_PUT:
            add_write(needs, (struct kv_span){.key = op->put.key}, op->put.wants_previous);
            add_lease(&needs->write, op->put.lease);
            break;
        case KV_OP_DELETE: add_write(needs, op->delete.span, op->delete.wants_previous); break;
        case KV_OP_TXN: add_txn(needs, &op->txn); break;
        }
    }
}

/* Follows src/kv/permission.c. All other operations need no permission for keys. */
static void add_request(struct needs *needs, const struct kv_request *request) {
    const enum kv_operation operation = request->operation;
    if (operation == KV_PUT || operation == KV_DELETE)
        add_write(needs, (struct kv_span){.key = request->key}, request->has_prev_revision);
    else if (operation == KV_GET)
        add_span(&needs->read, request->key, (struct bytes){0});
    else if (operation == KV_SCAN)
        add_span(&needs->read, request->key, request->end.len > 0 ? request->end : bytes_of("", 1));
    else if (operation == KV_RANGE)
        add_span(&needs->read, request->range.span.key, request->range.span.end);
    else if (operation == KV_LEASE_REVOKE || operation == KV_LEASE_RENEW)
        add_lease(&needs->write, request->lease);
    else if (operation == KV_LEASE_READ)
        add_lease(&needs->read, request->lease);
    else if (operation == KV_LEASE_LIST)
        add(&needs->read, &(struct failure){"all keys that have a lease"});
    for (size_t i = 0; i < request->change_count; i++)
        add_span(&needs->read, request->changes[i].key, (struct bytes){0});
}

static void describe(struct failure *text, const char *permission, const struct spans *spans) {
    if (spans->count > 0)
        failure_print(text, "%s%s%s permission for %s%s", text->text, *text->text ? ", and " : "",
                      permission, spans->shown.text,
                      spans->count > SHOWN_SPANS_MAX ? " and more" : "");
}

static struct failure describe_needs(const struct kv_request *request, const struct kv_txn *txn) {
    struct needs needs = {0};
    struct failure text = {0};
    if (txn != NULL)
        add_txn(&needs, txn);
    else if (request != NULL)
        add_request(&needs, request);
    describe(&text, "write", &needs.write);
    describe(&text, "read", &needs.read);
    if (text.text[0] != '\0')
        return text;
    bool needs_login = request != NULL && (request->operation == KV_LEASE_GRANT ||
                                           request->operation == KV_REVISION_AT);
    failure_print(&text, needs_login ? "a user that exists in the cluster" : "the role root");
    return text;
}

void cli_denial_explain(const char *login, const struct kv_request *request,
                        const struct kv_txn *txn, struct failure *error) {
    if (!strstr(error->text, "etcdserver: permission denied") &&
        !strstr(error->text, kv_problem_text(KV_PROBLEM_PERMISSION_DENIED)))
        return; /* no role would help, as on a port for peers */
    if (login[0] != '\0' && !strstr(error->text, "(user ")) /* etcd names no user */
        failure_print(error, "%s (user %s)", error->text,
                      cli_quote_key(bytes_of(login, strcspn(login, ":"))).text);
    failure_print(error, "%s; the request needs %s", error->text,
                  describe_needs(request, txn).text);
}
