/* The origins of revisions, and the revision at a time. */
#include "kv/lock_key.h"
#include "kv/record.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOON_MS UINT64_C(1800000000000)
#define HOUR_MS UINT64_C(3600000)

/* The leader's date is NOON_MS, plus logged time, plus this. */
static int64_t clock_error_ms;

static uint64_t date(const struct applier *r) {
    return NOON_MS + r->now_ms + (uint64_t)clock_error_ms;
}

static struct kv_response write_dated(struct applier *r, struct kv_request request) {
    request.has_origin = true;
    request.wall_at_ms = date(r);
    return applier_write(r, &request);
}

static struct kv_request put_of(const char *key, const char *user, const char *address) {
    return (struct kv_request){.operation = KV_PUT,
                               .key = bytes_of_text(key),
                               .caller.user = bytes_of_text(user),
                               .sender.address = ip_parse(address)};
}

/* Returns its date. */
static uint64_t put_after(struct applier *r, uint64_t passed_ms) {
    r->now_ms += passed_ms;
    assert_int_equal(write_dated(r, put_of("k", "ann", "10.0.0.1")).status, STATUS_OK);
    return date(r);
}

static void compact(struct applier *r, int64_t revision) {
    write_dated(r, (struct kv_request){.operation = KV_COMPACT, .revision = revision});
    while (applier_meta(r)->sweep_revision != 0)
        write_dated(r, (struct kv_request){.operation = KV_SWEEP});
}

static struct kv_origin origin_of(struct applier *r, int64_t revision) {
    struct kv_origin origin;
    assert_int_equal(kv_machine_origin(r->machine, revision, &origin), STATUS_OK);
    return origin;
}

static void expect_moment(struct applier *r, uint64_t at_ms, enum kv_moment_kind kind,
                          int64_t revision) {
    struct kv_response response;
    kv_machine_read(r->machine,
                    &(struct kv_request){.operation = KV_REVISION_AT, .wall_at_ms = at_ms},
                    &response);
    assert_int_equal(response.status, STATUS_OK);
    assert_int_equal(response.moment.kind, kind);
    assert_int_equal(response.moment.revision, revision);
}

/* ---- Origins ------------------------------------------------------------------------------- */

/* Each revision has another IPv6 address than the one before, and one of 20 longest names. */
struct client {
    char user[KEY_BYTES_MAX + 1];
    char address[IP_TEXT_BYTES];
};

static struct client client_of(int64_t revision) {
    struct client client;
    (void)snprintf(client.user, sizeof client.user, "%0480u", (unsigned)revision % 20);
    (void)snprintf(client.address, sizeof client.address, "2001:db8::%x",
                   (unsigned)revision % 0xffff + 1);
    return client;
}

static void put_as_many_clients(struct applier *r, int count) {
    for (int i = 0; i < count; i++) {
        struct client client = client_of(applier_meta(r)->revision + 1);
        r->now_ms = 5 * (uint64_t)(applier_meta(r)->revision + 1);
        write_dated(r, put_of("k", client.user, client.address));
    }
}

static void expect_client(struct applier *r, int64_t revision) {
    char address[IP_TEXT_BYTES];
    struct client client = client_of(revision);
    struct kv_origin origin = origin_of(r, revision);
    assert_int_equal(origin.at_ms, NOON_MS + 5 * (uint64_t)revision);
    assert_true(bytes_equal(origin.user, bytes_of_text(client.user)));
    assert_string_equal(ip_text(&origin.address, address), client.address);
}

static void origins_survive_a_flush_and_a_restart(void **state) {
    struct applier *r = *state;
    put_as_many_clients(r, 500);
    applier_flush(r);
    put_as_many_clients(r, 500);
    uint64_t hash = applier_meta(r)->hash;
    applier_restart(r);
    assert_int_equal(applier_meta(r)->hash, hash);
    for (int64_t revision = 2; revision <= 1001; revision++)
        expect_client(r, revision);
    assert_int_equal(origin_of(r, 1).at_ms, 0);
    assert_int_equal(origin_of(r, 1002).at_ms, 0);
}

/* As LMDB stores them: a large record in a page of its own, and small ones in half-full pages. */
static enum status count_origin_bytes(void *context, struct bytes key, struct bytes record) {
    if (key.data[0] == KV_TABLE_CONFIGURATION && record.data)
        *(size_t *)context += 2 * (18 + key.len) + (record.len > 2000 ? 4096 : 2 * record.len);
    return STATUS_OK;
}

static void long_names_and_ipv6_take_less_than_32_bytes(void **state) {
    struct applier *r = *state;
    size_t bytes = 0;
    put_as_many_clients(r, 10000);
    applier_freeze(r);
    assert_int_equal(kv_memtable_each(r->flush->memtable, count_origin_bytes, &bytes), STATUS_OK);
    assert_in_range(bytes / 10000, 16, 30);
}

static uint64_t work_of_finding(struct applier *r, int64_t revision) {
    uint64_t before = kv_machine_work(r->machine);
    assert_int_not_equal(origin_of(r, revision).at_ms, 0);
    return kv_machine_work(r->machine) - before;
}

static void finding_an_origin_skips_no_tombstones_of_keys(void **state) {
    struct applier *r = *state;
    char key[16];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "%d", i);
        struct kv_request request = put_of(key, "ann", "10.0.0.1");
        write_dated(r, request);
        request.operation = KV_DELETE;
        write_dated(r, request);
    }
    put_after(r, 1);
    applier_flush(r);
    int64_t revision = applier_meta(r)->revision;
    uint64_t work = work_of_finding(r, revision);
    compact(r, revision);
    assert_in_range(work_of_finding(r, revision), 0, 2 * work);
}

static void compaction_removes_origins_and_names(void **state) {
    struct applier *r = *state;
    for (int i = 0; i < 70000; i++)
        write_dated(r, put_of("k", i < 30 ? client_of(i).user : "ann", "10.0.0.1"));
    put_as_many_clients(r, 100);
    int64_t kept = applier_meta(r)->revision - 50;
    compact(r, kept);
    assert_int_equal(origin_of(r, kept - 1).at_ms, 0);
    for (int64_t revision = kept; revision <= kept + 50; revision++)
        expect_client(r, revision);
    /* Besides the versions: the key, the minute, 21 names, a block and two pages at most. */
    uint64_t records = applier_meta(r)->record_count - applier_meta(r)->version_count;
    assert_in_range(records, 21, 2 + 21 + 3);
}

/* Returns the revision. */
static int64_t put_leased(struct applier *r, const char *key, int64_t lease, bool is_2_4) {
    uint8_t data[64];
    struct kv_op ops[] = {a_put(key, "value")};
    ops[0].put.lease = lease;
    const struct kv_txn txn = {SUCCESS(ops)};
    kv_txn_encode(&txn, data, kv_txn_size(&txn));
    return write_dated(r, (struct kv_request){.operation = KV_TXN,
                                              .txn = bytes_of(data, kv_txn_size(&txn)),
                                              .has_lock_origins = is_2_4})
        .revision;
}

enum kept { NOT_KEPT, WAS_FREE, HAS_WAITED };

static enum kept kept_of(struct applier *r, const char *key, int64_t created) {
    struct kv_origin origin;
    bool was_free = false;
    enum status status =
        kv__lock_key_origin(r->machine, bytes_of_text(key), created, &origin, &was_free);
    assert_true(status == STATUS_OK || status == STATUS_NOT_FOUND);
    return status != STATUS_OK ? NOT_KEPT : was_free ? WAS_FREE : HAS_WAITED;
}

static void the_origin_of_a_lock_key_lasts_exactly_as_long_as_the_key(void **state) {
    struct applier *r = *state;
    applier_grant(r, 1, 60);
    applier_grant(r, 2, 60);
    assert_int_equal(kept_of(r, "old/1", put_leased(r, "old/1", 1, false)), NOT_KEPT);
    assert_int_equal(kept_of(r, "service", put_leased(r, "service", 1, true)), NOT_KEPT);
    int64_t first = put_leased(r, "a/1", 1, true);
    int64_t second = put_leased(r, "a/2", 2, true);
    compact(r, put_leased(r, "a/1", 1, true));
    assert_int_equal(kept_of(r, "a/1", first), WAS_FREE);
    assert_int_equal(kept_of(r, "a/2", second), HAS_WAITED);
    put_leased(r, "a/2", 0, true);
    write_dated(r, (struct kv_request){.operation = KV_LEASE_REVOKE,
                                       .lease = 1,
                                       .has_lock_origins = true});
    assert_int_equal(kept_of(r, "a/1", first), NOT_KEPT);
    assert_int_equal(kept_of(r, "a/2", second), NOT_KEPT);
}

static void older_commands_neither_add_nor_remove_origins(void **state) {
    struct applier *r = *state;
    put_as_many_clients(r, 1000);
    applier_put(r, "k", "v");
    uint64_t records = applier_meta(r)->record_count - applier_meta(r)->version_count;
    applier_put(r, "k", "v");
    applier_compact_all(r, 1003);
    assert_int_equal(origin_of(r, 1003).at_ms, 0);
    assert_int_equal(applier_meta(r)->record_count - applier_meta(r)->version_count, records);
    put_after(r, 1);
    compact(r, 1004);
    assert_true(applier_meta(r)->record_count - applier_meta(r)->version_count < records - 3);
}

static void a_write_that_changes_nothing_has_no_origin(void **state) {
    struct applier *r = *state;
    uint64_t at_ms = put_after(r, 1);
    r->now_ms += 10;
    write_dated(r, (struct kv_request){.operation = KV_DELETE, .key = bytes_of_text("none")});
    assert_int_equal(origin_of(r, 2).at_ms, at_ms);
    assert_int_equal(origin_of(r, 3).at_ms, 0);
}

static void a_revision_is_revealed_only_with_a_key_that_it_changed(void **state) {
    struct applier *r = *state;
    write_dated(r, put_of("a", "ann", ""));
    write_dated(r, put_of("b", "bob", ""));
    write_dated(r, (struct kv_request){.operation = KV_DELETE, .key = bytes_of_text("a")});
    const struct bytes a = bytes_of_text("a");
    const struct kv_key_change changes[] = {{a, 2}, {a, 4},  {a, 0},
                                            {a, 3}, {a, -1}, {bytes_of_text("c"), 3}};
    struct kv_response response;
    kv_machine_read(r->machine,
                    &(struct kv_request){.operation = KV_ORIGINS,
                                         .changes = changes,
                                         .change_count = 6},
                    &response);
    assert_int_equal(response.origin_count, 6);
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(response.origins[i].at_ms, i < 3 ? NOON_MS : 0);
}

static void an_entry_that_crashes_halfway_has_its_origin(void **state) {
    struct applier *r = *state;
    const struct kv_op op = {.kind = KV_OP_DELETE,
                             .delete.span = {kv_smallest_key(), kv_smallest_key()}};
    const struct kv_txn txn = {.success = &op, .success_count = 1};
    uint8_t encoded[64];
    for (int64_t i = 0; i < 20; i++)
        write_dated(r, put_of(client_of(i).address, "ann", ""));
    applier_use_steps(r, 1000);
    r->crashes = true;
    kv_txn_encode(&txn, encoded, kv_txn_size(&txn));
    write_dated(r, (struct kv_request){.operation = KV_TXN,
                                       .txn = bytes_of(encoded, kv_txn_size(&txn)),
                                       .sender.name = bytes_of_text("bob")});
    assert_true(r->pauses > 1);
    assert_true(bytes_equal(origin_of(r, 22).user, bytes_of_text("bob")));
}

/* ---- Times --------------------------------------------------------------------------------- */

static void a_time_has_the_last_revision_up_to_it(void **state) {
    struct applier *r = *state;
    expect_moment(r, NOON_MS, KV_MOMENT_UNKNOWN, 0);
    put_as_many_clients(r, 100);
    expect_moment(r, NOON_MS + 9, KV_MOMENT_UNKNOWN, 2);
    for (uint64_t ms = 10; ms < 510; ms++)
        expect_moment(r, NOON_MS + ms, KV_MOMENT_FOUND, (int64_t)ms / 5);
    compact(r, 50);
    expect_moment(r, NOON_MS + 249, KV_MOMENT_COMPACTED, 50);
    expect_moment(r, NOON_MS + 250, KV_MOMENT_FOUND, 50);
}

static void a_time_next_to_revisions_without_an_origin_is_unknown(void **state) {
    struct applier *r = *state;
    applier_put(r, "k", "v");
    uint64_t third = put_after(r, 10);
    uint64_t fourth = put_after(r, 10);
    applier_put(r, "k", "v");
    uint64_t sixth = put_after(r, 10);
    expect_moment(r, third - 1, KV_MOMENT_UNKNOWN, 3);
    expect_moment(r, fourth - 1, KV_MOMENT_FOUND, 3);
    expect_moment(r, fourth + 1, KV_MOMENT_UNKNOWN, 6);
    expect_moment(r, sixth, KV_MOMENT_FOUND, 6);
    applier_put(r, "k", "v");
    expect_moment(r, sixth + 1, KV_MOMENT_UNKNOWN, 0);
}

static void a_time_that_the_clock_shows_twice_is_ambiguous(void **state) {
    struct applier *r = *state;
    uint64_t old = put_after(r, 0);
    uint64_t before_step = put_after(r, 2 * HOUR_MS);
    clock_error_ms = -(int64_t)HOUR_MS;
    uint64_t after_step = put_after(r, 1000);
    assert_int_equal(origin_of(r, 4).at_ms, after_step);
    expect_moment(r, old + 1, KV_MOMENT_FOUND, 2);
    expect_moment(r, after_step, KV_MOMENT_AMBIGUOUS, 2);
    expect_moment(r, before_step, KV_MOMENT_AMBIGUOUS, 3);
    expect_moment(r, before_step + 1000, KV_MOMENT_FOUND, 4);
    put_after(r, 1000);
    expect_moment(r, before_step + 1500, KV_MOMENT_AMBIGUOUS, 4);
    uint64_t later = put_after(r, 3 * HOUR_MS);
    put_after(r, 1);
    expect_moment(r, later, KV_MOMENT_FOUND, 6);
}

static void a_step_back_is_noticed_although_the_dates_ascend(void **state) {
    struct applier *r = *state;
    uint64_t first = put_after(r, 0);
    clock_error_ms = -8000;
    put_after(r, 10000);
    expect_moment(r, first + 1000, KV_MOMENT_FOUND, 2);
    expect_moment(r, first + 5000, KV_MOMENT_AMBIGUOUS, 2);
    expect_moment(r, first + 10000, KV_MOMENT_FOUND, 3);
}

static void a_step_forward_and_a_small_delay_leave_no_doubt(void **state) {
    struct applier *r = *state;
    put_after(r, 0);
    clock_error_ms = (int64_t)HOUR_MS;
    expect_moment(r, put_after(r, 10), KV_MOMENT_FOUND, 3);
    clock_error_ms -= 500;
    expect_moment(r, put_after(r, 600), KV_MOMENT_FOUND, 4);
}

static int setup(void **state) {
    clock_error_ms = 0;
    return applier_setup(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(origins_survive_a_flush_and_a_restart),
        TEST(long_names_and_ipv6_take_less_than_32_bytes),
        TEST(finding_an_origin_skips_no_tombstones_of_keys),
        TEST(compaction_removes_origins_and_names),
        TEST(the_origin_of_a_lock_key_lasts_exactly_as_long_as_the_key),
        TEST(older_commands_neither_add_nor_remove_origins),
        TEST(a_write_that_changes_nothing_has_no_origin),
        TEST(a_revision_is_revealed_only_with_a_key_that_it_changed),
        TEST(an_entry_that_crashes_halfway_has_its_origin),
        TEST(a_time_has_the_last_revision_up_to_it),
        TEST(a_time_next_to_revisions_without_an_origin_is_unknown),
        TEST(a_time_that_the_clock_shows_twice_is_ambiguous),
        TEST(a_step_back_is_noticed_although_the_dates_ascend),
        TEST(a_step_forward_and_a_small_delay_leave_no_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
