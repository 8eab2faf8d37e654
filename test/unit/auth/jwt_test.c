/* JSON Web Tokens: whose are taken, and what they say. */
#include "auth/claims.h"
#include "auth/jwt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NOW_S ((uint64_t)2000000000)

/* ---- Keys ------------------------------------------------------------------------------------ */

/* Two files, with a key pair and with its public half. */
struct files {
    char both[32];
    char public[32];
};

static const struct auth__rotation rotation = {.key_id = 5};

static FILE *create(char path[static 32]) {
    strcpy(path, "/tmp/phalanx-jwt-XXXXXX");
    int file = mkstemp(path);
    assert_true(file >= 0);
    return fdopen(file, "w");
}

static struct files given_key(EVP_PKEY *key) {
    struct files files;
    assert_non_null(key);
    FILE *both = create(files.both), *public = create(files.public);
    assert_int_equal(PEM_write_PrivateKey(both, key, NULL, NULL, 0, NULL, NULL), 1);
    assert_int_equal(PEM_write_PUBKEY(public, key), 1);
    fclose(both);
    fclose(public);
    EVP_PKEY_free(key);
    return files;
}

static void remove_files(const struct files *files) {
    unlink(files->both);
    unlink(files->public);
}

static struct auth__jwt *load(const char *path) {
    struct auth__jwt *jwt = NULL;
    const char *problem = NULL;
    assert_int_equal(auth__jwt_new(path, &problem, &jwt), STATUS_OK);
    return jwt;
}

static struct bytes text(const char *text) {
    return bytes_of_text(text);
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void expect_round_trip(EVP_PKEY *key) {
    struct files files = given_key(key);
    struct auth__jwt *signer = load(files.both), *verifier = load(files.public);
    char token[AUTH_TOKEN_BYTES_MAX];
    struct auth_login login;
    assert_true(auth__jwt_make(signer, &rotation, text("ann"), 7, NOW_S + 10, token));
    assert_true(auth__jwt_is(text(token)));
    assert_int_equal(auth__jwt_read(verifier, &rotation, text(token), NOW_S, &login), STATUS_OK);
    assert_true(bytes_equal(login.caller.user, text("ann")));
    assert_int_equal(login.caller.login_revision, 7);
    assert_true(login.caller.is_strict);
    assert_int_equal(auth__jwt_read(verifier, &rotation, text(token), NOW_S + 10, &login),
                     STATUS_INVALID);
    assert_false(auth__jwt_make(verifier, &rotation, text("ann"), 7, NOW_S + 10, token));
    auth__jwt_free(signer);
    auth__jwt_free(verifier);
    remove_files(&files);
}

static void who_has_the_public_half_knows_who_has_logged_in(void **state) {
    (void)state;
    expect_round_trip(EVP_RSA_gen(2048));
    expect_round_trip(EVP_EC_gen("P-256"));
    expect_round_trip(EVP_EC_gen("P-384"));
    expect_round_trip(EVP_EC_gen("P-521"));
    expect_round_trip(EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
}

static void a_token_of_another_key_is_refused(void **state) {
    (void)state;
    struct files ours = given_key(EVP_EC_gen("P-256")), theirs = given_key(EVP_EC_gen("P-256"));
    struct auth__jwt *a = load(ours.both), *b = load(theirs.both);
    char token[AUTH_TOKEN_BYTES_MAX];
    struct auth_login login;
    assert_true(auth__jwt_make(b, &rotation, text("ann"), 7, NOW_S + 10, token));
    assert_int_equal(auth__jwt_read(a, &rotation, text(token), NOW_S, &login), STATUS_INVALID);
    auth__jwt_free(a);
    auth__jwt_free(b);
    remove_files(&ours);
    remove_files(&theirs);
}

static void a_token_with_one_other_letter_is_refused(void **state) {
    (void)state;
    struct files files = given_key(EVP_EC_gen("P-256"));
    struct auth__jwt *jwt = load(files.both);
    char token[AUTH_TOKEN_BYTES_MAX];
    struct auth_login login;
    assert_true(auth__jwt_make(jwt, &rotation, text("ann"), 7, NOW_S + 10, token));
    for (size_t i = 0; i < strlen(token); i++) {
        char letter = token[i];
        token[i] = letter == 'A' ? 'Q' : 'A';
        assert_int_equal(auth__jwt_read(jwt, &rotation, text(token), NOW_S, &login),
                         STATUS_INVALID);
        token[i] = letter;
    }
    assert_int_equal(auth__jwt_read(jwt, &rotation, text(token), NOW_S, &login), STATUS_OK);
    auth__jwt_free(jwt);
    remove_files(&files);
}

static void put_part(char *token, const char *json) {
    size_t len = strlen(token);
    sodium_bin2base64(token + len, AUTH_TOKEN_BYTES_MAX - len, (const uint8_t *)json, strlen(json),
                      sodium_base64_VARIANT_URLSAFE_NO_PADDING);
}

/* The public key is known to everybody: it must not pass for the secret of a symmetric signature,
 * nor may a token do without one. */
static void a_token_cannot_choose_a_weaker_signature(void **state) {
    (void)state;
    struct files files = given_key(EVP_EC_gen("P-256"));
    struct auth__jwt *jwt = load(files.public);
    const char *headers[] = {"{\"alg\":\"none\"}",
                             "{\"alg\":\"HS256\"}",
                             "{\"alg\":\"RS256\"}",
                             "{\"alg\":\"ES384\"}",
                             "{\"alg\":\"\"}",
                             "{}",
                             "nonsense"};
    struct auth_login login;
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        char token[AUTH_TOKEN_BYTES_MAX] = "";
        put_part(token, headers[i]);
        strcat(token, ".");
        put_part(token, "{\"username\":\"root\",\"revision\":7}");
        strcat(token, ".");
        assert_int_equal(auth__jwt_read(jwt, &rotation, text(token), NOW_S, &login),
                         STATUS_INVALID);
        put_part(token, "0123456789012345678901234567890123456789012345678901234567890123");
        assert_int_equal(auth__jwt_read(jwt, &rotation, text(token), NOW_S, &login),
                         STATUS_INVALID);
    }
    auth__jwt_free(jwt);
    remove_files(&files);
}

static void names_keep_every_letter(void **state) {
    (void)state;
    struct files files = given_key(EVP_EC_gen("P-256"));
    struct auth__jwt *jwt = load(files.both);
    const char *names[] = {"a\"b\\c", "\x01\n\t", "zo\xc3\xab", "\xf0\x9f\x98\x80", ""};
    char token[AUTH_TOKEN_BYTES_MAX];
    struct auth_login login;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        assert_true(auth__jwt_make(jwt, &rotation, text(names[i]), 7, NOW_S + 10, token));
        assert_int_equal(auth__jwt_read(jwt, &rotation, text(token), NOW_S, &login), STATUS_OK);
        assert_true(bytes_equal(login.caller.user, text(names[i])));
    }
    assert_false(auth__jwt_make(jwt, &rotation, text("no \xff UTF-8"), 7, NOW_S + 10, token));
    auth__jwt_free(jwt);
    remove_files(&files);
}

static void a_file_without_a_key_is_refused(void **state) {
    (void)state;
    struct auth__jwt *jwt = NULL;
    const char *problem = NULL;
    assert_int_equal(auth__jwt_new("/nowhere/key.pem", &problem, &jwt), STATUS_INVALID);
    assert_non_null(problem);
    problem = NULL;
    assert_int_equal(auth__jwt_new("/dev/null", &problem, &jwt), STATUS_INVALID);
    assert_non_null(problem);
}

/* ---- Claims ---------------------------------------------------------------------------------- */

static void a_claim_is_found_among_others(void **state) {
    (void)state;
    struct bytes json =
        text(" { \"a\" : { \"exp\" : 1, \"b\": [1, \"]\", {}] } , \"t\":\"\\u00e9\\u20ac\\/\", "
             "\"exp\":12.9e2,\"word\":null, \"less\":-1}\n");
    uint8_t found[8];
    size_t len = 0;
    uint64_t number = 0;
    assert_true(auth__claims_are_valid(json));
    assert_true(auth__claims_number(json, "exp", &number));
    assert_int_equal(number, 1290);
    assert_true(auth__claims_text(json, "t", found, sizeof found, &len));
    assert_true(bytes_equal(bytes_of(found, len), text("\xc3\xa9\xe2\x82\xac/")));
    assert_false(auth__claims_text(json, "t", found, 5, &len));
    assert_false(auth__claims_text(json, "b", found, sizeof found, &len));
    assert_false(auth__claims_number(json, "nbf", &number));
    assert_true(auth__claims_number(json, "word", &number) && number == 0);
    assert_true(auth__claims_number(json, "less", &number) && number == 0);
}

static void what_is_no_object_has_no_claims(void **state) {
    (void)state;
    const char *texts[] = {"",
                           "{",
                           "[]",
                           "{\"a\"}",
                           "{\"a\":}",
                           "{\"a\":1,}",
                           "{\"a\":1}}",
                           "{\"a\":\"",
                           "{\"a\":\"\\",
                           "{\"a\":\"\\u12\"}",
                           "{\"a\":[[[[[[[[[[[[1]]]]]]]]]]]]}"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (auth__claims_are_valid(text(texts[i])))
            fail_msg("taken: %s", texts[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_has_the_public_half_knows_who_has_logged_in),
        cmocka_unit_test(a_token_of_another_key_is_refused),
        cmocka_unit_test(a_token_with_one_other_letter_is_refused),
        cmocka_unit_test(a_token_cannot_choose_a_weaker_signature),
        cmocka_unit_test(names_keep_every_letter),
        cmocka_unit_test(a_file_without_a_key_is_refused),
        cmocka_unit_test(a_claim_is_found_among_others),
        cmocka_unit_test(what_is_no_object_has_no_claims),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
