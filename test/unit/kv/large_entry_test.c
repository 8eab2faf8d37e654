/* Entries that are applied in steps, and the budget of transactions. */
#include "kv/budget.h"
#include "kv/machine.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define KEYS 600
#define LEASE 7
#define STEP_WORK 256
#define OPS_MAX 300

static const char *name_of(size_t number) {
    static char names[KEYS][8];
    (void)snprintf(names[number], sizeof names[number], "k%04u", (unsigned)(number % KEYS));
    return names[number];
}

static struct kv_response write_txn(struct applier *r, struct kv_txn txn, bool has_budget) {
    static uint8_t data[ENTRY_BYTES_MAX];
    size_t size = kv_txn_size(&txn);
    kv_txn_encode(&txn, data, size);
    const struct kv_request request = {.operation = KV_TXN,
                                       .txn = bytes_of(data, size),
                                       .has_budget = has_budget};
    return applier_write(r, &request);
}

static struct kv_txn txn_of(const struct kv_op *ops, size_t count) {
    return (struct kv_txn){.success = ops, .success_count = count};
}

/* ---- Steps --------------------------------------------------------------------------------- */

static struct kv_meta before;

static void assert_nothing_shows(struct applier *r) {
    const struct kv_range range = {.span = span_of("k", "l"), .is_count_only = true};
    const struct kv_event *events;
    size_t count;
    int64_t next;
    assert_memory_equal(applier_meta(r), &before, sizeof before);
    assert_in_range(kv_machine_unflushed_bytes(r->machine), 0, 16 * KIB);
    assert_string_equal(applier_value(r, name_of(0)), "v");
    assert_string_equal(applier_value(r, "new"), "");
    assert_false(kv_machine_can_read(r->machine, &(struct kv_request){.operation = KV_LEASE_READ}));
    assert_int_equal(kv_machine_history(r->machine, before.revision, MIB, false, &events, &count,
                                        &next),
                     STATUS_OK);
    assert_int_equal(count, 1);
    if (r->pauses % 32 != 0)
        return;
    assert_int_equal(applier_range(r, &range).result.count, KEYS);
    assert_int_equal(applier_scan(r, "", "", 0).item_count, KEYS);
}

/* One key in `every` has the lease. They are put out of order. */
static void given_keys(struct applier *r, size_t every) {
    applier_grant(r, LEASE, 60);
    for (size_t i = 0; i < KEYS; i++) {
        size_t number = i * 7 % KEYS;
        struct kv_op put = a_put(name_of(number), "v");
        put.put.lease = number % every == 0 ? LEASE : 0;
        write_txn(r, txn_of(&put, 1), false);
    }
    applier_flush(r);
    applier_use_steps(r, STEP_WORK);
    before = *applier_meta(r);
    r->on_pause = assert_nothing_shows;
}

static void assert_revokes_in_key_order(size_t every, bool crashes) {
    struct applier *r = applier_new();
    const struct kv_event *events;
    size_t count;
    int64_t next;
    given_keys(r, every);
    r->crashes = crashes;
    assert_int_equal(applier_revoke(r, LEASE).revision, before.revision + 1);
    assert_true(r->pauses >= KEYS / every);
    assert_int_equal(applier_meta(r)->lease_count, 0);
    assert_int_equal(kv_machine_history(r->machine, before.revision + 1, MIB, false, &events,
                                        &count, &next),
                     STATUS_OK);
    assert_int_equal(count, KEYS / every);
    for (size_t i = 0; i < count; i++)
        assert_true(bytes_equal(events[i].item.key, bytes_of_text(name_of(i * every))));
    applier_free(r);
}

static void a_revocation_shows_only_when_it_is_complete(void **state) {
    (void)state;
    for (int crashes = 0; crashes < 2; crashes++) {
        assert_revokes_in_key_order(100, crashes); /* sorted in memory */
        assert_revokes_in_key_order(10, crashes);  /* searched between bounds */
        assert_revokes_in_key_order(5, crashes);   /* searched among all keys */
    }
}

/* Of every six keys, three are long and share a record. One in five has no lease. */
static uint64_t hash_after_mixed_revocation(size_t step_work, bool is_flushed) {
    struct applier *r = applier_new();
    char key[KEY_BYTES_MAX + 16];
    applier_grant(r, LEASE, 60);
    for (int i = 0; i < KEYS; i++) {
        int width = i % 6 < 3 ? 1 : (int)KEY_BYTES_MAX;
        (void)snprintf(key, sizeof key, "k%03d%0*d", i / 6, width, i % 6);
        struct kv_op put = a_put(key, "v");
        put.put.lease = i % 5 == 0 ? 0 : LEASE;
        write_txn(r, txn_of(&put, 1), false);
    }
    if (is_flushed)
        applier_flush(r);
    if (step_work > 0)
        applier_use_steps(r, step_work);
    applier_revoke(r, LEASE);
    assert_int_equal(applier_meta(r)->key_count, KEYS / 5);
    uint64_t hash = applier_meta(r)->hash;
    applier_free(r);
    return hash;
}

static void a_search_among_long_keys_does_the_same_as_a_sorted_list(void **state) {
    (void)state;
    uint64_t listed = hash_after_mixed_revocation(0, false);
    for (size_t step_work = 4 * KIB; step_work <= 16 * KIB; step_work += 6 * KIB) {
        assert_int_equal(hash_after_mixed_revocation(step_work, false), listed);
        assert_int_equal(hash_after_mixed_revocation(step_work, true), listed);
    }
}

static void a_transaction_shows_only_when_it_is_complete(void **state) {
    struct applier *r = *state;
    const struct kv_op ops[] = {a_put("new", "1"), a_range("k0000", "k0002"), a_delete("k", "l"),
                                a_range("a", "*")};
    given_keys(r, 1);
    assert_string_equal(text_of(write_txn(r, txn_of(ops, 4), true)),
                        "then(put; k0000=v k0001=v of 2; deleted 600; new=1 of 1)");
    assert_true(r->pauses >= KEYS);
    assert_false(kv_machine_has_room(r->machine));
    applier_flush(r);
    assert_true(kv_machine_has_room(r->machine));
    assert_false(memory_base_reopen(r->base).is_partial);
}

static bool matches_none(const void *context, int64_t lease) {
    (void)context;
    (void)lease;
    return false;
}

static void assert_search_gives_up(struct applier *r) {
    const struct kv_span span = span_of("d", "e");
    assert_true(kv_machine_span_may_have_lease(r->machine, &span, matches_none, NULL));
}

static void a_search_for_leased_keys_is_bounded_among_deleted_keys(void **state) {
    struct applier *r = *state;
    const struct kv_op delete = a_delete("d", "e");
    char key[16];
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(key, sizeof key, "d%d", i);
        applier_put(r, key, "v");
    }
    write_txn(r, txn_of(&delete, 1), true);
    given_keys(r, KEYS);
    r->on_pause = assert_search_gives_up;
    applier_revoke(r, LEASE);
    assert_true(r->pauses > 0);
}

static void a_delete_during_an_alarm_counts_as_applied(void **state) {
    struct applier *r = *state;
    const struct kv_op delete = a_delete("k", "l");
    const struct kv_txn txn = txn_of(&delete, 1);
    uint8_t data[64];
    kv_txn_encode(&txn, data, kv_txn_size(&txn));
    r->machine->meta.alarms = KV_ALARM_BIT(KV_ALARM_NOSPACE);
    struct kv_request request = {.operation = KV_TXN, .txn = bytes_of(data, kv_txn_size(&txn))};
    assert_true(applier_write(r, &request).is_not_applied);
    request.is_freeing = true;
    assert_false(applier_write(r, &request).is_not_applied);
}

/* ---- The budget ---------------------------------------------------------------------------- */

static struct kv_op large_put(size_t number) {
    static uint8_t value[MIB];
    struct kv_op put = a_put(name_of(number), "");
    put.put.value = bytes_of(value, sizeof value);
    return put;
}

static void given_large_values(struct applier *r, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct kv_op put = large_put(i);
        write_txn(r, txn_of(&put, 1), true);
    }
}

static void assert_refused(struct applier *r, struct kv_txn txn) {
    uint64_t hash = applier_meta(r)->hash;
    assert_int_equal(write_txn(r, txn, true).problem, KV_PROBLEM_TOO_MANY_KEYS);
    assert_int_equal(applier_meta(r)->hash, hash);
}

static void kept_values_count_as_written_except_in_older_entries(void **state) {
    struct applier *r = *state;
    struct kv_op ops[OPS_MAX];
    size_t count = KV_BUDGET_WRITTEN_BYTES / MIB;
    given_large_values(r, count);
    for (size_t i = 0; i < count; i++) {
        ops[i] = a_put(name_of(i), "");
        ops[i].put.keeps_value = true;
    }
    assert_refused(r, txn_of(ops, count));
    assert_int_equal(write_txn(r, txn_of(ops, count - 1), true).status, STATUS_OK);
    assert_int_equal(write_txn(r, txn_of(ops, count), false).status, STATUS_OK);
}

static void returned_bytes_include_the_transactions_own_puts(void **state) {
    struct applier *r = *state;
    struct kv_op ops[OPS_MAX] = {large_put(0)};
    size_t count = KV_BUDGET_RETURNED_BYTES / MIB;
    for (size_t i = 1; i <= count; i++)
        ops[i] = a_range(name_of(0), "");
    assert_refused(r, txn_of(ops, 1 + count));
    /* An older entry takes effect all the same. */
    struct kv_response response = write_txn(r, txn_of(ops, 1 + count), false);
    assert_int_equal(response.status, STATUS_ABORTED);
    assert_false(response.is_not_applied);
    assert_int_equal(applier_meta(r)->key_count, 1);
    assert_refused(r, txn_of(ops + 1, count));
    assert_int_equal(write_txn(r, txn_of(ops + 1, count - 1), true).status, STATUS_OK);
}

static void a_range_is_charged_for_what_it_collects(void **state) {
    struct applier *r = *state;
    struct kv_op ops[16];
    given_large_values(r, 8);
    for (size_t i = 0; i < 16; i++)
        ops[i] = a_range("k", "l");
    assert_refused(r, txn_of(ops, 16));
    for (size_t i = 0; i < 8; i++) {
        ops[i].range.limit = 1;
        ops[i].range.order = KV_SORT_ASCENDING;
        ops[8 + i].range.is_keys_only = true;
    }
    assert_int_equal(write_txn(r, txn_of(ops, 16), true).status, STATUS_OK);
}

static void compared_values_count_as_read(void **state) {
    struct applier *r = *state;
    struct kv_compare compares[KV_BUDGET_READ_BYTES / MIB];
    struct kv_txn txn = {COMPARES(compares)};
    given_large_values(r, 1);
    for (size_t i = 0; i < txn.compare_count; i++)
        compares[i] = a_value_compare(name_of(0), KV_NOT_EQUAL, "");
    assert_refused(r, txn);
    txn.compare_count--;
    assert_true(write_txn(r, txn, true).result.is_success);
}

static void only_older_entries_are_charged_for_deleted_keys(void **state) {
    struct applier *r = *state;
    struct kv_op ops[OPS_MAX];
    for (size_t i = 0; i < KEYS; i++)
        applier_put(r, name_of(i), "v");
    for (size_t i = 0; i < OPS_MAX; i++)
        ops[i] = a_delete("k", "l");
    assert_int_equal(write_txn(r, txn_of(ops, OPS_MAX), false).problem, KV_PROBLEM_TOO_MANY_KEYS);
    assert_int_equal(write_txn(r, txn_of(ops, OPS_MAX), true).result.results[0].count, KEYS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, applier_setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_revocation_shows_only_when_it_is_complete),
        cmocka_unit_test(a_search_among_long_keys_does_the_same_as_a_sorted_list),
        TEST(a_transaction_shows_only_when_it_is_complete),
        TEST(a_search_for_leased_keys_is_bounded_among_deleted_keys),
        TEST(a_delete_during_an_alarm_counts_as_applied),
        TEST(kept_values_count_as_written_except_in_older_entries),
        TEST(returned_bytes_include_the_transactions_own_puts),
        TEST(a_range_is_charged_for_what_it_collects),
        TEST(compared_values_count_as_read),
        TEST(only_older_entries_are_charged_for_deleted_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
