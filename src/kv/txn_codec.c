/* Transactions as bytes. An operation is a u8 kind followed by its fields; a transaction has three
 * lists, each with its count. All numbers are varints. */
#include "kv/txn.h"

#include "base/wire.h"

/* Flags of a range, a put and a delete. */
#define RANGE_KEYS_ONLY 1
#define RANGE_COUNT_ONLY 2
#define RANGE_PLAIN 4 /* no order and no filters follow */
#define PUT_WANTS_PREVIOUS 1
#define PUT_KEEPS_VALUE 2
#define PUT_KEEPS_LEASE 4
#define PUT_ALONE 8
#define DELETE_WANTS_PREVIOUS 1

/* ---- Encoding ------------------------------------------------------------------------------ */

static void put_number(struct wire_writer *w, int64_t number) {
    wire_put_varint(w, (uint64_t)number);
}

static void put_span(struct wire_writer *w, const struct kv_span *span) {
    wire_put_bytes(w, span->key);
    wire_put_bytes(w, span->end);
}

static bool is_plain(const struct kv_range *range) {
    return range->order == KV_SORT_NONE && range->target == KV_SORT_BY_KEY &&
           range->min_mod_revision == 0 && range->max_mod_revision == 0 &&
           range->min_create_revision == 0 && range->max_create_revision == 0;
}

static void put_range(struct wire_writer *w, const struct kv_range *range) {
    put_span(w, &range->span);
    wire_put_u8(w, (uint8_t)((range->is_keys_only ? RANGE_KEYS_ONLY : 0) |
                             (range->is_count_only ? RANGE_COUNT_ONLY : 0) |
                             (is_plain(range) ? RANGE_PLAIN : 0)));
    put_number(w, range->revision);
    put_number(w, range->limit);
    if (is_plain(range))
        return;
    wire_put_u8(w, (uint8_t)range->order);
    wire_put_u8(w, (uint8_t)range->target);
    put_number(w, range->min_mod_revision);
    put_number(w, range->max_mod_revision);
    put_number(w, range->min_create_revision);
    put_number(w, range->max_create_revision);
}

static void put_put(struct wire_writer *w, const struct kv_put *put) {
    wire_put_u8(w, (uint8_t)((put->wants_previous ? PUT_WANTS_PREVIOUS : 0) |
                             (put->keeps_value ? PUT_KEEPS_VALUE : 0) |
                             (put->keeps_lease ? PUT_KEEPS_LEASE : 0) |
                             (put->is_alone ? PUT_ALONE : 0)));
    put_number(w, put->lease);
    wire_put_bytes(w, put->key);
    wire_put_bytes(w, put->value);
}

static void put_compare(struct wire_writer *w, const struct kv_compare *compare) {
    put_span(w, &compare->span);
    wire_put_u8(w, (uint8_t)compare->target);
    wire_put_u8(w, (uint8_t)compare->relation);
    if (compare->target == KV_COMPARE_VALUE)
        wire_put_bytes(w, compare->value);
    else
        put_number(w, compare->number);
}

static void put_ops(struct wire_writer *w, const struct kv_op *ops, size_t count);

static void put_txn(struct wire_writer *w, const struct kv_txn *txn) {
    wire_put_varint(w, txn->compare_count);
    for (size_t i = 0; i < txn->compare_count; i++)
        put_compare(w, &txn->compares[i]);
    put_ops(w, txn->success, txn->success_count);
    put_ops(w, txn->failure, txn->failure_count);
}

static void put_op(struct wire_writer *w, const struct kv_op *op) {
    wire_put_u8(w, (uint8_t)op->kind);
    switch (op->kind) {
    case KV_OP_RANGE: put_range(w, &op->range); return;
    case KV_OP_PUT: put_put(w, &op->put); return;
    case KV_OP_DELETE:
        put_span(w, &op->delete.span);
        wire_put_u8(w, op->delete.wants_previous ? DELETE_WANTS_PREVIOUS : 0);
        return;
    case KV_OP_TXN: put_txn(w, &op->txn); return;
    }
    CHECK(!"an operation");
}

static void put_ops(struct wire_writer *w, const struct kv_op *ops, size_t count) {
    wire_put_varint(w, count);
    for (size_t i = 0; i < count; i++)
        put_op(w, &ops[i]);
}

void kv_txn_encode(const struct kv_txn *txn, uint8_t *data, size_t size) {
    struct wire_writer w = wire_writer_of(data, size);
    put_txn(&w, txn);
    CHECK(!w.has_failed && w.len == size);
}

/* ---- The size ------------------------------------------------------------------------------ */

size_t kv_txn_size(const struct kv_txn *txn) {
    struct wire_writer w = wire_counter();
    put_txn(&w, txn);
    return w.len;
}

/* ---- Decoding ------------------------------------------------------------------------------ */

/* What is wrong with the bytes sets `r->has_failed`. */
struct decoder {
    struct wire_reader r;
    struct arena *arena;
    size_t depth; /* of the transaction at hand */
    bool has_no_memory;
};

static int64_t get_number(struct decoder *d) {
    return (int64_t)wire_get_varint(&d->r);
}

static uint8_t get_flags(struct decoder *d, uint8_t all) {
    uint8_t flags = wire_get_u8(&d->r);
    d->r.has_failed |= (flags & ~all) != 0;
    return flags;
}

/* A value of an enum whose last one is `last`. */
static int get_choice(struct decoder *d, int last) {
    int value = wire_get_u8(&d->r);
    d->r.has_failed |= value > last;
    return value <= last ? value : 0;
}

static struct kv_span get_span(struct decoder *d) {
    struct kv_span span = {.key = wire_get_bytes(&d->r)};
    span.end = wire_get_bytes(&d->r);
    return span;
}

static struct kv_range get_range(struct decoder *d) {
    struct kv_range range = {.span = get_span(d)};
    uint8_t flags = get_flags(d, RANGE_KEYS_ONLY | RANGE_COUNT_ONLY | RANGE_PLAIN);
    range.is_keys_only = flags & RANGE_KEYS_ONLY;
    range.is_count_only = flags & RANGE_COUNT_ONLY;
    range.revision = get_number(d);
    range.limit = get_number(d);
    if (flags & RANGE_PLAIN)
        return range;
    range.order = (enum kv_sort_order)get_choice(d, KV_SORT_DESCENDING);
    range.target = (enum kv_sort_target)get_choice(d, KV_SORT_BY_VALUE);
    range.min_mod_revision = get_number(d);
    range.max_mod_revision = get_number(d);
    range.min_create_revision = get_number(d);
    range.max_create_revision = get_number(d);
    return range;
}

static struct kv_put get_put(struct decoder *d) {
    uint8_t flags =
        get_flags(d, PUT_WANTS_PREVIOUS | PUT_KEEPS_VALUE | PUT_KEEPS_LEASE | PUT_ALONE);
    struct kv_put put = {.lease = get_number(d)};
    put.wants_previous = flags & PUT_WANTS_PREVIOUS;
    put.keeps_value = flags & PUT_KEEPS_VALUE;
    put.keeps_lease = flags & PUT_KEEPS_LEASE;
    put.is_alone = flags & PUT_ALONE;
    put.key = wire_get_bytes(&d->r);
    put.value = wire_get_bytes(&d->r);
    return put;
}

static struct kv_compare get_compare(struct decoder *d) {
    struct kv_compare compare = {.span = get_span(d)};
    compare.target = (enum kv_compare_target)get_choice(d, KV_COMPARE_LEASE);
    compare.relation = (enum kv_relation)get_choice(d, KV_NOT_EQUAL);
    if (compare.target == KV_COMPARE_VALUE)
        compare.value = wire_get_bytes(&d->r);
    else
        compare.number = get_number(d);
    return compare;
}

/* Memory for a list. Each element has at least one byte in the message, so the count is bounded. */
static void *take_list(struct decoder *d, size_t element_bytes, size_t *ret_count) {
    uint64_t count = wire_get_varint(&d->r);
    d->r.has_failed |= count > d->r.len;
    *ret_count = d->r.has_failed ? 0 : count;
    void *list = *ret_count > 0 ? arena_take(d->arena, *ret_count * element_bytes) : NULL;
    d->has_no_memory |= *ret_count > 0 && !list;
    if (!list)
        *ret_count = 0;
    return list;
}

static const struct kv_op *get_ops(struct decoder *d, size_t *ret_count);

static struct kv_txn get_txn(struct decoder *d) {
    struct kv_txn txn = {0};
    struct kv_compare *compares = take_list(d, sizeof *compares, &txn.compare_count);
    for (size_t i = 0; i < txn.compare_count; i++)
        compares[i] = get_compare(d);
    txn.compares = compares;
    txn.success = get_ops(d, &txn.success_count);
    txn.failure = get_ops(d, &txn.failure_count);
    return txn;
}

static struct kv_op get_op(struct decoder *d) {
    struct kv_op op = {.kind = (enum kv_op_kind)get_choice(d, KV_OP_TXN)};
    switch (op.kind) {
    case KV_OP_RANGE: op.range = get_range(d); break;
    case KV_OP_PUT: op.put = get_put(d); break;
    case KV_OP_DELETE:
        op.delete.span = get_span(d);
        op.delete.wants_previous = get_flags(d, DELETE_WANTS_PREVIOUS);
        break;
    case KV_OP_TXN:
        d->depth++;
        d->r.has_failed |= d->depth > KV_TXN_DEPTH_MAX;
        if (!d->r.has_failed)
            op.txn = get_txn(d);
        d->depth--;
        break;
    }
    return op;
}

static const struct kv_op *get_ops(struct decoder *d, size_t *ret_count) {
    struct kv_op *ops = take_list(d, sizeof *ops, ret_count);
    for (size_t i = 0; i < *ret_count && !d->r.has_failed; i++)
        ops[i] = get_op(d);
    return ops;
}

enum status kv__txn_decode(struct bytes bytes, struct arena *arena, struct kv_txn *ret_txn) {
    struct decoder d = {.r = wire_reader_of(bytes), .arena = arena};
    struct kv_txn txn = get_txn(&d);
    if (d.has_no_memory)
        return STATUS_NO_MEMORY;
    if (!wire_reader_is_done(&d.r))
        return STATUS_CORRUPT;
    *ret_txn = txn;
    return STATUS_OK;
}
