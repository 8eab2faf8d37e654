/* A pin gives the results of the moment when it was taken, at the cost of what it returns. */
#include "kv/pin_internal.h"
#include "support/chance.h"
#include "support/operations.h"
#include "support/pin_reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 2000
#define ROUNDS 120
#define SHARED_BYTES (KEY_BYTES_MAX + 8)

/* One key in twenty is so long that it shares its record with others. */
static const char *name_of(uint64_t number) {
    static char name[SHARED_BYTES + 16];
    size_t len = number % 20 == 0 ? SHARED_BYTES : 0;
    memset(name, 'k', len);
    (void)snprintf(name + len, 16, "k%05u", (unsigned)number);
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
    if (chance_one_in(chance, 30))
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
        range.revision =
            newest -
            (int64_t)chance_below(chance,
                                  (uint64_t)(newest - applier_meta(r)->compact_revision) + 1);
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
    for (size_t i = 0; i < a->result.result_count; i++)
        assert_int_equal(a->result.results[i].count, b->result.results[i].count);
    for (size_t i = 0; i < a->result.item_count; i++)
        assert_same_item(&a->result.items[i], &b->result.items[i]);
}

static struct kv_pin *pin_of(struct applier *r, const struct kv_request *request) {
    struct kv_pin *pin = NULL;
    CHECK(kv_pin_new(r->machine, request, &pin) == STATUS_OK);
    return pin;
}

struct reading {
    struct kv_request request;
    struct kv_response expected;
    struct kv_pin *pin;
    struct arena memory;
};

static void begin(struct applier *r, struct reading *reading, struct kv_request request) {
    *reading = (struct reading){.request = request};
    kv_machine_read(r->machine, &request, &reading->expected);
    reading->expected = copy_of(reading->expected, &reading->memory);
    reading->pin = pin_of(r, &reading->request);
}

/* Returns the work that the read took. */
static uint64_t finish(struct applier *r, struct reading *reading) {
    struct kv_response response = pin_read_all(reading->pin, &reading->memory);
    uint64_t work = reading->pin->machine.view.work;
    assert_same(&reading->expected, &response);
    assert_int_equal(reading->expected.hash, response.hash);
    assert_int_equal(reading->expected.hash_revision, response.hash_revision);
    kv_pin_free(r->machine, reading->pin);
    arena_close(&reading->memory);
    return work;
}

static uint64_t work_of(struct applier *r, struct kv_range range) {
    struct reading reading;
    begin(r, &reading, range_request(range));
    return finish(r, &reading);
}

static void pins_outlast_writes_flushes_compactions_and_their_machine(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct reading readings[3];
    for (size_t i = 0; i < ROUNDS + 3; i++) {
        const struct kv_request hash = {.operation = KV_HASH, .range = everything()};
        if (i >= 3)
            finish(r, &readings[i % 3]);
        if (i < ROUNDS)
            begin(r, &readings[i % 3], i % 10 == 0 ? hash : range_request(any_range(r, &chance)));
        write_something(r, &chance);
        if (i % 25 == 24)
            applier_compact_all(r, applier_meta(r)->revision);
        if (i % 40 == 39)
            applier_restart(r);
    }
    applier_free(r);
}

static void a_pin_keeps_a_memtable_that_is_being_flushed(void **state) {
    struct applier *r = *state;
    struct reading reading;
    put(r, "a", "frozen");
    applier_freeze(r);
    put(r, "b", "active");
    begin(r, &reading, range_request(everything()));
    assert_int_equal(kv_pin_retained_bytes(reading.pin), 0);
    put(r, "b", "later");
    applier_store(r);
    applier_finish(r);
    assert_true(kv_pin_retained_bytes(reading.pin) > 0);
    finish(r, &reading);
}

static void read_while_paused(struct applier *r) {
    const struct kv_op ops[] = {a_range("a", "*")};
    const struct kv_txn txn = {SUCCESS(ops)};
    uint8_t data[256];
    struct reading reading;
    kv_txn_encode(&txn, data, kv_txn_size(&txn));
    begin(r, &reading,
          (struct kv_request){.operation = KV_READ_TXN, .txn = bytes_of(data, kv_txn_size(&txn))});
    finish(r, &reading);
    work_of(r, everything());
    work_of(r, (struct kv_range){.span = everything().span, .is_count_only = true});
}

static void a_pin_sees_nothing_of_a_paused_entry(void **state) {
    struct applier *r = *state;
    const struct kv_op ops[] = {a_put("a", "new"), a_delete("k", "l")};
    for (uint64_t i = 0; i < 50; i++)
        put(r, name_of(i), "v");
    applier_use_steps(r, 4096);
    r->on_pause = read_while_paused;
    applier_txn(r, &(struct kv_txn){SUCCESS(ops)});
    assert_true(r->pauses > 3);
    read_while_paused(r);
}

static void corruption_is_reported_to_the_machine(void **state) {
    struct applier *r = *state;
    const struct kv_request request = range_request(everything());
    struct arena memory = {0};
    put(r, "b", "v");
    applier_flush(r);
    memory_base_damage(r->base, bytes_of_text("\3b"));
    struct kv_pin *pin = pin_of(r, &request);
    assert_int_equal(pin_read_all(pin, &memory).status, STATUS_CORRUPT);
    kv_pin_free(r->machine, pin);
    assert_int_equal(kv_machine_damaged(r->machine), 1);
}

/* ---- Cost ------------------------------------------------------------------------------------ */

static void the_machine_gives_up_a_large_read_early(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct kv_request request = range_request(everything());
    struct kv_response response;
    uint64_t reads = memory_base_reads(r->base);
    assert_false(kv_machine_try_read(r->machine, &request, 8 * KIB, &response));
    assert_true(memory_base_reads(r->base) - reads < 40);
    request.range.span = span_of("k00001", "k00004");
    assert_true(kv_machine_try_read(r->machine, &request, 8 * KIB, &response));
    assert_int_equal(response.result.item_count, 3);
    applier_free(r);
}

/* As when a client spreads its pages over three members: with and without a fixed revision. */
static void later_pages_do_not_count_all_keys_again(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    for (int is_fixed = 0; is_fixed < 2; is_fixed++) {
        struct kv_range range = {.span = span_of("k", is_fixed ? "k1" : "k2"),
                                 .limit = 10,
                                 .revision = is_fixed ? applier_meta(r)->revision : 0};
        uint64_t first_work = work_of(r, range);
        for (unsigned from = 30; from < KEYS / 2; from += 30) {
            char key[16];
            (void)snprintf(key, sizeof key, "k%05u", from);
            write_something(r, &chance);
            range.span.key = bytes_of_text(key);
            assert_true(work_of(r, range) < first_work / 8);
        }
    }
    applier_free(r);
}

static void a_repeated_count_reads_only_the_changes(void **state) {
    (void)state;
    struct chance chance = chance_new();
    struct applier *r = given_many_keys(&chance);
    struct kv_range range = {.span = span_of("k00500", "l"), .is_count_only = true};
    uint64_t first_work = work_of(r, range);
    for (int i = 0; i < 30; i++) {
        write_something(r, &chance);
        range.revision = applier_meta(r)->revision - (int64_t)chance_below(&chance, 20);
        assert_true(work_of(r, range) < first_work / 8);
    }
    erase(r, name_of(501));
    erase(r, name_of(502));
    put(r, "a", "outside");
    applier_compact_all(r, applier_meta(r)->revision);
    range.revision = 0;
    assert_true(work_of(r, range) > first_work / 2);
    applier_free(r);
}

static void only_returned_values_are_read(void **state) {
    struct applier *r = *state;
    static char value[64 * KIB];
    const struct kv_range ranges[] = {
        {.limit = 2, .order = KV_SORT_ASCENDING},
        {.limit = 2, .order = KV_SORT_DESCENDING},
        {.limit = 2, .order = KV_SORT_DESCENDING, .target = KV_SORT_BY_MOD},
        {.limit = 2, .min_create_revision = 20},
        {.min_mod_revision = 40},
        {.is_keys_only = true},
    };
    memset(value, 'v', sizeof value - 1);
    for (uint64_t i = 0; i < 40; i++)
        put(r, name_of(i), value);
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        struct kv_range range = ranges[i];
        range.span = everything().span;
        assert_true(work_of(r, range) < 3 * sizeof value);
    }
}

#define WITH_APPLIER(test) cmocka_unit_test_setup_teardown(test, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pins_outlast_writes_flushes_compactions_and_their_machine),
        WITH_APPLIER(a_pin_keeps_a_memtable_that_is_being_flushed),
        WITH_APPLIER(a_pin_sees_nothing_of_a_paused_entry),
        WITH_APPLIER(corruption_is_reported_to_the_machine),
        cmocka_unit_test(the_machine_gives_up_a_large_read_early),
        cmocka_unit_test(later_pages_do_not_count_all_keys_again),
        cmocka_unit_test(a_repeated_count_reads_only_the_changes),
        WITH_APPLIER(only_returned_values_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
