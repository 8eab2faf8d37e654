/* Users and roles: who may do what, and how that is changed. */
#include "kv/auth.h"

#include "kv/logins.h"
#include "kv/pin_internal.h"
#include "support/chance.h"
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK "nothing is wrong"
#define DENIED "the user has no role that permits this"
#define LOG_IN "authentication is enabled: log in first"
#define LOG_IN_AGAIN "the login is no longer valid: log in again"

static const uint8_t token_key[KV_TOKEN_KEY_BYTES] = {1, 2, 3};

/* The revision of users and roles. */
static int64_t now(struct applier *r) {
    const struct kv_auth_status *auth;
    assert_int_equal(kv_machine_auth(r->machine, &auth), STATUS_OK);
    return auth->revision;
}

/* Someone who has just logged in; "" has not. */
static struct kv_caller as(struct applier *r, const char *user) {
    return (struct kv_caller){.user = bytes_of_text(user), .login_revision = now(r)};
}

static const char *say(struct kv_response response) {
    assert_int_equal(response.status,
                     response.problem == KV_PROBLEM_NONE ? STATUS_OK : STATUS_PRECONDITION);
    return kv_problem_text(response.problem);
}

/* A change by an administrator. */
static const char *change(struct applier *r, struct kv_auth_request auth) {
    auth.token_key = bytes_of(token_key, sizeof token_key);
    const struct kv_request request = {.operation = KV_AUTH_CHANGE,
                                       .caller = as(r, "root"),
                                       .auth = auth};
    return say(applier_write(r, &request));
}

static const char *add_user(struct applier *r, const char *user) {
    return change(r, (struct kv_auth_request){.change = KV_USER_ADD,
                                              .user = bytes_of_text(user),
                                              .password = bytes_of_text("hash")});
}

static const char *of_user(struct applier *r, enum kv_auth_change_kind kind, const char *user,
                           const char *role) {
    return change(r, (struct kv_auth_request){.change = kind,
                                              .user = bytes_of_text(user),
                                              .role = bytes_of_text(role),
                                              .password = bytes_of_text("new hash")});
}

static const char *of_role(struct applier *r, enum kv_auth_change_kind kind, const char *role,
                           enum kv_permission_kind permission, const char *key, const char *end) {
    return change(r, (struct kv_auth_request){.change = kind,
                                              .role = bytes_of_text(role),
                                              .permission = {.kind = permission,
                                                             .span = span_of(key, end)}});
}

static const char *turn(struct applier *r, enum kv_auth_change_kind kind) {
    return change(r, (struct kv_auth_request){.change = kind});
}

/* Root; ann, who reads p/... and reads and writes w; and bob, who may do nothing. */
static int setup(void **state) {
    applier_setup(state);
    struct applier *r = *state;
    assert_string_equal(add_user(r, "root"), OK);
    assert_string_equal(of_user(r, KV_USER_GRANT, "root", "root"), OK);
    assert_string_equal(of_role(r, KV_ROLE_ADD, "reader", 0, "", ""), OK);
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_READ, "p/", "p0"), OK);
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_READ_WRITE, "w", ""), OK);
    assert_string_equal(add_user(r, "ann"), OK);
    assert_string_equal(add_user(r, "bob"), OK);
    assert_string_equal(of_user(r, KV_USER_GRANT, "ann", "reader"), OK);
    assert_string_equal(turn(r, KV_AUTH_ENABLE), OK);
    return 0;
}

static const char *read_as(struct applier *r, struct kv_caller caller, const char *key,
                           const char *end) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .caller = caller,
                                       .range.span = span_of(key, end)};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    return say(response);
}

static const char *put_as(struct applier *r, struct kv_caller caller, const char *key) {
    const struct kv_request request = {.operation = KV_PUT,
                                       .caller = caller,
                                       .key = bytes_of_text(key),
                                       .value = bytes_of_text("v")};
    return say(applier_write(r, &request));
}

/* ---- Requests ------------------------------------------------------------------------------ */

static void everybody_may_do_everything_until_it_is_enabled(void **state) {
    struct applier *r = *state;
    assert_string_equal(turn(r, KV_AUTH_DISABLE), OK);
    assert_string_equal(put_as(r, as(r, ""), "secret"), OK);
    assert_string_equal(read_as(r, as(r, "nobody"), "a", "*"), OK);
}

static void a_request_without_a_login_is_refused(void **state) {
    struct applier *r = *state;
    assert_string_equal(put_as(r, as(r, ""), "w"), LOG_IN);
    assert_string_equal(read_as(r, as(r, ""), "w", ""), LOG_IN);
}

static void a_role_permits_what_it_names(void **state) {
    struct applier *r = *state;
    struct kv_caller ann = as(r, "ann");
    assert_string_equal(read_as(r, ann, "p/1", ""), OK);
    assert_string_equal(read_as(r, ann, "p/", "p0"), OK);
    assert_string_equal(read_as(r, ann, "p/", "q"), DENIED);
    assert_string_equal(read_as(r, ann, "p/", "*"), DENIED);
    assert_string_equal(read_as(r, ann, "w", ""), OK);
    assert_string_equal(read_as(r, ann, "w", "w0"), DENIED);
    assert_string_equal(put_as(r, ann, "w"), OK);
    assert_string_equal(put_as(r, ann, "p/1"), DENIED);
    assert_string_equal(read_as(r, as(r, "bob"), "w", ""), DENIED);
    assert_string_equal(put_as(r, as(r, "root"), "anything"), OK);
}

static void a_refused_write_changes_nothing(void **state) {
    struct applier *r = *state;
    int64_t revision = applier_meta(r)->revision;
    assert_string_equal(put_as(r, as(r, "ann"), "p/1"), DENIED);
    assert_int_equal(applier_meta(r)->revision, revision);
}

static const char *txn_as(struct applier *r, const char *user, const struct kv_txn *txn) {
    uint8_t bytes[512];
    size_t size = kv_txn_size(txn);
    assert_true(size <= sizeof bytes);
    kv_txn_encode(txn, bytes, size);
    const struct kv_request request = {.operation = KV_TXN,
                                       .caller = as(r, user),
                                       .txn = bytes_of(bytes, size)};
    return say(applier_write(r, &request));
}

static void a_transaction_needs_all_that_either_branch_does(void **state) {
    struct applier *r = *state;
    const struct kv_compare hidden[] = {a_compare("secret", KV_COMPARE_VERSION, KV_EQUAL, 0)};
    const struct kv_compare known[] = {a_compare("p/1", KV_COMPARE_VERSION, KV_EQUAL, 0)};
    const struct kv_op fine[] = {a_put("w", "1")};
    const struct kv_op wrong[] = {a_put("p/1", "1")};
    const struct kv_txn nested = {SUCCESS(wrong)};
    const struct kv_op inside[] = {a_txn(nested)};
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){COMPARES(known), SUCCESS(fine)}), OK);
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){COMPARES(hidden), SUCCESS(fine)}),
                        DENIED);
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){SUCCESS(fine), FAILURE(wrong)}), DENIED);
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){SUCCESS(inside)}), DENIED);
}

static void a_previous_value_needs_the_permission_to_read(void **state) {
    struct applier *r = *state;
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_WRITE, "box", ""), OK);
    struct kv_op ops[] = {a_put("box", "1")};
    const struct kv_txn txn = {SUCCESS(ops)};
    assert_string_equal(txn_as(r, "ann", &txn), OK);
    ops[0].put.wants_previous = true;
    assert_string_equal(txn_as(r, "ann", &txn), DENIED);
}

static void a_condition_on_a_revision_needs_the_permission_to_read(void **state) {
    struct applier *r = *state;
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_WRITE, "box", ""), OK);
    struct kv_request request = {.operation = KV_DELETE,
                                 .caller = as(r, "ann"),
                                 .key = bytes_of_text("box")};
    assert_string_equal(say(applier_write(r, &request)), OK);
    request.has_prev_revision = true;
    assert_string_equal(say(applier_write(r, &request)), DENIED);
}

static void a_lease_with_foreign_keys_cannot_be_ended_or_joined(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_LEASE_GRANT,
                                 .caller = as(r, "root"),
                                 .lease = 7,
                                 .ttl_s = 60};
    assert_string_equal(say(applier_write(r, &request)), OK);
    struct kv_op ops[] = {a_put("secret", "1")};
    ops[0].put.lease = 7;
    assert_string_equal(txn_as(r, "root", &(struct kv_txn){SUCCESS(ops)}), OK);
    ops[0].put.key = bytes_of_text("w");
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){SUCCESS(ops)}), DENIED);
    request.operation = KV_LEASE_REVOKE;
    request.caller = as(r, "ann");
    assert_string_equal(say(applier_write(r, &request)), DENIED);
    request.caller = (struct kv_caller){0};
    request.lease_index = r->log_count; /* as the leader does once its time is over */
    assert_string_equal(say(applier_write(r, &request)), "there is no such lease");
}

/* Reads of the state for a transaction by ann that attaches this many keys to a lease with 100. */
static uint64_t reads_to_attach(struct applier *r, size_t count) {
    static char keys[8][32];
    struct kv_op ops[8];
    for (size_t i = 0; i < count; i++) {
        snprintf(keys[i], sizeof keys[i], "box/%zu", i);
        ops[i] = a_put(keys[i], "");
        ops[i].put.lease = 7;
    }
    uint64_t before = memory_base_reads(r->base);
    assert_string_equal(txn_as(r, "ann", &(struct kv_txn){.success = ops, .success_count = count}),
                        OK);
    return memory_base_reads(r->base) - before;
}

static void given_a_lease_with_100_keys(struct applier *r) {
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_WRITE, "box/", "box0"), OK);
    const struct kv_request grant = {.operation = KV_LEASE_GRANT,
                                     .caller = as(r, "root"),
                                     .lease = 7,
                                     .ttl_s = 60};
    assert_string_equal(say(applier_write(r, &grant)), OK);
    for (int i = 100; i < 200; i++) {
        char key[16];
        snprintf(key, sizeof key, "box/%d", i);
        struct kv_op ops[] = {a_put(key, "")};
        ops[0].put.lease = 7;
        assert_string_equal(txn_as(r, "root", &(struct kv_txn){SUCCESS(ops)}), OK);
    }
    applier_flush(r);
}

static void a_transaction_looks_at_the_keys_of_a_lease_once(void **state) {
    struct applier *r = *state;
    given_a_lease_with_100_keys(r);
    uint64_t one = reads_to_attach(r, 1);
    assert_true(one > 100);
    assert_true(reads_to_attach(r, 8) < 2 * one);
}

static const char *lease_put_as(struct applier *r, const char *user, const char *key,
                                int64_t lease) {
    struct kv_op ops[] = {a_put(key, "")};
    ops[0].put.lease = lease;
    return txn_as(r, user, &(struct kv_txn){SUCCESS(ops)});
}

static void later_puts_check_only_what_has_changed_in_a_lease(void **state) {
    struct applier *r = *state;
    given_a_lease_with_100_keys(r);
    assert_string_equal(lease_put_as(r, "root", "secret", 7), OK);
    assert_string_equal(lease_put_as(r, "ann", "w", 7), DENIED);
    assert_string_equal(lease_put_as(r, "ann", "w", 7), DENIED);
    assert_string_equal(lease_put_as(r, "root", "secret", 0), OK);
    assert_true(reads_to_attach(r, 1) < 20);
    assert_string_equal(lease_put_as(r, "root", "secret", 7), OK);
    assert_string_equal(lease_put_as(r, "ann", "w", 7), DENIED);
    assert_string_equal(lease_put_as(r, "root", "secret", 0), OK);
    assert_string_equal(lease_put_as(r, "root", "box/0", 0), OK);
    assert_string_equal(lease_put_as(r, "ann", "w", 7), OK);
    assert_string_equal(of_role(r, KV_ROLE_REVOKE, "reader", KV_WRITE, "box/", "box0"), OK);
    assert_string_equal(lease_put_as(r, "ann", "w", 7), DENIED);
}

static void only_administrators_compact_and_change_users(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_COMPACT, .caller = as(r, "ann"), .revision = 1};
    assert_string_equal(say(applier_write(r, &request)), DENIED);
    request.operation = KV_AUTH_CHANGE;
    request.auth = (struct kv_auth_request){.change = KV_USER_ADD, .user = bytes_of_text("eve")};
    assert_string_equal(say(applier_write(r, &request)), DENIED);
    request.operation = KV_SWEEP;
    request.caller = (struct kv_caller){.is_replica = true};
    assert_string_equal(say(applier_write(r, &request)), OK);
}

static void a_refused_retry_may_have_been_applied(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_PUT,
                                 .caller = as(r, "bob"),
                                 .key = bytes_of_text("w"),
                                 .has_request_id = true,
                                 .client_id = 5,
                                 .sequence = 1};
    assert_false(applier_write(r, &request).is_not_applied);
    request.has_request_id = false;
    assert_true(applier_write(r, &request).is_not_applied);
}

/* ---- Logins -------------------------------------------------------------------------------- */

static void a_login_ends_with_the_password_and_the_user(void **state) {
    struct applier *r = *state;
    struct kv_caller ann = as(r, "ann");
    assert_string_equal(of_user(r, KV_USER_GRANT, "bob", "reader"), OK);
    assert_string_equal(read_as(r, ann, "w", ""), OK);
    assert_string_equal(of_user(r, KV_USER_PASSWORD, "ann", ""), OK);
    assert_string_equal(read_as(r, ann, "w", ""), LOG_IN_AGAIN);
    ann = as(r, "ann");
    assert_string_equal(read_as(r, ann, "w", ""), OK);
    assert_string_equal(of_user(r, KV_USER_DELETE, "ann", ""), OK);
    assert_string_equal(read_as(r, ann, "w", ""), LOG_IN_AGAIN);
    assert_string_equal(add_user(r, "ann"), OK);
    assert_string_equal(read_as(r, ann, "w", ""), LOG_IN_AGAIN);
}

static void a_strict_login_ends_with_any_change(void **state) {
    struct applier *r = *state;
    struct kv_caller ann = as(r, "ann");
    ann.is_strict = true;
    assert_string_equal(read_as(r, ann, "w", ""), OK);
    assert_string_equal(add_user(r, "eve"), OK);
    assert_string_equal(read_as(r, ann, "w", ""),
                        "users or roles have changed since the login: log in again");
}

static void a_certificate_names_a_user_without_a_login(void **state) {
    struct applier *r = *state;
    struct kv_caller ann = {.user = bytes_of_text("ann")};
    assert_string_equal(of_user(r, KV_USER_PASSWORD, "ann", ""), OK);
    assert_string_equal(read_as(r, ann, "w", ""), OK);
    ann.user = bytes_of_text("stranger");
    assert_string_equal(read_as(r, ann, "w", ""), DENIED);
}

static const char *list_alarms_as(struct applier *r, struct kv_caller caller) {
    const struct kv_request request = {.operation = KV_ALARM_LIST, .caller = caller};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    return say(response);
}

static void a_certificate_without_a_user_lists_alarms(void **state) {
    struct applier *r = *state;
    const struct kv_caller probe = {.user = bytes_of_text("probe")};
    assert_string_equal(list_alarms_as(r, probe), OK);
    assert_string_equal(list_alarms_as(r, (struct kv_caller){0}), LOG_IN);
    assert_string_equal(list_alarms_as(r, as(r, "deleted")), LOG_IN_AGAIN);
}

/* ---- Changes ------------------------------------------------------------------------------- */

static void root_cannot_be_locked_out(void **state) {
    struct applier *r = *state;
    const char *rule = kv_problem_text(KV_PROBLEM_AUTH_RULE);
    assert_string_equal(of_user(r, KV_USER_DELETE, "root", ""), rule);
    assert_string_equal(of_user(r, KV_USER_REVOKE, "root", "root"), rule);
    assert_string_equal(of_role(r, KV_ROLE_DELETE, "root", 0, "", ""), rule);
    assert_string_equal(turn(r, KV_AUTH_DISABLE), OK);
    assert_string_equal(of_user(r, KV_USER_REVOKE, "root", "root"), OK);
    assert_string_equal(turn(r, KV_AUTH_ENABLE), kv_problem_text(KV_PROBLEM_NO_ROOT_ROLE));
    assert_string_equal(of_user(r, KV_USER_DELETE, "root", ""), OK);
    assert_string_equal(turn(r, KV_AUTH_ENABLE), kv_problem_text(KV_PROBLEM_NO_ROOT_USER));
}

static void a_deleted_role_is_taken_from_its_users(void **state) {
    struct applier *r = *state;
    assert_string_equal(of_role(r, KV_ROLE_DELETE, "reader", 0, "", ""), OK);
    assert_string_equal(of_role(r, KV_ROLE_ADD, "reader", 0, "", ""), OK);
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_READ, "w", ""), OK);
    assert_string_equal(read_as(r, as(r, "ann"), "w", ""), DENIED);
}

static void only_what_changes_something_takes_a_revision(void **state) {
    struct applier *r = *state;
    int64_t revision = now(r);
    assert_string_equal(of_user(r, KV_USER_GRANT, "ann", "reader"), OK);
    assert_string_equal(turn(r, KV_AUTH_ENABLE), OK);
    assert_string_equal(add_user(r, "ann"), "the user already exists");
    assert_int_equal(now(r), revision);
    assert_string_equal(add_user(r, "eve"), OK);
    assert_int_equal(now(r), revision + 1);
}

/* Whoever has learnt the old key cannot sign any more. */
static void enabled_again_it_has_another_key(void **state) {
    struct applier *r = *state;
    const struct kv_auth_status *auth;
    uint8_t other[KV_TOKEN_KEY_BYTES] = {42};
    const struct kv_request again = {.operation = KV_AUTH_CHANGE,
                                     .caller = as(r, "root"),
                                     .auth = {.change = KV_AUTH_ENABLE,
                                              .token_key = bytes_of(other, sizeof other)}};
    assert_int_equal(applier_write(r, &again).status, STATUS_OK);
    assert_int_equal(kv_machine_auth(r->machine, &auth), STATUS_OK);
    assert_memory_equal(auth->token_key, other, sizeof other);
}

static void a_role_has_one_permission_for_a_span(void **state) {
    struct applier *r = *state;
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_READ, "w", ""), OK);
    assert_string_equal(put_as(r, as(r, "ann"), "w"), DENIED);
    assert_string_equal(of_role(r, KV_ROLE_REVOKE, "reader", 0, "w", ""), OK);
    assert_string_equal(read_as(r, as(r, "ann"), "w", ""), DENIED);
    assert_string_equal(of_role(r, KV_ROLE_REVOKE, "reader", 0, "w", ""),
                        "the role does not have this permission");
}

static void users_and_roles_survive_a_restart(void **state) {
    struct applier *r = *state;
    int64_t revision = now(r);
    applier_flush(r);
    applier_restart(r);
    const struct kv_auth_status *auth;
    assert_int_equal(kv_machine_auth(r->machine, &auth), STATUS_OK);
    assert_true(auth->is_enabled);
    assert_int_equal(auth->revision, revision);
    assert_memory_equal(auth->token_key, token_key, sizeof token_key);
    a_role_permits_what_it_names(state);
}

/* ---- Reads --------------------------------------------------------------------------------- */

static struct kv_response look(struct applier *r, const char *caller, enum kv_auth_read_kind kind,
                               const char *name) {
    const struct kv_request request = {.operation = KV_AUTH_READ,
                                       .caller = as(r, caller),
                                       .auth = {.read = kind,
                                                .user = bytes_of_text(name),
                                                .role = bytes_of_text(name)}};
    struct kv_response response;
    kv_machine_read(r->machine, &request, &response);
    return response;
}

static void a_user_sees_itself_only(void **state) {
    struct applier *r = *state;
    struct kv_response response = look(r, "ann", KV_AUTH_USER, "ann");
    assert_string_equal(say(response), OK);
    assert_int_equal(response.auth.name_count, 1);
    assert_true(bytes_equal(response.auth.names[0], bytes_of_text("reader")));
    assert_int_equal(look(r, "ann", KV_AUTH_ROLE, "reader").auth.permission_count, 2);
    assert_string_equal(say(look(r, "ann", KV_AUTH_USER, "bob")), DENIED);
    assert_string_equal(say(look(r, "ann", KV_AUTH_USERS, "")), DENIED);
    assert_int_equal(look(r, "root", KV_AUTH_USERS, "").auth.name_count, 3);
    assert_int_equal(look(r, "root", KV_AUTH_ROLES, "").auth.name_count, 1);
    response = look(r, "", KV_AUTH_LOGIN, "ann");
    assert_true(bytes_equal(response.auth.password, bytes_of_text("hash")));
}

/* ---- Spans, beside a slow check of each place ---------------------------------------------- */

#define GRANTS 4

static struct kv_span any_span(struct chance *chance) {
    static const char *const keys[] = {"a", "aa", "ab", "b", "ba", "c", "d"};
    const char *key = keys[chance_below(chance, 7)];
    switch (chance_below(chance, 6)) {
    case 0: return span_of(key, "");
    case 1: return span_of(key, "*");
    default: return span_of(key, keys[chance_below(chance, 7)]);
    }
}

static bool is_in(const struct kv_span *span, const char *place) {
    struct bytes at = bytes_of_text(place);
    if (span->end.len == 0)
        return bytes_equal(span->key, at);
    return bytes_compare(span->key, at) <= 0 &&
           (kv_span_is_open(span) || bytes_compare(at, span->end) < 0);
}

/* Between two of the keys above there is a place that only spans around both contain. */
static bool is_covered(const struct kv_span *grants, size_t count, const struct kv_span *span) {
    static const char *const places[] = {"a",  "a!", "aa",  "aa!", "ab", "ab!", "b",
                                         "b!", "ba", "ba!", "c",   "c!", "d",   "d!"};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        bool is_permitted = false;
        for (size_t g = 0; g < count; g++)
            is_permitted |= is_in(&grants[g], places[i]);
        if ((is_in(span, places[i]) || bytes_equal(span->key, bytes_of_text(places[i]))) &&
            !is_permitted)
            return false;
    }
    return true;
}

static void permissions_cover_a_span_together(void **state) {
    struct applier *r = *state;
    struct chance chance = chance_new();
    size_t permitted = 0;
    for (int round = 0; round < 2000; round++) {
        struct kv_span grants[GRANTS];
        assert_string_equal(of_role(r, KV_ROLE_ADD, "some", 0, "", ""), OK);
        assert_string_equal(of_user(r, KV_USER_GRANT, "bob", "some"), OK);
        size_t count = 0;
        for (int i = 0; i < GRANTS; i++) {
            grants[count] = any_span(&chance);
            const char *said =
                change(r, (struct kv_auth_request){.change = KV_ROLE_GRANT,
                                                   .role = bytes_of_text("some"),
                                                   .permission = {.span = grants[count]}});
            count += strcmp(said, OK) == 0;
        }
        struct kv_span span = any_span(&chance);
        const struct kv_request request = {.operation = KV_RANGE,
                                           .caller = as(r, "bob"),
                                           .range.span = span};
        struct kv_response response;
        kv_machine_read(r->machine, &request, &response);
        bool is_permitted = response.problem == KV_PROBLEM_NONE;
        assert_int_equal(is_permitted, is_covered(grants, count, &span));
        permitted += is_permitted;
        assert_string_equal(of_role(r, KV_ROLE_DELETE, "some", 0, "", ""), OK);
    }
    assert_in_range(permitted, 200, 1800);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

static const char *attach_as(struct applier *r, const char *user, const struct kv_op *ops,
                             size_t count) {
    uint8_t data[256];
    const struct kv_txn txn = {.success = ops, .success_count = count};
    size_t size = kv_txn_size(&txn);
    kv_txn_encode(&txn, data, size);
    const struct kv_request request = {.operation = KV_TXN,
                                       .caller = as(r, user),
                                       .txn = bytes_of(data, size)};
    return say(applier_write(r, &request));
}

static const char *renew_in_steps(struct applier *r, size_t *ret_steps) {
    const struct kv_request request = {.operation = KV_LEASE_RENEW,
                                       .caller = as(r, "ann"),
                                       .lease = 7};
    struct kv_response response = {.status = STATUS_BUSY};
    for (*ret_steps = 0; response.status == STATUS_BUSY && *ret_steps < 1000; ++*ret_steps)
        assert_true(kv_machine_try_read(r->machine, &request, MIB, &response));
    return say(response);
}

static void a_renewal_checks_the_keys_of_its_lease_in_steps(void **state) {
    struct applier *r = *state;
    size_t steps;
    given_a_lease_with_100_keys(r);
    applier_flush(r);
    applier_use_steps(r, 256);
    assert_string_equal(renew_in_steps(r, &steps), OK);
    assert_in_range(steps, 100, 101);
    assert_string_equal(renew_in_steps(r, &steps), OK);
    assert_int_equal(steps, 1);
    assert_string_equal(lease_put_as(r, "root", "secret", 7), OK);
    assert_string_equal(renew_in_steps(r, &steps), DENIED);
    assert_string_equal(renew_in_steps(r, &steps), DENIED);
}

/* Lease 1 has keys that bob may write. Of those of lease 2, he may not write the last. */
static void the_keys_of_leases_are_checked_in_steps(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_put("q1", ""), a_put("q2", ""), a_put("q3", ""), a_put("z", ""),
                          a_put("q4", "")};
    assert_string_equal(of_role(r, KV_ROLE_ADD, "q", KV_WRITE, "", ""), OK);
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "q", KV_WRITE, "q", "r"), OK);
    assert_string_equal(of_user(r, KV_USER_GRANT, "bob", "q"), OK);
    struct kv_request request = {.operation = KV_LEASE_GRANT, .caller = as(r, "bob")};
    for (request.lease = 1; request.lease <= 2; request.lease++)
        assert_string_equal(say(applier_write(r, &request)), OK);
    for (int i = 0; i < 5; i++)
        ops[i].put.lease = 1 + i % 2;
    assert_string_equal(attach_as(r, "root", ops, 5), OK);
    applier_use_steps(r, 1);
    assert_string_equal(attach_as(r, "bob", ops, 2), DENIED);
    assert_int_equal(r->pauses, 4);
    assert_string_equal(attach_as(r, "bob", ops, 1), OK);
    request.operation = KV_LEASE_REVOKE;
    request.lease = 2;
    assert_string_equal(say(applier_write(r, &request)), DENIED);
    request.lease = 1;
    assert_string_equal(say(applier_write(r, &request)), OK);
}

/* ---- The cost of a check --------------------------------------------------------------------- */

/* Adjacent ranges from r/0000 on, in roles of ten. */
static void give_ranges(struct applier *r, const char *user, int count) {
    char role[16], key[16], end[16];
    for (int i = 0; i < count; i++) {
        snprintf(role, sizeof role, "many%d", i / 10);
        snprintf(key, sizeof key, "r/%04d", i);
        snprintf(end, sizeof end, "r/%04d", i + 1);
        if (i % 10 == 0) {
            (void)of_role(r, KV_ROLE_ADD, role, 0, "", ""); /* it may exist */
            assert_string_equal(of_user(r, KV_USER_GRANT, user, role), OK);
        }
        assert_string_equal(of_role(r, KV_ROLE_GRANT, role, KV_READ_WRITE, key, end), OK);
    }
}

static uint64_t work_to_read(struct applier *r, const char *user, const char *end) {
    uint64_t before = kv_machine_work(r->machine);
    assert_string_equal(read_as(r, as(r, user), "r/0000", end), OK);
    return kv_machine_work(r->machine) - before;
}

static void a_check_costs_the_same_with_many_ranges_and_roles(void **state) {
    struct applier *r = *state;
    struct kv_login login;
    give_ranges(r, "ann", 1);
    give_ranges(r, "bob", 1500);
    (void)work_to_read(r, "ann", "r/0001");
    (void)work_to_read(r, "bob", "r/1500");
    assert_int_equal(work_to_read(r, "bob", "r/1500"), work_to_read(r, "ann", "r/0001"));
    assert_string_equal(read_as(r, as(r, "bob"), "r/0000", "r/1501"), DENIED);
    assert_int_equal(kv__login_find(r->machine, bytes_of_text("bob"), &login), STATUS_OK);
    assert_int_equal(login.rights->writable.count, 1);
}

static void users_with_the_same_roles_and_their_pins_share_rights(void **state) {
    struct applier *r = *state;
    struct kv_login ann, bob, pinned;
    struct kv_pin *pin;
    assert_string_equal(of_user(r, KV_USER_GRANT, "bob", "reader"), OK);
    const struct kv_request request = {.operation = KV_RANGE, .caller = as(r, "bob")};
    assert_int_equal(kv_pin_new(r->machine, &request, &pin), STATUS_OK);
    assert_int_equal(kv__login_find(r->machine, bytes_of_text("ann"), &ann), STATUS_OK);
    assert_int_equal(kv__login_find(r->machine, bytes_of_text("bob"), &bob), STATUS_OK);
    assert_ptr_equal(ann.rights, bob.rights);
    assert_string_equal(of_role(r, KV_ROLE_DELETE, "reader", 0, "", ""), OK);
    assert_string_equal(read_as(r, as(r, "bob"), "w", ""), DENIED);
    assert_int_equal(kv__login_find(&pin->machine, bytes_of_text("bob"), &pinned), STATUS_OK);
    assert_int_equal(kv_machine_work(&pin->machine), 0);
    assert_int_equal(pinned.rights->readable.count, 2);
    kv_pin_free(r->machine, pin);
}

#define MANY_LEASES 300
#define KEYS_EACH 3

static void give_many_leases(struct applier *r) {
    assert_string_equal(of_role(r, KV_ROLE_GRANT, "reader", KV_WRITE, "box/", "box0"), OK);
    for (int lease = 1; lease <= MANY_LEASES; lease++) {
        const struct kv_request grant = {.operation = KV_LEASE_GRANT,
                                         .caller = as(r, "root"),
                                         .lease = lease};
        assert_string_equal(say(applier_write(r, &grant)), OK);
        for (int i = 0; i < KEYS_EACH; i++) {
            char key[32];
            snprintf(key, sizeof key, "box/%d/%d", lease, i);
            assert_string_equal(lease_put_as(r, "root", key, lease), OK);
        }
    }
}

/* Each call checks one key. Returns how many renewals have paused. */
static int renew_all_once(struct applier *r) {
    int paused = 0;
    for (int lease = 1; lease <= MANY_LEASES; lease++) {
        const struct kv_request request = {.operation = KV_LEASE_RENEW,
                                           .caller = as(r, "ann"),
                                           .lease = lease};
        struct kv_response response;
        assert_true(kv_machine_try_read(r->machine, &request, 1, &response));
        assert_int_equal(response.problem, KV_PROBLEM_NONE);
        paused += response.status == STATUS_BUSY;
    }
    return paused;
}

static void paused_renewals_keep_their_progress_beside_others_and_new_users(void **state) {
    struct applier *r = *state;
    give_many_leases(r);
    applier_flush(r);
    applier_use_steps(r, MIB);
    for (int i = 0; i < KEYS_EACH; i++) {
        const char name[] = {(char)('0' + i), 0};
        assert_int_equal(renew_all_once(r), MANY_LEASES);
        assert_string_equal(add_user(r, name), OK);
    }
    assert_int_equal(renew_all_once(r), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_keys_of_leases_are_checked_in_steps, setup,
                                        applier_teardown),
        TEST(everybody_may_do_everything_until_it_is_enabled),
        TEST(a_request_without_a_login_is_refused),
        TEST(a_role_permits_what_it_names),
        TEST(a_refused_write_changes_nothing),
        TEST(a_transaction_needs_all_that_either_branch_does),
        TEST(a_previous_value_needs_the_permission_to_read),
        TEST(a_condition_on_a_revision_needs_the_permission_to_read),
        TEST(a_lease_with_foreign_keys_cannot_be_ended_or_joined),
        TEST(a_transaction_looks_at_the_keys_of_a_lease_once),
        TEST(a_renewal_checks_the_keys_of_its_lease_in_steps),
        TEST(later_puts_check_only_what_has_changed_in_a_lease),
        TEST(only_administrators_compact_and_change_users),
        TEST(a_refused_retry_may_have_been_applied),
        TEST(a_login_ends_with_the_password_and_the_user),
        TEST(a_strict_login_ends_with_any_change),
        TEST(a_certificate_names_a_user_without_a_login),
        TEST(a_certificate_without_a_user_lists_alarms),
        TEST(root_cannot_be_locked_out),
        TEST(a_deleted_role_is_taken_from_its_users),
        TEST(only_what_changes_something_takes_a_revision),
        TEST(enabled_again_it_has_another_key),
        TEST(a_role_has_one_permission_for_a_span),
        TEST(users_and_roles_survive_a_restart),
        TEST(a_user_sees_itself_only),
        TEST(permissions_cover_a_span_together),
        TEST(a_check_costs_the_same_with_many_ranges_and_roles),
        TEST(users_with_the_same_roles_and_their_pins_share_rights),
        TEST(paused_renewals_keep_their_progress_beside_others_and_new_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
