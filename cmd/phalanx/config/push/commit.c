/* Writes the changes of a push, each only if its key is still as it was read. */
#include "phalanx/client/batch.h"
#include "phalanx/config/push/changes.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

/* What a change and its guard need in a request besides their strings, at most. */
#define CHANGE_BYTES 64

/* The changes of one revision. */
struct part {
    const struct push_change *changes;
    size_t count;
    size_t bytes; /* estimated */
    bool is_too_large;
    struct kv_txn txn; /* it borrows the rest */
    uint8_t span_end[KEY_BYTES_MAX];
    struct kv_op ops[CLI_BATCH_GUARDED_MAX];
    struct kv_compare guards[CLI_BATCH_GUARDED_MAX];
    struct kv_op lists[CLI_BATCH_LIST_OPS];
    struct kv_op refusal;
    struct kv_compare unchanged;
};

/* Takes the changes from `first` on that fit, and at least one. */
static void fill(struct part *p, const struct push_changes *c, size_t first, size_t bytes_max) {
    p->changes = &c->changes[first];
    p->bytes = 0;
    for (p->count = 0; p->count < least(c->count - first, CLI_BATCH_GUARDED_MAX); p->count++) {
        const struct push_change *change = &p->changes[p->count];
        size_t bytes = (2 * change->key.len) + change->content.len + CHANGE_BYTES;
        if (p->count > 0 && p->bytes + bytes > bytes_max)
            return;
        p->bytes += bytes;
        p->guards[p->count] = (struct kv_compare){.span.key = change->key,
                                                  .target = KV_COMPARE_MOD,
                                                  .number = change->mod_revision};
        p->ops[p->count] = change->is_delete
                               ? (struct kv_op){KV_OP_DELETE, .delete.span.key = change->key}
                               : (struct kv_op){KV_OP_PUT, .put = {change->key, change->content}};
    }
}

/* A failed guard would skip only its own list. So each failure branch reads a future revision,
 * which makes the server refuse the whole transaction with OUT_OF_RANGE.
 *
 * If the folder accounts for all keys, the prefix is guarded too, so that two pushes of different
 * files cannot leave a mixture. Keys of other programs may change at any time. */
static void make_txn(struct part *p, const struct push_changes *c) {
    const struct kv_span span = kv_prefix_span(bytes_of_text(c->folder->prefix), p->span_end);
    p->refusal =
        (struct kv_op){KV_OP_RANGE, .range = {.span.key = span.key, .revision = INT64_MAX}};
    p->unchanged = (struct kv_compare){span, KV_COMPARE_MOD, KV_LESS, .number = c->revision + 1};
    size_t list_count = cli_batch_nest(p->ops, p->count, p->lists).success_count;
    for (size_t i = 0; i < list_count; i++) {
        struct kv_txn *list = &p->lists[i].txn;
        list->compares = &p->guards[i * CLI_BATCH_LIST_OPS];
        list->compare_count = list->success_count;
        list->failure = &p->refusal;
        list->failure_count = 1;
    }
    p->txn = (struct kv_txn){.compares = &p->unchanged,
                             .compare_count = c->kept_count == 0 ? 1 : 0,
                             .success = p->lists,
                             .success_count = list_count,
                             .failure = &p->refusal,
                             .failure_count = 1};
}

static void report_size(const struct part *p, const char *verdict) {
    const struct push_change *largest = p->changes;
    for (size_t i = 0; i < p->count; i++)
        if (p->changes[i].content.len > largest->content.len)
            largest = &p->changes[i];
    cli_error("push: %s: %zu changes take %zu bytes, of which %.*s has %zu. The limits of one "
              "revision are the servers' REQUEST_BYTES_MAX (default %zu) and TXN_OPS_MAX (128 is "
              "enough). Raise them, or %s",
              verdict, p->count, kv_txn_size(&p->txn), (int)largest->key.len,
              (const char *)largest->key.data, largest->content.len, REQUEST_BYTES_MAX,
              p->count == 1 ? "leave that file out"
                            : "add -split to use several revisions; each file must fit in one");
}

/* After a lost response, the write that failed the guards may be this push itself. */
static enum cli_exit report_conflict(struct push_changes *c, struct cli_caller *caller,
                                     bool may_be_applied) {
    if (!may_be_applied) {
        cli_error("push: %sanother client has changed %s since it was read; check with -dry-run, "
                  "and push again",
                  c->first_revision == 0 ? "nothing was changed: " : "", c->folder->prefix);
        return CLI_EXIT_PRECONDITION;
    }
    bool is_equal = push_changes_find(c, caller, 0) == CLI_EXIT_OK && c->count == 0;
    cli_error("push: the response was lost, %s",
              is_equal ? "but the keys now equal the files"
                       : "and the push may have been applied; check with -dry-run");
    return is_equal ? CLI_EXIT_OK : CLI_EXIT_UNKNOWN;
}

/* Prints nothing if the part is too large. */
static enum cli_exit send_part(struct part *p, struct push_changes *c, struct cli_caller *caller) {
    struct kv_response response;
    make_txn(p, c);
    p->is_too_large = kv_txn_size(&p->txn) > LARGE_REQUEST_BYTES_MAX;
    if (p->is_too_large)
        return CLI_EXIT_ERROR;
    if (c->flags->is_dry_run) {
        if (kv_txn_size(&p->txn) > REQUEST_BYTES_MAX && (!c->flags->may_split || p->count == 1))
            report_size(p, "warning: too large for the default settings");
        return CLI_EXIT_OK;
    }
    cli_caller_expect(caller, RPC_OUT_OF_RANGE);
    cli_caller_expect_too_large(caller);
    enum cli_exit end = cli_caller_etcd(caller, "push", &(struct kv_request){.operation = KV_TXN},
                                        &p->txn, true, &response);
    p->is_too_large = cli_caller_was_too_large(caller);
    if (cli_caller_code(caller) == RPC_OUT_OF_RANGE)
        return report_conflict(c, caller, end == CLI_EXIT_UNKNOWN);
    if (end != CLI_EXIT_OK)
        return end;
    c->revision = response.revision;
    c->first_revision = c->first_revision != 0 ? c->first_revision : response.revision;
    return CLI_EXIT_OK;
}

/* A client cannot read the servers' limits, so parts shrink until one is accepted. */
static enum cli_exit send_parts(struct part *p, struct push_changes *c, struct cli_caller *caller) {
    size_t bytes_max = c->flags->may_split && c->flags->is_dry_run ? REQUEST_BYTES_MAX : SIZE_MAX;
    for (size_t done = 0; done < c->count;) {
        fill(p, c, done, bytes_max);
        enum cli_exit end = send_part(p, c, caller);
        if (end == CLI_EXIT_OK) {
            done += p->count;
        } else if (!p->is_too_large) {
            return end;
        } else if (c->flags->may_split && p->count > 1) {
            bytes_max = p->bytes > REQUEST_BYTES_MAX ? REQUEST_BYTES_MAX : p->bytes / 2;
        } else {
            report_size(p, done == 0 ? "too large, so nothing was changed" : "too large");
            return CLI_EXIT_ERROR;
        }
    }
    return CLI_EXIT_OK;
}

/* The largest file goes first, so that one that can never fit stops the push before any write.
 * Deletes go last, so that a renamed file is never missing. */
static int split_order(const void *first, const void *second) {
    const struct push_change *a = first, *b = second;
    if (a->is_delete != b->is_delete)
        return a->is_delete ? 1 : -1;
    if (a->content.len != b->content.len)
        return a->content.len < b->content.len ? 1 : -1;
    return bytes_compare(a->key, b->key);
}

enum cli_exit push_changes_commit(struct push_changes *c, struct cli_caller *caller) {
    if (!c->flags->may_split && c->count > CLI_BATCH_GUARDED_MAX) {
        cli_error("push: nothing was changed: %zu keys differ, and the limit of one revision is "
                  "%zu; add -split to use several revisions",
                  c->count, CLI_BATCH_GUARDED_MAX);
        return CLI_EXIT_ERROR;
    }
    if (c->flags->may_split && c->count > 0)
        qsort(c->changes, c->count, sizeof *c->changes, split_order);
    struct part *part = calloc(1, sizeof *part);
    CHECK(part != NULL);
    enum cli_exit end = send_parts(part, c, caller);
    free(part);
    if (end == CLI_EXIT_OK || c->first_revision == 0)
        return end;
    cli_error("push: a part of the changes is stored, from revision %" PRId64
              " on; push again to write the rest",
              c->first_revision);
    return end == CLI_EXIT_UNKNOWN ? end : CLI_EXIT_ERROR; /* 4 and 6 mean that nothing is */
}
