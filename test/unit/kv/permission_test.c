/* The permission that each operation needs. auth_test.c has the rules for users, spans and
 * leases. */
#include "kv/inspect.h"
#include "kv/permission.h"
#include "support/arrays.h"
#include "support/assertions.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define ANYBODY "anonymous guest reader writer root"
#define USERS "guest reader writer root"
#define READERS "reader root"
#define WRITERS "writer root"

static struct applier *store;

static enum kv_problem change(enum kv_auth_change_kind kind, const char *name,
                              struct kv_permission permission) {
    static const uint8_t key[KV_TOKEN_KEY_BYTES] = {1};
    const struct kv_request request = {KV_AUTH_CHANGE, .caller.user = bytes_of_text("root"),
                                       .auth = {.change = kind,
                                                .user = bytes_of_text(name),
                                                .role = bytes_of_text(name),
                                                .token_key = bytes_of(key, sizeof key),
                                                .permission = permission}};
    return applier_write(store, &request).problem;
}

static void add_user_with_role(const char *name, enum kv_permission_kind kind,
                               struct kv_span span) {
    const enum kv_auth_change_kind steps[] = {KV_USER_ADD, KV_ROLE_ADD, KV_ROLE_GRANT,
                                              KV_USER_GRANT};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++)
        assert_int_equal(change(steps[i], name, (struct kv_permission){kind, span}),
                         KV_PROBLEM_NONE);
}

/* The key "k" is attached to lease 7. */
static int setup(void **state) {
    struct kv_op put[] = {a_put("k", "v")};
    *state = store = applier_new();
    put->put.lease = applier_grant(store, 7, 60).lease;
    assert_ok(applier_txn(store, &(struct kv_txn){SUCCESS(put)}).status);
    add_user_with_role("root", KV_READ, span_of("x", ""));
    add_user_with_role("guest", KV_READ_WRITE, span_of("x", ""));
    add_user_with_role("reader", KV_READ, span_of("k", "l"));
    add_user_with_role("writer", KV_WRITE, span_of("k", "l"));
    assert_int_equal(change(KV_AUTH_ENABLE, "", (struct kv_permission){0}), KV_PROBLEM_NONE);
    return 0;
}

static const char *who_may(struct kv_request request) {
    static char names[64];
    const char *const users[] = {"anonymous", "guest", "reader", "writer", "root"};
    memset(names, 0, sizeof names);
    for (size_t i = 0; i < sizeof users / sizeof users[0]; i++) {
        struct kv_response response = {0};
        request.caller.user = bytes_of_text(i == 0 ? "" : users[i]);
        assert_ok(kv__permission_check(store->machine, &request, &response));
        if (response.problem == KV_PROBLEM_NONE) {
            array_append(names, " ");
            array_append(names, users[i]);
        }
    }
    return names + 1;
}

static const char *who_may_run(struct kv_op op) {
    uint8_t data[128];
    const struct kv_txn txn = {.success = &op, .success_count = 1};
    kv_txn_encode(&txn, data, kv_txn_size(&txn));
    return who_may((struct kv_request){KV_TXN, .txn = bytes_of(data, kv_txn_size(&txn))});
}

static void each_operation_needs_its_permission(void **state) {
    (void)state;
    const struct {
        enum kv_operation operation;
        const char *users;
    } cases[] = {
        {KV_PUT, WRITERS},         {KV_DELETE, WRITERS},     {KV_LEASE_REVOKE, WRITERS},
        {KV_LEASE_RENEW, WRITERS}, {KV_GET, READERS},        {KV_SCAN, READERS},
        {KV_RANGE, READERS},       {KV_INSPECT, READERS},    {KV_ORIGINS, READERS},
        {KV_LEASE_READ, READERS},  {KV_LEASE_LIST, READERS}, {KV_LEASE_GRANT, USERS},
        {KV_REVISION_AT, USERS},   {KV_ALARM_LIST, USERS},   {KV_COMPACT, "root"},
        {KV_SWEEP, "root"},        {KV_ALARM, "root"},       {KV_AUTH_CHANGE, "root"},
        {KV_SETTING, "root"},      {KV_HASH, "root"},        {KV_LEASE_CHECKPOINT, "root"}};
    struct kv_inspection inspection = {KV_INSPECT_USAGE, .limit = 1};
    struct kv_request request = {.key = bytes_of_text("k"),
                                 .end = bytes_of_text("l"),
                                 .range.span = span_of("k", "l"),
                                 .lease = 7,
                                 .wants_keys = true,
                                 .inspection = &inspection,
                                 .changes = &(struct kv_key_change){bytes_of_text("k"), 2},
                                 .change_count = 1};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        request.operation = cases[i].operation;
        assert_string_equal(who_may(request), cases[i].users);
    }
    inspection.kind = KV_INSPECT_READABLE;
    assert_string_equal(who_may((struct kv_request){KV_INSPECT, .inspection = &inspection}), USERS);
    assert_string_equal(who_may((struct kv_request){KV_LEASE_READ, .lease = 7}), USERS);
}

static void each_operation_of_a_transaction_needs_its_permission(void **state) {
    (void)state;
    struct kv_op delete = a_delete("k", "l");
    assert_string_equal(who_may_run(a_range("k", "l")), READERS);
    assert_string_equal(who_may_run(a_put("k", "")), WRITERS);
    assert_string_equal(who_may_run(a_delete("k", "m")), "root");
    assert_string_equal(who_may_run(delete), WRITERS);
    delete.delete.wants_previous = true;
    assert_string_equal(who_may_run(delete), "root");
}

static void a_list_of_leases_needs_the_keys_of_every_lease(void **state) {
    (void)state;
    assert_ok(
        applier_write(store, &(struct kv_request){KV_LEASE_GRANT,
                                                  .caller.user = bytes_of_text("root"), .lease = 1})
            .status);
    assert_string_equal(who_may((struct kv_request){.operation = KV_LEASE_LIST}), READERS);
}

static void watches_and_administration_need_their_rights(void **state) {
    (void)state;
    struct kv_request request = {KV_PERMIT, .auth = {.right = KV_RIGHT_LOGIN,
                                                     .permission.span = span_of("k", "l")}};
    assert_string_equal(who_may(request), USERS);
    request.auth.right = KV_RIGHT_READ;
    assert_string_equal(who_may(request), READERS);
    request.auth.right = KV_RIGHT_ADMIN;
    assert_string_equal(who_may(request), "root");
}

static void a_user_reads_only_its_own_account_and_roles(void **state) {
    (void)state;
    const char *const users[] = {
        [KV_AUTH_STATUS] = ANYBODY, [KV_AUTH_LOGIN] = ANYBODY,    [KV_AUTH_USER] = READERS,
        [KV_AUTH_ROLE] = WRITERS,   [KV_AUTH_USERS] = "root",     [KV_AUTH_ROLES] = "root",
        [KV_AUTH_HIDINGS] = "root", [KV_AUTH_INVITATION] = "root"};
    struct kv_request request = {KV_AUTH_READ, .auth = {.user = bytes_of_text("reader"),
                                                        .role = bytes_of_text("writer")}};
    for (size_t i = 0; i < sizeof users / sizeof users[0]; i++) {
        request.auth.read = (enum kv_auth_read_kind)i;
        assert_string_equal(who_may(request), users[i]);
    }
}

static void an_outdated_strict_login_is_valid_only_for_an_administrator(void **state) {
    (void)state;
    assert_string_equal(who_may((struct kv_request){KV_PERMIT, .caller.is_strict = true}), "root");
}

static uint64_t rights_of(const char *user) {
    struct kv_response response;
    kv_machine_read(store->machine,
                    &(struct kv_request){KV_PERMIT, .caller.user = bytes_of_text(user)}, &response);
    return response.auth.rights;
}

/* Open watches end when this number changes. */
static void the_number_of_a_users_rights_follows_its_permissions(void **state) {
    (void)state;
    uint64_t before = rights_of("reader");
    add_user_with_role("same", KV_READ, span_of("k", "l"));
    add_user_with_role("wider", KV_READ, span_of("k", "m"));
    assert_int_equal(rights_of("same"), before);
    assert_int_not_equal(rights_of("wider"), before);
    assert_int_not_equal(rights_of("writer"), before);
    assert_int_equal(change(KV_USER_REVOKE, "reader", (struct kv_permission){0}), KV_PROBLEM_NONE);
    assert_int_not_equal(rights_of("reader"), before);
    assert_int_not_equal(rights_of("reader"), rights_of("root"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_operation_needs_its_permission),
        TEST(each_operation_of_a_transaction_needs_its_permission),
        TEST(a_list_of_leases_needs_the_keys_of_every_lease),
        TEST(watches_and_administration_need_their_rights),
        TEST(a_user_reads_only_its_own_account_and_roles),
        TEST(an_outdated_strict_login_is_valid_only_for_an_administrator),
        TEST(the_number_of_a_users_rights_follows_its_permissions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
