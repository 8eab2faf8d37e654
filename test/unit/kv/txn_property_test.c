/* Random transactions, ranges at any revision, leases and compactions, on two replicas and a dumb
 * model that keeps the whole store for each revision. One replica flushes and restarts at
 * random. */
#include "base/arena.h"
#include "support/audit.h"
#include "support/chance.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 12
#define LEASES 4
#define REVISIONS_MAX 4000
#define CHANGES_MAX 40000
#define STEPS 1200
#define RUNS 40

/* In order. Four of them share a record. */
static char names[KEYS][KEY_BYTES_MAX + 8];

static void fill_names(void) {
    static const char *const short_names[] = {"a", "b", "ba", "bb", "c", "k"};
    static const char *const rests[] = {"", "a", "aa", "b"};
    for (size_t i = 0; i < 6; i++)
        snprintf(names[i], sizeof names[i], "%s", short_names[i]);
    for (size_t i = 6; i < 10; i++) {
        memset(names[i], 'k', KEY_BYTES_MAX);
        snprintf(names[i] + KEY_BYTES_MAX, 8, "%s", rests[i - 6]);
    }
    snprintf(names[10], sizeof names[10], "l");
    snprintf(names[11], sizeof names[11], "m");
}

/* ---- The model ----------------------------------------------------------------------------- */

struct cell {
    int64_t create, mod, version, lease; /* version 0: no such key */
    const char *value;
};

/* In order. A transaction may put a key and delete it again. */
struct change {
    int64_t revision;
    size_t key;
    struct cell cell;
};

struct model {
    struct change changes[CHANGES_MAX];
    size_t change_count;
    struct cell cells[REVISIONS_MAX][KEYS]; /* for each revision */
    int64_t revision;
    int64_t compacted;
    bool has_lease[LEASES + 1];
    struct arena arena; /* of the results */
    /* Of the transaction at hand. */
    struct cell now[KEYS];
    bool has_changed;
    enum kv_problem problem;
};

static struct kv_item item_of(const struct cell *cell, size_t key) {
    return (struct kv_item){.key = bytes_of_text(names[key]),
                            .value = bytes_of_text(cell->value),
                            .create_revision = cell->create,
                            .mod_revision = cell->mod,
                            .version = cell->version,
                            .lease = cell->lease};
}

static bool span_has(const struct kv_span *span, size_t key) {
    struct bytes name = bytes_of_text(names[key]);
    if (span->end.len == 0)
        return bytes_equal(span->key, name);
    bool is_open = span->end.len == 1 && span->end.data[0] == 0;
    return bytes_compare(name, span->key) >= 0 && (is_open || bytes_compare(name, span->end) < 0);
}

/* Of the transaction at hand. */
static void change(struct model *model, size_t key, struct cell cell) {
    assert_true(model->change_count < CHANGES_MAX);
    model->now[key] = cell;
    model->has_changed = true;
    model->changes[model->change_count++] =
        (struct change){.revision = model->revision + 1, .key = key, .cell = cell};
}

static struct kv_item *items_in(struct model *model, const struct cell *cells,
                                const struct kv_span *span, size_t *ret_count) {
    struct kv_item *items = arena_take_zeroed(&model->arena, KEYS, sizeof *items);
    assert_non_null(items);
    *ret_count = 0;
    for (size_t key = 0; key < KEYS; key++)
        if (cells[key].version > 0 && span_has(span, key))
            items[(*ret_count)++] = item_of(&cells[key], key);
    return items;
}

static int64_t field_of(const struct kv_item *item, enum kv_sort_target target) {
    return target == KV_SORT_BY_VERSION  ? item->version
           : target == KV_SORT_BY_CREATE ? item->create_revision
                                         : item->mod_revision;
}

static bool is_before(const struct kv_item *a, const struct kv_item *b,
                      const struct kv_range *range) {
    bool is_descending = range->order == KV_SORT_DESCENDING;
    const struct kv_item *less = is_descending ? b : a, *more = is_descending ? a : b;
    if (range->target == KV_SORT_BY_KEY)
        return bytes_compare(less->key, more->key) < 0;
    if (range->target == KV_SORT_BY_VALUE)
        return bytes_compare(less->value, more->value) < 0;
    return field_of(less, range->target) < field_of(more, range->target);
}

static void sort_items(struct kv_item *items, size_t count, const struct kv_range *range) {
    for (size_t i = 1; i < count; i++)
        for (size_t j = i; j > 0 && is_before(&items[j], &items[j - 1], range); j--) {
            struct kv_item item = items[j];
            items[j] = items[j - 1];
            items[j - 1] = item;
        }
}

static bool passes(const struct kv_item *item, const struct kv_range *range) {
    return (range->min_mod_revision == 0 || item->mod_revision >= range->min_mod_revision) &&
           (range->max_mod_revision == 0 || item->mod_revision <= range->max_mod_revision) &&
           (range->min_create_revision == 0 ||
            item->create_revision >= range->min_create_revision) &&
           (range->max_create_revision == 0 || item->create_revision <= range->max_create_revision);
}

static struct kv_result model_range(struct model *model, const struct cell *cells,
                                    const struct kv_range *range) {
    size_t all, count = 0;
    struct kv_item *items = items_in(model, cells, &range->span, &all);
    bool is_filtered = range->min_mod_revision || range->max_mod_revision ||
                       range->min_create_revision || range->max_create_revision;
    bool is_cut_first = range->limit > 0 && range->order == KV_SORT_NONE && !is_filtered;
    size_t first = is_cut_first && (size_t)range->limit + 1 < all ? (size_t)range->limit + 1 : all;
    for (size_t i = 0; i < first && !range->is_count_only; i++)
        if (passes(&items[i], range))
            items[count++] = items[i];
    sort_items(items, count, range);
    bool has_more = range->limit > 0 && count > (size_t)range->limit;
    for (size_t i = 0; i < count && range->is_keys_only; i++)
        items[i].value = (struct bytes){0};
    return (struct kv_result){.kind = KV_OP_RANGE,
                              .items = items,
                              .item_count = has_more ? (size_t)range->limit : count,
                              .count = (int64_t)all,
                              .has_more = has_more};
}

/* ---- Transactions of the model ------------------------------------------------------------- */

static bool relates(int order, enum kv_relation relation) {
    return relation == KV_EQUAL     ? order == 0
           : relation == KV_GREATER ? order > 0
           : relation == KV_LESS    ? order < 0
                                    : order != 0;
}

static bool compare_holds(const struct kv_compare *compare, const struct kv_item *item) {
    if (compare->target == KV_COMPARE_VALUE)
        return relates(bytes_compare(item->value, compare->value), compare->relation);
    int64_t field = compare->target == KV_COMPARE_VERSION  ? item->version
                    : compare->target == KV_COMPARE_CREATE ? item->create_revision
                    : compare->target == KV_COMPARE_MOD    ? item->mod_revision
                                                           : item->lease;
    return relates((field > compare->number) - (field < compare->number), compare->relation);
}

static bool takes_success(struct model *model, const struct kv_txn *txn) {
    static const struct kv_item nothing;
    for (size_t i = 0; i < txn->compare_count; i++) {
        const struct kv_compare *compare = &txn->compares[i];
        size_t count;
        struct kv_item *items =
            items_in(model, model->cells[model->revision], &compare->span, &count);
        for (size_t j = 0; j < count; j++)
            if (!compare_holds(compare, &items[j]))
                return false;
        if (count == 0 &&
            (compare->target == KV_COMPARE_VALUE || !compare_holds(compare, &nothing)))
            return false;
    }
    return true;
}

static size_t key_named(struct bytes name) {
    size_t key = 0;
    while (!bytes_equal(bytes_of_text(names[key]), name))
        key++;
    return key;
}

static enum kv_problem revision_problem(const struct model *model, int64_t revision) {
    if (revision > model->revision)
        return KV_PROBLEM_FUTURE_REVISION;
    return revision > 0 && revision < model->compacted ? KV_PROBLEM_COMPACTED : KV_PROBLEM_NONE;
}

static enum kv_problem put_problem(const struct model *model, const struct kv_put *put) {
    const struct cell *cell = &model->cells[model->revision][key_named(put->key)];
    if ((put->keeps_value || put->keeps_lease) && cell->version == 0)
        return KV_PROBLEM_KEY_NOT_FOUND;
    bool has_lease = put->lease == 0 || model->has_lease[put->lease];
    return has_lease ? KV_PROBLEM_NONE : KV_PROBLEM_LEASE_NOT_FOUND;
}

static void check_branch(struct model *model, const struct kv_txn *txn) {
    bool is_success = takes_success(model, txn);
    const struct kv_op *ops = is_success ? txn->success : txn->failure;
    size_t count = is_success ? txn->success_count : txn->failure_count;
    for (size_t i = 0; i < count && model->problem == KV_PROBLEM_NONE; i++) {
        if (ops[i].kind == KV_OP_TXN)
            check_branch(model, &ops[i].txn);
        else if (ops[i].kind == KV_OP_PUT)
            model->problem = put_problem(model, &ops[i].put);
        else if (ops[i].kind == KV_OP_RANGE)
            model->problem = revision_problem(model, ops[i].range.revision);
    }
}

static void model_put(struct model *model, const struct kv_put *put, struct kv_result *result) {
    size_t key = key_named(put->key);
    const struct cell *cell = &model->now[key];
    const struct kv_span span = {.key = put->key};
    if (put->wants_previous)
        result->items = items_in(model, model->now, &span, &result->item_count);
    int64_t revision = model->revision + 1;
    struct cell next = {.create = cell->version > 0 ? cell->create : revision,
                        .mod = revision,
                        .version = cell->version + 1,
                        .lease = put->keeps_lease ? cell->lease : put->lease,
                        .value = put->keeps_value ? cell->value : (const char *)put->value.data};
    change(model, key, next);
}

static void model_delete(struct model *model, const struct kv_delete *delete,
                         struct kv_result *result) {
    size_t count;
    struct kv_item *items = items_in(model, model->now, &delete->span, &count);
    for (size_t i = 0; i < count; i++)
        change(model, key_named(items[i].key), (struct cell){.value = ""});
    result->count = (int64_t)count;
    if (delete->wants_previous) {
        result->items = items;
        result->item_count = count;
    }
}

static struct kv_result model_txn(struct model *model, const struct kv_txn *txn) {
    bool is_success = takes_success(model, txn);
    const struct kv_op *ops = is_success ? txn->success : txn->failure;
    size_t count = is_success ? txn->success_count : txn->failure_count;
    struct kv_result *results = arena_take_zeroed(&model->arena, count + 1, sizeof *results);
    assert_non_null(results);
    for (size_t i = 0; i < count; i++) {
        const struct kv_range *range = &ops[i].range;
        results[i].kind = ops[i].kind;
        if (ops[i].kind == KV_OP_PUT)
            model_put(model, &ops[i].put, &results[i]);
        else if (ops[i].kind == KV_OP_DELETE)
            model_delete(model, &ops[i].delete, &results[i]);
        else if (ops[i].kind == KV_OP_TXN)
            results[i] = model_txn(model, &ops[i].txn);
        else
            results[i] =
                model_range(model, range->revision > 0 ? model->cells[range->revision] : model->now,
                            range);
        results[i].revision = model->revision + model->has_changed;
    }
    return (struct kv_result){.kind = KV_OP_TXN,
                              .revision = model->revision + model->has_changed,
                              .is_success = is_success,
                              .results = results,
                              .result_count = count};
}

static void begin(struct model *model) {
    arena_clear(&model->arena);
    memcpy(model->now, model->cells[model->revision], sizeof model->now);
    model->has_changed = false;
    model->problem = KV_PROBLEM_NONE;
}

static void end(struct model *model) {
    if (!model->has_changed)
        return;
    model->revision++;
    assert_true(model->revision < REVISIONS_MAX);
    memcpy(model->cells[model->revision], model->now, sizeof model->now);
}

/* ---- Random requests ----------------------------------------------------------------------- */

static const char *random_value(struct chance *chance) {
    static const char *const values[] = {"", "1", "2", "22", "3"};
    return values[chance_below(chance, 5)];
}

static const char *random_name(struct chance *chance) {
    return names[chance_below(chance, KEYS)];
}

static struct kv_span random_span(struct chance *chance) {
    const char *end = chance_one_in(chance, 2)   ? ""
                      : chance_one_in(chance, 3) ? "*"
                                                 : random_name(chance);
    return span_of(random_name(chance), end);
}

static int64_t random_revision(const struct model *model, struct chance *chance) {
    int64_t back = (int64_t)chance_below(chance, chance_one_in(chance, 4) ? 400 : 20);
    int64_t revision = model->revision + 1 - back;
    return chance_one_in(chance, 20) || revision <= 0 ? 0 : revision;
}

static struct kv_range random_range(const struct model *model, struct chance *chance) {
    struct kv_range range = {.span = random_span(chance)};
    if (chance_one_in(chance, 2))
        range.revision = random_revision(model, chance);
    if (chance_one_in(chance, 2))
        range.limit = (int64_t)chance_below(chance, KEYS);
    if (chance_one_in(chance, 2))
        range.order = (enum kv_sort_order)chance_below(chance, 3);
    if (chance_one_in(chance, 2))
        range.target = (enum kv_sort_target)chance_below(chance, 5);
    if (chance_one_in(chance, 6))
        range.min_mod_revision = random_revision(model, chance);
    if (chance_one_in(chance, 6))
        range.max_mod_revision = random_revision(model, chance);
    if (chance_one_in(chance, 6))
        range.min_create_revision = random_revision(model, chance);
    if (chance_one_in(chance, 6))
        range.max_create_revision = random_revision(model, chance);
    range.is_keys_only = chance_one_in(chance, 5);
    range.is_count_only = chance_one_in(chance, 8);
    return range;
}

static struct kv_put random_put(struct chance *chance) {
    struct kv_put put = {.key = bytes_of_text(random_name(chance)),
                         .value = bytes_of_text(""),
                         .wants_previous = chance_one_in(chance, 3),
                         .keeps_value = chance_one_in(chance, 8),
                         .keeps_lease = chance_one_in(chance, 8)};
    if (!put.keeps_value)
        put.value = bytes_of_text(random_value(chance));
    if (!put.keeps_lease && chance_one_in(chance, 4))
        put.lease = 1 + (int64_t)chance_below(chance, LEASES);
    return put;
}

static struct kv_compare random_compare(const struct model *model, struct chance *chance) {
    struct kv_compare compare = {.span = random_span(chance),
                                 .target = (enum kv_compare_target)chance_below(chance, 5),
                                 .relation = (enum kv_relation)chance_below(chance, 4)};
    if (compare.target == KV_COMPARE_VALUE)
        compare.value = bytes_of_text(random_value(chance));
    else if (compare.target == KV_COMPARE_VERSION || compare.target == KV_COMPARE_LEASE)
        compare.number = (int64_t)chance_below(chance, 4);
    else
        compare.number = random_revision(model, chance);
    return compare;
}

static struct kv_txn random_txn(struct model *model, struct chance *chance, int depth);

static const struct kv_op *random_ops(struct model *model, struct chance *chance, int depth,
                                      size_t *ret_count) {
    *ret_count = chance_below(chance, 4);
    struct kv_op *ops = arena_take_zeroed(&model->arena, *ret_count + 1, sizeof *ops);
    assert_non_null(ops);
    for (size_t i = 0; i < *ret_count; i++) {
        ops[i].kind = (enum kv_op_kind)chance_below(chance, depth < 3 ? 4 : 3);
        if (ops[i].kind == KV_OP_RANGE)
            ops[i].range = random_range(model, chance);
        else if (ops[i].kind == KV_OP_PUT)
            ops[i].put = random_put(chance);
        else if (ops[i].kind == KV_OP_DELETE)
            ops[i].delete = (struct kv_delete){.span = random_span(chance),
                                               .wants_previous = chance_one_in(chance, 2)};
        else
            ops[i].txn = random_txn(model, chance, depth + 1);
    }
    return ops;
}

static struct kv_txn random_txn(struct model *model, struct chance *chance, int depth) {
    struct kv_txn txn = {.compare_count = chance_below(chance, 3)};
    struct kv_compare *compares =
        arena_take_zeroed(&model->arena, txn.compare_count + 1, sizeof *compares);
    assert_non_null(compares);
    for (size_t i = 0; i < txn.compare_count; i++)
        compares[i] = random_compare(model, chance);
    txn.compares = compares;
    txn.success = random_ops(model, chance, depth, &txn.success_count);
    txn.failure = random_ops(model, chance, depth, &txn.failure_count);
    return txn;
}

/* ---- What must hold ------------------------------------------------------------------------ */

static void assert_same_item(const struct kv_item *a, const struct kv_item *b) {
    assert_true(bytes_equal(a->key, b->key));
    assert_true(bytes_equal(a->value, b->value));
    assert_int_equal(a->create_revision, b->create_revision);
    assert_int_equal(a->mod_revision, b->mod_revision);
    assert_int_equal(a->version, b->version);
    assert_int_equal(a->lease, b->lease);
}

static void assert_same_result(const struct kv_result *a, const struct kv_result *b) {
    assert_int_equal(a->kind, b->kind);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->item_count, b->item_count);
    assert_int_equal(a->count, b->count);
    assert_int_equal(a->has_more, b->has_more);
    assert_int_equal(a->is_success, b->is_success);
    assert_int_equal(a->result_count, b->result_count);
    for (size_t i = 0; i < a->item_count; i++)
        assert_same_item(&a->items[i], &b->items[i]);
    for (size_t i = 0; i < a->result_count; i++)
        assert_same_result(&a->results[i], &b->results[i]);
}

struct replicas {
    struct applier *calm, *shaken;
};

static void assert_answers(struct kv_response response, enum kv_problem problem,
                           const struct model *model) {
    assert_int_equal(response.problem, problem);
    assert_int_equal(response.status, problem == KV_PROBLEM_NONE ? STATUS_OK : STATUS_PRECONDITION);
    assert_int_equal(response.revision, model->revision);
}

/* ---- Steps --------------------------------------------------------------------------------- */

static void step_txn(struct replicas *r, struct model *model, struct chance *chance) {
    begin(model);
    struct kv_txn txn = random_txn(model, chance, 0);
    enum kv_problem problem;
    assert_int_equal(kv_txn_check(&txn, 128, &problem), STATUS_OK);
    if (problem != KV_PROBLEM_NONE)
        return;
    check_branch(model, &txn);
    problem = model->problem;
    struct kv_result expected = {0};
    if (problem == KV_PROBLEM_NONE)
        expected = model_txn(model, &txn);
    end(model);
    struct applier *const replicas[] = {r->calm, r->shaken};
    for (size_t i = 0; i < 2; i++) {
        struct kv_response response = applier_txn(replicas[i], &txn);
        assert_answers(response, problem, model);
        if (problem == KV_PROBLEM_NONE)
            assert_same_result(&response.result, &expected);
    }
}

static void step_range(struct replicas *r, struct model *model, struct chance *chance) {
    begin(model);
    struct kv_range range = random_range(model, chance);
    struct kv_response response = applier_range(r->shaken, &range);
    enum kv_problem problem = revision_problem(model, range.revision);
    assert_answers(response, problem, model);
    if (problem != KV_PROBLEM_NONE)
        return;
    int64_t revision = range.revision > 0 ? range.revision : model->revision;
    struct kv_result expected = model_range(model, model->cells[revision], &range);
    expected.revision = model->revision;
    assert_same_result(&response.result, &expected);
}

static void step_lease(struct replicas *r, struct model *model, struct chance *chance) {
    int64_t lease = 1 + (int64_t)chance_below(chance, LEASES);
    bool had = model->has_lease[lease];
    enum kv_problem problem = KV_PROBLEM_NONE;
    bool is_grant = chance_one_in(chance, 2);
    begin(model);
    if (is_grant)
        problem = had ? KV_PROBLEM_LEASE_EXISTS : KV_PROBLEM_NONE;
    else
        problem = had ? KV_PROBLEM_NONE : KV_PROBLEM_LEASE_NOT_FOUND;
    for (size_t key = 0; key < KEYS && !is_grant; key++)
        if (had && model->now[key].version > 0 && model->now[key].lease == lease)
            change(model, key, (struct cell){.value = ""});
    model->has_lease[lease] = is_grant;
    end(model);
    struct applier *const replicas[] = {r->calm, r->shaken};
    for (size_t i = 0; i < 2; i++)
        assert_answers(is_grant ? applier_grant(replicas[i], lease, 60)
                                : applier_revoke(replicas[i], lease),
                       problem, model);
}

static void step_compaction(struct replicas *r, struct model *model, struct chance *chance) {
    int64_t revision = random_revision(model, chance);
    enum kv_problem problem = revision <= model->compacted ? KV_PROBLEM_COMPACTED
                              : revision > model->revision ? KV_PROBLEM_FUTURE_REVISION
                                                           : KV_PROBLEM_NONE;
    if (problem == KV_PROBLEM_NONE)
        model->compacted = revision;
    assert_answers(applier_compact(r->calm, revision), problem, model);
    assert_answers(applier_compact(r->shaken, revision), problem, model);
}

/* ---- History ------------------------------------------------------------------------------- */

static bool is_of_change(const struct kv_event *event, const struct change *change) {
    return event->item.mod_revision == change->revision &&
           event->is_delete == (change->cell.version == 0) &&
           bytes_equal(event->item.key, bytes_of_text(names[change->key]));
}

static void assert_event(const struct model *model, const struct kv_event *event,
                         const struct change *change, bool wants_previous) {
    const struct cell *before = &model->cells[change->revision - 1][change->key];
    assert_true(is_of_change(event, change));
    struct kv_item item = item_of(&change->cell, change->key);
    item.mod_revision = change->revision;
    assert_same_item(&event->item, &item);
    bool is_new = change->cell.version == 1; /* also if the transaction deleted it before */
    bool has_previous =
        wants_previous && !is_new && before->version > 0 && change->revision > model->compacted;
    assert_int_equal(event->has_previous, has_previous);
    if (has_previous) {
        item = item_of(before, change->key);
        assert_same_item(&event->previous, &item);
    }
}

/* Of several changes of a key at exactly the compacted revision, all but the last may be gone. */
static bool may_be_gone(const struct model *model, const struct change *change) {
    const struct change *end = model->changes + model->change_count;
    for (const struct change *later = change + 1; later < end; later++)
        if (later->revision == change->revision && later->key == change->key)
            return change->revision == model->compacted;
    return false;
}

static void assert_events(const struct model *model, const struct kv_event *events, size_t count,
                          int64_t from, int64_t next, bool wants_previous) {
    size_t seen = 0, position = 0;
    for (size_t i = 0; i < model->change_count; i++) {
        const struct change *change = &model->changes[i];
        position = i > 0 && change[-1].revision == change->revision ? position + 1 : 0;
        if (change->revision < from || change->revision >= next)
            continue;
        bool is_there = seen < count && is_of_change(&events[seen], change) &&
                        events[seen].position == position;
        if (!is_there && may_be_gone(model, change))
            continue;
        assert_true(seen < count);
        assert_event(model, &events[seen++], change, wants_previous);
    }
    assert_int_equal(seen, count);
}

static void step_history(struct replicas *r, struct model *model, struct chance *chance) {
    int64_t from = random_revision(model, chance), next;
    const struct kv_event *events;
    size_t count;
    bool wants_previous = chance_one_in(chance, 2);
    enum status status = kv_machine_history(r->shaken->machine, from, chance_below(chance, 3000),
                                            wants_previous, &events, &count, &next);
    if (from < model->compacted) {
        assert_int_equal(status, STATUS_STALE);
        return;
    }
    assert_int_equal(status, STATUS_OK);
    assert_true(next > from || from > model->revision);
    assert_events(model, events, count, from, next, wants_previous);
}

/* ---- The runs ------------------------------------------------------------------------------ */

/* The next step of a flush, or the end of the process. */
static void disturb(struct applier *r, struct chance *chance) {
    if (chance_one_in(chance, 20))
        applier_restart(r);
    else if (!r->flush)
        applier_freeze(r);
    else if (!r->is_stored)
        applier_store(r);
    else
        applier_finish(r);
}

static void step(struct replicas *r, struct model *model, struct chance *chance) {
    uint64_t kind = chance_below(chance, 20);
    if (kind < 9)
        step_txn(r, model, chance);
    else if (kind < 13)
        step_range(r, model, chance);
    else if (kind < 16)
        step_history(r, model, chance);
    else if (kind < 19)
        step_lease(r, model, chance);
    else if (chance_one_in(chance, 3))
        step_compaction(r, model, chance);
    if (chance_one_in(chance, 4))
        disturb(r->shaken, chance);
    assert_memory_equal(applier_meta(r->shaken), applier_meta(r->calm), sizeof(struct kv_meta));
}

/* What is left once everything was deleted and compacted is what a new store would have. */
static void assert_nothing_is_left(struct applier *r, const struct model *model) {
    struct kv_op op = a_delete("a", "*");
    struct kv_txn txn = {.success = &op, .success_count = 1};
    assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    for (int64_t lease = 1; lease <= LEASES; lease++)
        assert_int_equal(applier_revoke(r, lease).status,
                         model->has_lease[lease] ? STATUS_OK : STATUS_PRECONDITION);
    applier_put(r, "last", "");
    applier_compact_all(r, applier_meta(r)->revision);
    assert_int_equal(applier_meta(r)->key_count, 1);
    assert_int_equal(applier_meta(r)->version_count, 1);
    assert_int_equal(applier_meta(r)->deleted_count, 0);
    assert_int_equal(applier_meta(r)->lease_count, 0);
    assert_int_equal(applier_meta(r)->record_count, 2);
}

static void assert_crashes_change_nothing(const struct applier *calm, size_t step_work) {
    struct applier *r = applier_new();
    struct kv_response response;
    r->crashes = true;
    applier_use_steps(r, step_work);
    for (size_t i = 0; i < calm->log_count; i++)
        assert_int_equal(applier_try(r, calm->log[i].type, calm->log[i].payload, &response),
                         STATUS_OK);
    assert_true(r->pauses > 0);
    assert_memory_equal(applier_meta(r), applier_meta(calm), sizeof(struct kv_meta));
    applier_free(r);
}

static void run_once(struct chance *chance) {
    struct replicas r = {.calm = applier_new(), .shaken = applier_new()};
    struct model *model = calloc(1, sizeof *model);
    assert_non_null(model);
    model->revision = 1;
    size_t step_work = (size_t)1 << chance_below(chance, 13);
    if (chance_one_in(chance, 2))
        applier_use_steps(r.shaken, step_work);
    for (size_t revision = 0; revision < REVISIONS_MAX; revision++)
        for (size_t key = 0; key < KEYS; key++)
            model->cells[revision][key].value = "";
    for (int i = 0; i < STEPS; i++)
        step(&r, model, chance);
    applier_flush(r.calm);
    audit(r.calm);
    assert_crashes_change_nothing(r.calm, step_work);
    assert_nothing_is_left(r.calm, model);
    assert_nothing_is_left(r.shaken, model);
    assert_int_equal(applier_meta(r.calm)->hash, applier_meta(r.shaken)->hash);
    applier_free(r.calm);
    applier_free(r.shaken);
    arena_close(&model->arena);
    free(model);
}

static void every_revision_reads_as_a_full_copy_would(void **state) {
    (void)state;
    struct chance chance = chance_new();
    fill_names();
    for (int run = 0; run < RUNS; run++)
        run_once(&chance);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_revision_reads_as_a_full_copy_would),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
