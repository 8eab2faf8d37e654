/* Large reads: done in slices, they give what they would have given at once. */
#include "base/arena.h"
#include "support/chance.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 6000
#define ROUNDS 24
#define SHARED_BYTES (KEY_BYTES_MAX + 8)

/* One key in twenty is so long that it shares its record with others. */
static const char *name_of(uint64_t number) {
    static char name[SHARED_BYTES + 16];
    size_t len = number % 20 == 0 ? SHARED_BYTES : 0;
    memset(name, 'k', len);
    snprintf(name + len, 16, "k%05u", (unsigned)number);
    return name;
}

static const char *value_of(struct chance *chance) {
    static char value[601];
    size_t len = chance_below(chance, sizeof value);
    memset(value, 'a' + (int)chance_below(chance, 26), len);
    value[len] = 0;
    return value;
}

/* phalanx.v1 has no keys so long; transactions have. */
static void put(struct applier *r, const char *name, const char *value) {
    const struct kv_op ops[] = {a_put(name, value)};
    applier_txn(r, &(struct kv_txn){SUCCESS(ops)});
}

static void erase(struct applier *r, const char *name) {
    const struct kv_op ops[] = {a_delete(name, "")};
    applier_txn(r, &(struct kv_txn){SUCCESS(ops)});
}

static struct applier *given_many_keys(struct chance *chance) {
    struct applier *r = applier_new();
    for (uint64_t i = 0; i < KEYS; i++)
        put(r, name_of(i), value_of(chance));
    applier_flush(r);
    return r;
}

static struct kv_request range_request(struct kv_range range) {
    return (struct kv_request){.operation = KV_RANGE, .range = range};
}

static struct kv_range everything(void) {
    return (struct kv_range){.span = span_of("a", "*")};
}

/* ---- The same as at once --------------------------------------------------------------------- */

static void write_something(struct applier *r, struct chance *chance) {
    for (uint64_t i = chance_below(chance, 20); i > 0; i--) {
        const char *name = name_of(chance_below(chance, KEYS + KEYS / 8));
        if (chance_one_in(chance, 3))
            erase(r, name);
        else
            put(r, name, value_of(chance));
    }
    if (chance_one_in(chance, 8))
        applier_flush(r);
}

static struct kv_range any_range(const struct applier *r, struct chance *chance) {
    struct kv_range range = everything();
    int64_t newest = applier_meta(r)->revision;
    range.is_count_only = chance_one_in(chance, 5);
    range.is_keys_only = chance_one_in(chance, 4);
    if (chance_one_in(chance, 3))
        range.limit = (int64_t)chance_below(chance, KEYS);
    if (chance_one_in(chance, 3))
        range.revision = newest - (int64_t)chance_below(chance, 1000);
    if (chance_one_in(chance, 4))
        range.min_mod_revision = newest - KEYS / 2;
    if (chance_one_in(chance, 3)) {
        range.order = (enum kv_sort_order)chance_below(chance, 3);
        range.target = (enum kv_sort_target)chance_below(chance, 5);
    }
    return range;
}

static struct kv_response copy_of(struct kv_response response, struct arena *arena) {
    struct kv_result *result = &response.result;
    struct kv_item *items = arena_take(arena, (result->item_count + 1) * sizeof *items);
    assert_non_null(items);
    for (size_t i = 0; i < result->item_count; i++) {
        items[i] = result->items[i];
        items[i].key = arena_copy(arena, items[i].key);
        items[i].value = arena_copy(arena, items[i].value);
    }
    result->items = items;
    return response;
}

static void assert_same_item(const struct kv_item *a, const struct kv_item *b) {
    assert_true(bytes_equal(a->key, b->key));
    assert_true(bytes_equal(a->value, b->value));
    assert_int_equal(a->create_revision, b->create_revision);
    assert_int_equal(a->mod_revision, b->mod_revision);
    assert_int_equal(a->version, b->version);
    assert_int_equal(a->lease, b->lease);
}

static void assert_same(const struct kv_response *a, const struct kv_response *b) {
    assert_int_equal(a->status, STATUS_OK);
    assert_int_equal(b->status, STATUS_OK);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->result.revision, b->result.revision);
    assert_int_equal(a->result.count, b->result.count);
    assert_int_equal(a->result.has_more, b->result.has_more);
    assert_int_equal(a->result.item_count, b->result.item_count);
    for (size_t i = 0; i < a->result.item_count; i++)
        assert_same_item(&a->result.items[i], &b->result.items[i]);
}

static void equals_a_read_at_once_whatever_is_written_meanwhile(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    size_t breaks = 0;
    for (int i = 0; i < ROUNDS; i++) {
        struct arena arena = {0};
        struct kv_request request = range_request(any_range(r, &chance));
        struct kv_response whole, sliced;
        struct kv_slices *slices = NULL;
        kv_machine_read(r->machine, &request, &whole);
        whole = copy_of(whole, &arena);
        for (; !kv_machine_read_slice(r->machine, &request, &slices, &sliced); breaks++)
            write_something(r, &chance);
        assert_same(&whole, &sliced);
        kv_slices_free(slices);
        arena_close(&arena);
        write_something(r, &chance);
    }
    assert_true(breaks > ROUNDS);
    applier_free(r);
}

static void a_hash_is_the_same_whatever_is_written_meanwhile(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct kv_request request = {.operation = KV_HASH, .range = everything()};
    struct kv_response whole, sliced;
    struct kv_slices *slices = NULL;
    size_t breaks = 0;
    kv_machine_read(r->machine, &request, &whole);
    for (; !kv_machine_read_slice(r->machine, &request, &slices, &sliced); breaks++)
        write_something(r, &chance);
    assert_int_equal(sliced.status, STATUS_OK);
    assert_int_equal(sliced.hash, whole.hash);
    assert_int_equal(sliced.hash_revision, whole.hash_revision);
    assert_true(breaks > 1);
    kv_slices_free(slices);
    write_something(r, &chance);
    put(r, name_of(1), "another");
    kv_machine_read(r->machine, &request, &sliced);
    assert_int_not_equal(sliced.hash, whole.hash);
    applier_free(r);
}

static void a_small_read_holds_nothing(void **state) {
    (void)state;
    struct applier *r = applier_new();
    applier_put(r, "a", "1");
    struct kv_request request = range_request(everything());
    struct kv_response response;
    struct kv_slices *slices = NULL;
    assert_true(kv_machine_read_slice(r->machine, &request, &slices, &response));
    assert_null(slices);
    assert_string_equal(text_of(response), "a=1 of 1");
    applier_free(r);
}

/* ---- Compactions ----------------------------------------------------------------------------- */

/* Reads one slice, deletes a key, and compacts all that the slice has seen. */
static struct kv_response read_while_compacted(struct applier *r, const struct kv_request *request,
                                               struct kv_slices **slices) {
    struct kv_response response;
    assert_false(kv_machine_read_slice(r->machine, request, slices, &response));
    assert_true(kv_slices_bytes(*slices) > 0);
    erase(r, name_of(1));
    applier_compact_all(r, applier_meta(r)->revision);
    while (!kv_machine_read_slice(r->machine, request, slices, &response))
        continue;
    return response;
}

static void begins_again_when_its_revision_is_compacted(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct kv_request request = range_request(everything());
    struct kv_slices *slices = NULL;
    struct kv_response response = read_while_compacted(r, &request, &slices);
    assert_int_equal(response.status, STATUS_OK);
    assert_int_equal(response.revision, applier_meta(r)->revision);
    assert_int_equal(response.result.count, KEYS - 1);
    assert_int_equal(response.result.item_count, KEYS - 1);
    kv_slices_free(slices);
    applier_free(r);
}

static void says_so_when_the_revision_was_the_client_s(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct kv_request request = range_request(everything());
    request.range.revision = applier_meta(r)->revision;
    struct kv_slices *slices = NULL;
    struct kv_response response = read_while_compacted(r, &request, &slices);
    assert_int_equal(response.status, STATUS_PRECONDITION);
    assert_int_equal(response.problem, KV_PROBLEM_COMPACTED);
    kv_slices_free(slices);
    applier_free(r);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equals_a_read_at_once_whatever_is_written_meanwhile),
        cmocka_unit_test(a_hash_is_the_same_whatever_is_written_meanwhile),
        cmocka_unit_test(a_small_read_holds_nothing),
        cmocka_unit_test(begins_again_when_its_revision_is_compacted),
        cmocka_unit_test(says_so_when_the_revision_was_the_client_s),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
