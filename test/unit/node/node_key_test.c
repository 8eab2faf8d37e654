/* A node's key: only its holder can sign as that identity. */
#include "node/node_key.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

struct signer {
    struct node_secret secret;
    uint64_t id;
    uint8_t key[NODE_KEY_BYTES];
};

static struct signer given_signer(void) {
    struct signer s;
    assert_int_equal(node_key_make(&s.secret, &s.id), STATUS_OK);
    node_key_public(&s.secret, s.key);
    return s;
}

static void a_signature_shows_who_signed(void **state) {
    (void)state;
    struct signer s = given_signer();
    uint8_t signature[NODE_SIGNATURE_BYTES];
    node_key_sign(&s.secret, bytes_of_text("hello"), signature);
    assert_true(node_key_verify(s.id, s.key, bytes_of_text("hello"), signature));
    assert_false(node_key_verify(s.id, s.key, bytes_of_text("hellO"), signature));
    signature[3] ^= 1;
    assert_false(node_key_verify(s.id, s.key, bytes_of_text("hello"), signature));
}

static void nobody_signs_as_another_identity(void **state) {
    (void)state;
    struct signer s = given_signer(), other = given_signer();
    uint8_t signature[NODE_SIGNATURE_BYTES];
    assert_true(s.id != 0 && s.id != other.id);
    node_key_sign(&other.secret, bytes_of_text("hello"), signature);
    assert_false(node_key_verify(s.id, s.key, bytes_of_text("hello"), signature));
    assert_false(node_key_verify(s.id, other.key, bytes_of_text("hello"), signature));
    assert_true(node_key_verify(other.id, other.key, bytes_of_text("hello"), signature));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_signature_shows_who_signed),
        cmocka_unit_test(nobody_signs_as_another_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
