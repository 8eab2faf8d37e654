/* What follows from a request alone: its validity, cost and keys. Part of kv.h. */
#ifndef PHALANX_KV_REQUEST_RULES_H
#define PHALANX_KV_REQUEST_RULES_H

#include "kv/response.h"

/* Check the rules that do not depend on the state, in etcd's order. `ops_max`: the most operations
 * or compares in one list; nested lists have what the outer one leaves. STATUS_NO_MEMORY: not
 * checked. */
MUST_USE enum kv_problem kv_range_check(const struct kv_range *range);
enum status kv_txn_check(const struct kv_txn *txn, size_t ops_max, enum kv_problem *ret_problem);

/* Whether the transaction, including nested ones, has any write (put or delete), or any put. */
bool kv_txn_has_writes(const struct kv_txn *txn);
bool kv_txn_has_puts(const struct kv_txn *txn);

/* Whether the transaction, including nested ones, has a range that names a revision. */
bool kv_txn_reads_past(const struct kv_txn *txn);

/* False if the transaction is cheap whatever the store holds: a few operations on single keys. */
bool kv_txn_may_be_large(const struct kv_txn *txn);

/* A checked transaction as bytes, for kv_request.txn. Ask for the size first. */
size_t kv_txn_size(const struct kv_txn *txn);
void kv_txn_encode(const struct kv_txn *txn, uint8_t *data, size_t size);

/* A sentence for people, without a full stop. */
const char *kv_problem_text(enum kv_problem problem);

/* NULL when the request is valid. Otherwise a static sentence for INVALID_ARGUMENT that names the
 * field and the limit. */
const char *kv_request_check(const struct kv_request *request);

static inline bool kv_request_is_write(const struct kv_request *request) {
    return request->operation <= KV_SETTING;
}

/* Whether the work of a write depends on the data. */
static inline bool kv_request_may_be_large(const struct kv_request *request) {
    return request->operation == KV_LEASE_REVOKE ||
           (request->operation == KV_TXN && request->may_be_large);
}

/* Whether the request frees disk space. A transaction that only deletes does too. */
bool kv_request_is_freeing(const struct kv_request *request);

/* The first key after all keys that begin with `prefix`. Returns its length, which is at most that
 * of `prefix`; 0: there is no such key, and the prefix reaches to the last key. */
size_t kv_prefix_end(struct bytes prefix, uint8_t *ret_end);

/* A single zero byte. As the end of a span, it means that the span has no upper bound. */
static inline struct bytes kv_smallest_key(void) {
    return bytes_of("", 1);
}

static inline bool kv_span_is_open(const struct kv_span *span) {
    return bytes_equal(span->end, kv_smallest_key());
}

static inline bool kv_span_contains(const struct kv_span *span, struct bytes key) {
    if (span->end.len == 0)
        return bytes_equal(span->key, key);
    return bytes_compare(span->key, key) <= 0 &&
           (kv_span_is_open(span) || bytes_compare(key, span->end) < 0);
}

/* All keys that begin with `prefix`; if it is empty, all keys. Borrows `prefix`, and `memory` of as
 * many bytes. */
struct kv_span kv_prefix_span(struct bytes prefix, uint8_t *memory);

/* The smallest key after `key` of at most KEY_BYTES_MAX bytes; `ret_next` has space for that many.
 * False: `key` is the largest possible one. */
MUST_USE bool kv_key_successor(struct bytes key, uint8_t *ret_next, size_t *ret_len);

/* Visits the spans that a request reads at the current revision, or may change. False: the request
 * may involve any key, or state other than keys. */
typedef void kv_span_visit(void *context, const struct kv_span *span);
MUST_USE bool kv_request_spans(const struct kv_request *request, kv_span_visit *visit,
                               void *context);

#endif
