/* What a read transaction with `page_bytes` shows to whom. */
#include "support/assertions.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct applier *store;

static void change(enum kv_auth_change_kind kind, const char *name) {
    static const uint8_t key[KV_TOKEN_KEY_BYTES] = {1};
    const struct kv_request request = {.operation = KV_AUTH_CHANGE,
                                       .auth = {.change = kind,
                                                .user = bytes_of_text(name),
                                                .role = bytes_of_text(name),
                                                .token_key = bytes_of(key, sizeof key),
                                                .permission = {KV_READ, span_of("app/", "app0")}}};
    assert_int_equal(applier_write(store, &request).problem, KV_PROBLEM_NONE);
}

/* Ann may read the folder app/, but not the key app. */
static int setup(void **state) {
    const struct kv_op puts[] = {a_put("app", "secret"), a_put("app/a", "1"), a_put("app/b", "2")};
    const enum kv_auth_change_kind steps[] = {KV_USER_ADD, KV_ROLE_ADD, KV_ROLE_GRANT,
                                              KV_USER_GRANT};
    *state = store = applier_new();
    assert_ok(applier_txn(store, &(struct kv_txn){SUCCESS(puts)}).status);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        change(steps[i], "root");
        change(steps[i], "ann");
    }
    change(KV_AUTH_ENABLE, "");
    return 0;
}

static struct kv_response read_as(const char *user, size_t page_bytes, struct kv_range folder) {
    uint8_t data[256];
    struct kv_response response;
    folder.span = span_of("app/", "app0");
    const struct kv_op ranges[] = {{.kind = KV_OP_RANGE, .range.span = span_of("app", "")},
                                   {.kind = KV_OP_RANGE, .range = folder}};
    const struct kv_txn txn = {SUCCESS(ranges)};
    kv_txn_encode(&txn, data, kv_txn_size(&txn));
    const struct kv_request request = {.operation = KV_READ_TXN,
                                       .caller.user = bytes_of_text(user),
                                       .page_bytes = page_bytes,
                                       .txn = bytes_of(data, kv_txn_size(&txn))};
    kv_machine_read(store->machine, &request, &response);
    return response;
}

static void leaves_out_only_the_range_that_is_denied(void **state) {
    (void)state;
    struct kv_response response = read_as("ann", KIB, (struct kv_range){.limit = 1});
    assert_ok(response.status);
    assert_int_equal(response.result.results[0].item_count, 0);
    assert_true(response.result.results[0].count < 0);
    assert_int_equal(response.result.results[1].item_count, 2);

    response = read_as("root", 1, (struct kv_range){});
    assert_int_equal(response.result.results[0].item_count, 1);
    assert_int_equal(response.result.results[1].item_count, 1);
    assert_true(response.result.results[1].has_more);
}

static void needs_a_user_and_a_revision_that_exist(void **state) {
    (void)state;
    assert_int_equal(read_as("", KIB, (struct kv_range){}).problem, KV_PROBLEM_NO_LOGIN);
    assert_int_equal(read_as("gone", KIB, (struct kv_range){}).problem,
                     KV_PROBLEM_PERMISSION_DENIED);
    const struct kv_response future = read_as("ann", KIB, (struct kv_range){.revision = 99});
    assert_int_not_equal(future.status, STATUS_OK);
    assert_int_equal(future.result.result_count, 0);
}

static void any_other_transaction_is_refused_as_a_whole(void **state) {
    (void)state;
    const struct kv_range others[] = {{.is_count_only = true},
                                      {.order = KV_SORT_DESCENDING},
                                      {.min_mod_revision = 2}};
    assert_int_equal(read_as("ann", 0, (struct kv_range){}).problem, KV_PROBLEM_PERMISSION_DENIED);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_int_equal(read_as("ann", KIB, others[i]).problem, KV_PROBLEM_PERMISSION_DENIED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(leaves_out_only_the_range_that_is_denied),
        TEST(needs_a_user_and_a_revision_that_exist),
        TEST(any_other_transaction_is_refused_as_a_whole),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
