/* Tokens: who has made them, and how long they last. */
#include "auth/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct kv_auth_status status_of(uint8_t key) {
    struct kv_auth_status status = {.is_enabled = true, .revision = 7};
    memset(status.token_key, key, sizeof status.token_key);
    return status;
}

/* A member of the cluster that has this key. */
static struct auth *given_member(uint8_t key) {
    struct auth *auth = auth_new();
    struct kv_auth_status status = status_of(key);
    auth_set(auth, &status);
    return auth;
}

static void expect_user(const struct auth_login *login, const char *name, int64_t revision) {
    assert_true(bytes_equal(login->caller.user, bytes_of_text(name)));
    assert_int_equal(login->caller.login_revision, revision);
    assert_false(login->caller.is_replica);
}

static void every_member_knows_who_has_logged_in_at_one(void **state) {
    (void)state;
    struct auth *a = given_member(1), *b = given_member(1);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(a, bytes_of_text("ann"), 7, token));
    assert_int_equal(auth_token_read(a, bytes_of_text(token), &login), STATUS_OK);
    expect_user(&login, "ann", 7);
    assert_int_equal(auth_token_read(b, bytes_of_text(token), &login), STATUS_OK);
    expect_user(&login, "ann", 7);
    auth_free(a);
    auth_free(b);
}

static void a_token_of_another_cluster_is_refused(void **state) {
    (void)state;
    struct auth *a = given_member(1), *b = given_member(2);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(a, bytes_of_text("ann"), 7, token));
    assert_int_equal(auth_token_read(b, bytes_of_text(token), &login), STATUS_INVALID);
    auth_free(a);
    auth_free(b);
}

static void a_token_with_one_other_letter_is_refused(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("anna"), 7, token));
    for (size_t i = 0; i < strlen(token); i++) {
        char letter = token[i];
        token[i] = letter == 'A' ? 'B' : 'A';
        assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_INVALID);
        token[i] = letter;
    }
    assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_OK);
    auth_free(auth);
}

/* The node remembers the tokens that it has verified. */
static void a_verified_token_vouches_for_no_other(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("anna"), 7, token));
    for (size_t i = 0; i < strlen(token); i++) {
        assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_OK);
        expect_user(&login, "anna", 7);
        assert_int_equal(auth_token_read(auth, bytes_of(token, i), &login), STATUS_INVALID);
        char letter = token[i];
        token[i] = letter == 'A' ? 'B' : 'A';
        for (int attempt = 0; attempt < 2; attempt++)
            assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_INVALID);
        token[i] = letter;
    }
    assert_int_equal(auth_caller_read(auth, bytes_of_text(token), &login), STATUS_INVALID);
    auth_free(auth);
}

static void a_verified_token_ends_with_its_key(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("ann"), 7, token));
    assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_OK);
    const struct kv_auth_status same = status_of(1), rotated = status_of(2);
    auth_set(auth, &same);
    assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_OK);
    auth_set(auth, &rotated);
    assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_INVALID);
    auth_free(auth);
}

/* There are more tokens than slots, and names of every length. */
static void each_of_many_tokens_keeps_its_user(void **state) {
    (void)state;
    enum { COUNT = 2 * AUTH__VERIFIED_SLOTS };
    static char tokens[COUNT][AUTH_TOKEN_BYTES_MAX], names[COUNT][KEY_BYTES_MAX + 1];
    struct auth *auth = given_member(1);
    struct auth_login login;
    for (size_t i = 0; i < COUNT; i++) {
        memset(names[i], 'a' + (int)(i % 26), 1 + i % KEY_BYTES_MAX);
        assert_true(auth_token_make(auth, bytes_of_text(names[i]), 7, tokens[i]));
    }
    for (size_t read = 0; read < 4 * (size_t)COUNT; read++) {
        size_t i = read / 2 % COUNT;
        assert_int_equal(auth_token_read(auth, bytes_of_text(tokens[i]), &login), STATUS_OK);
        expect_user(&login, names[i], 7);
    }
    auth_free(auth);
}

static void what_is_no_token_is_refused(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    struct auth_login login;
    static char long_text[100000];
    memset(long_text, 'A', sizeof long_text - 1);
    const char *texts[] = {"", "A", "nonsense", "AAAA", "\xff\xff\xff\xff", long_text};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_int_equal(auth_token_read(auth, bytes_of_text(texts[i]), &login), STATUS_INVALID);
    auth_free(auth);
}

static void the_longest_name_fits_a_token(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX], name[KEY_BYTES_MAX + 1] = {0};
    memset(name, 'n', KEY_BYTES_MAX);
    assert_true(auth_token_make(auth, bytes_of_text(name), 7, token));
    assert_int_equal(auth_token_read(auth, bytes_of_text(token), &login), STATUS_OK);
    expect_user(&login, name, 7);
    auth_free(auth);
}

static void a_forwarded_caller_keeps_its_login(void **state) {
    (void)state;
    struct auth *a = given_member(1), *b = given_member(1), *stranger = given_member(2);
    const struct kv_caller caller = {.user = bytes_of_text("ann"),
                                     .login_revision = 5,
                                     .is_strict = true};
    struct auth_login login;
    char text[AUTH_TOKEN_BYTES_MAX];
    auth_caller_sign(a, &caller, text);
    assert_int_equal(auth_caller_read(b, bytes_of_text(text), &login), STATUS_OK);
    expect_user(&login, "ann", 5);
    assert_true(login.caller.is_strict);
    assert_int_equal(auth_caller_read(stranger, bytes_of_text(text), &login), STATUS_INVALID);
    auth_free(a);
    auth_free(b);
    auth_free(stranger);
}

static void what_a_member_has_said_does_not_last(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    const struct kv_caller caller = {.user = bytes_of_text("root"), .login_revision = 5};
    const uint64_t now_s = (uint64_t)time(NULL), hour_s = 3600;
    struct auth_login login;
    char text[AUTH_TOKEN_BYTES_MAX];
    auth__caller_sign_at(auth, &caller, now_s - hour_s, text);
    assert_int_equal(auth_caller_read(auth, bytes_of_text(text), &login), STATUS_INVALID);
    auth__caller_sign_at(auth, &caller, now_s + hour_s, text);
    assert_int_equal(auth_caller_read(auth, bytes_of_text(text), &login), STATUS_INVALID);
    auth__caller_sign_at(auth, &caller, now_s, text);
    assert_int_equal(auth_caller_read(auth, bytes_of_text(text), &login), STATUS_OK);
    auth_free(auth);
}

static void a_user_cannot_pass_a_token_as_a_members_word(void **state) {
    (void)state;
    struct auth *auth = given_member(1);
    const struct kv_caller caller = {.user = bytes_of_text("ann")};
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX], text[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("ann"), 7, token));
    auth_caller_sign(auth, &caller, text);
    assert_int_equal(auth_caller_read(auth, bytes_of_text(token), &login), STATUS_INVALID);
    assert_int_equal(auth_token_read(auth, bytes_of_text(text), &login), STATUS_INVALID);
    auth_free(auth);
}

static void a_token_is_found_behind_its_scheme(void **state) {
    (void)state;
    struct bytes token = {0};
    assert_true(auth_bearer_read(bytes_of_text("Bearer abc.5"), &token));
    assert_true(bytes_equal(token, bytes_of_text("abc.5")));
    assert_true(auth_bearer_read(bytes_of_text("bearer x"), &token));
    assert_true(bytes_equal(token, bytes_of_text("x")));
    assert_false(auth_bearer_read(bytes_of_text("abc.5"), &token));
    assert_false(auth_bearer_read((struct bytes){0}, &token));
    assert_true(bytes_equal(token, bytes_of_text("x")));
}

static void tokens_say_nothing_until_authentication_is_enabled(void **state) {
    (void)state;
    struct auth *auth = given_member(1), *late = auth_new();
    struct kv_auth_status disabled = {.revision = 7};
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("ann"), 7, token));
    auth_set(late, &disabled);
    assert_int_equal(auth_token_read(late, bytes_of_text(token), &login), STATUS_OK);
    assert_int_equal(login.caller.user.len, 0);
    assert_int_equal(auth_token_read(late, bytes_of_text("nonsense"), &login), STATUS_OK);
    auth_free(auth);
    auth_free(late);
}

static void a_member_that_is_behind_asks_for_a_new_login(void **state) {
    (void)state;
    struct auth *auth = given_member(1), *late = auth_new();
    struct kv_auth_status disabled = {.revision = 6};
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_true(auth_token_make(auth, bytes_of_text("ann"), 7, token));
    auth_set(late, &disabled);
    assert_int_equal(auth_token_read(late, bytes_of_text(token), &login), STATUS_INVALID);
    auth_free(auth);
    auth_free(late);
}

/* ---- Uses ------------------------------------------------------------------------------------ */

#define MINUTE_MS ((uint64_t)60000)

static struct auth__uses *given_uses(void) {
    struct auth__uses *uses = calloc(1, sizeof *uses);
    assert_non_null(uses);
    auth__uses_init(uses);
    return uses;
}

static void free_uses(struct auth__uses *uses) {
    auth__uses_close(uses);
    free(uses);
}

static void a_token_stays_valid_as_long_as_it_is_used(void **state) {
    (void)state;
    struct auth__uses *uses = given_uses();
    uint64_t now_ms = 1000 * MINUTE_MS;
    assert_true(auth__use(uses, 77, true, now_ms));
    for (int i = 0; i < 100; i++)
        assert_true(auth__use(uses, 77, false, now_ms += 4 * MINUTE_MS));
    assert_false(auth__use(uses, 77, true, now_ms + 6 * MINUTE_MS));
    assert_false(auth__use(uses, 77, true, now_ms + 7 * MINUTE_MS));
    free_uses(uses);
}

static void a_thread_that_read_the_clock_earlier_finds_the_token_valid(void **state) {
    (void)state;
    struct auth__uses *uses = given_uses();
    assert_true(auth__use(uses, 77, true, MINUTE_MS + 1));
    assert_true(auth__use(uses, 77, true, MINUTE_MS));
    free_uses(uses);
}

static void an_old_token_is_not_valid_where_it_was_never_used(void **state) {
    (void)state;
    struct auth__uses *uses = given_uses();
    assert_false(auth__use(uses, 77, false, MINUTE_MS));
    free_uses(uses);
}

static void many_logins_push_out_those_that_are_not_used(void **state) {
    (void)state;
    struct auth__uses *uses = given_uses();
    uint64_t now_ms = MINUTE_MS;
    assert_true(auth__use(uses, 5, true, now_ms));
    for (uint64_t i = 1; i <= 10 * AUTH__USES_A_SET; i++) {
        assert_true(auth__use(uses, 5 + i * AUTH__USE_SETS, true, ++now_ms));
        assert_true(auth__use(uses, 5, false, ++now_ms));
    }
    free_uses(uses);
}

static size_t tell_uses(struct auth *from, struct auth *to, uint64_t now_ms) {
    uint8_t told[64];
    size_t len = auth_uses_take(from, now_ms, told, sizeof told);
    auth_uses_merge(to, now_ms, bytes_of(told, len));
    return len;
}

static void a_use_at_one_member_keeps_the_token_valid_at_the_others(void **state) {
    (void)state;
    struct auth *busy = given_member(1), *idle = given_member(1), *restarted = given_member(1);
    uint64_t now_ms = MINUTE_MS;
    assert_true(auth__use(&busy->uses, 77, true, now_ms));
    assert_true(auth__use(&idle->uses, 77, true, now_ms));
    for (int i = 0; i < 10; i++) {
        assert_true(auth__use(&busy->uses, 77, false, now_ms += 4 * MINUTE_MS));
        assert_int_not_equal(tell_uses(busy, idle, now_ms), 0);
    }
    assert_int_equal(tell_uses(busy, idle, now_ms), 0);
    auth_uses_repeat(idle);
    assert_int_not_equal(tell_uses(idle, restarted, now_ms + 4 * MINUTE_MS), 0);
    assert_false(auth__use(&restarted->uses, 77, true, now_ms + 6 * MINUTE_MS));
    assert_true(auth__use(&idle->uses, 77, false, now_ms + 4 * MINUTE_MS));
    auth_free(busy);
    auth_free(idle);
    auth_free(restarted);
}

static void a_member_without_a_key_neither_issues_nor_rejects_tokens(void **state) {
    (void)state;
    struct auth *leader = given_member(1), *restored = given_member(0);
    struct auth_login login;
    char token[AUTH_TOKEN_BYTES_MAX];
    assert_false(auth_token_make(restored, bytes_of_text("ann"), 7, token));
    assert_true(auth_token_make(leader, bytes_of_text("ann"), 7, token));
    assert_int_equal(auth_token_read(restored, bytes_of_text(token), &login), STATUS_UNAVAILABLE);
    assert_int_equal(auth_token_read(restored, bytes_of_text("of-etcd.12"), &login),
                     STATUS_INVALID);
    auth_free(leader);
    auth_free(restored);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_member_knows_who_has_logged_in_at_one),
        cmocka_unit_test(a_token_of_another_cluster_is_refused),
        cmocka_unit_test(a_token_with_one_other_letter_is_refused),
        cmocka_unit_test(a_verified_token_vouches_for_no_other),
        cmocka_unit_test(a_verified_token_ends_with_its_key),
        cmocka_unit_test(each_of_many_tokens_keeps_its_user),
        cmocka_unit_test(what_is_no_token_is_refused),
        cmocka_unit_test(the_longest_name_fits_a_token),
        cmocka_unit_test(a_forwarded_caller_keeps_its_login),
        cmocka_unit_test(what_a_member_has_said_does_not_last),
        cmocka_unit_test(a_user_cannot_pass_a_token_as_a_members_word),
        cmocka_unit_test(a_token_is_found_behind_its_scheme),
        cmocka_unit_test(tokens_say_nothing_until_authentication_is_enabled),
        cmocka_unit_test(a_member_that_is_behind_asks_for_a_new_login),
        cmocka_unit_test(a_member_without_a_key_neither_issues_nor_rejects_tokens),
        cmocka_unit_test(a_token_stays_valid_as_long_as_it_is_used),
        cmocka_unit_test(a_thread_that_read_the_clock_earlier_finds_the_token_valid),
        cmocka_unit_test(an_old_token_is_not_valid_where_it_was_never_used),
        cmocka_unit_test(many_logins_push_out_those_that_are_not_used),
        cmocka_unit_test(a_use_at_one_member_keeps_the_token_valid_at_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
