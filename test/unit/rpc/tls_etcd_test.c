/* etcd's rules for certificates, on a chain of three. tls_chains_test.py compares them with
 * etcd. */
#include "rpc/transport/tls_etcd.h"

#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DAY_S 86400L
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

enum role { LEAF, MIDDLE, ROOT, ROLE_COUNT };

static X509 *chain[ROLE_COUNT];
static EVP_PKEY *keys[ROLE_COUNT];

static enum role issuer_of(enum role role) {
    return role == LEAF ? MIDDLE : ROOT;
}

static void sign(enum role role) {
    assert_true(X509_sign(chain[role], keys[issuer_of(role)], EVP_sha256()) > 0);
}

/* The texts are those of openssl.cnf. */
static void set_extension(enum role role, const char *name, const char *value) {
    X509_EXTENSION *extension = X509V3_EXT_nconf(NULL, NULL, name, value);
    assert_non_null(extension);
    int old = X509_get_ext_by_OBJ(chain[role], X509_EXTENSION_get_object(extension), -1);
    X509_EXTENSION_free(X509_delete_ext(chain[role], old));
    assert_true(X509_add_ext(chain[role], extension, -1));
    X509_EXTENSION_free(extension);
    sign(role);
}

static void set_name(X509_NAME *name, enum role role) {
    const uint8_t text[] = {(uint8_t)('a' + role)};
    assert_true(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, text, sizeof text, -1, 0));
}

static int set_up(void **state) {
    (void)state;
    for (enum role role = 0; role < ROLE_COUNT; role++) {
        X509 *certificate = chain[role] = X509_new();
        keys[role] = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
        assert_true(X509_set_version(certificate, X509_VERSION_3));
        assert_true(X509_set_pubkey(certificate, keys[role]));
        X509_gmtime_adj(X509_getm_notBefore(certificate), -2 * DAY_S);
        X509_gmtime_adj(X509_getm_notAfter(certificate), 2 * DAY_S);
        set_name(X509_get_subject_name(certificate), role);
        set_name(X509_get_issuer_name(certificate), issuer_of(role));
    }
    set_extension(LEAF, "subjectAltName", "DNS:*.example.org,IP:10.0.0.1");
    set_extension(MIDDLE, "basicConstraints", "CA:TRUE");
    set_extension(ROOT, "basicConstraints", "CA:TRUE");
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    for (enum role role = 0; role < ROLE_COUNT; role++) {
        X509_free(chain[role]);
        EVP_PKEY_free(keys[role]);
    }
    return 0;
}

/* The client sends the whole chain, which is parsed anew. ROLE_COUNT: no certificate is trusted. */
static int verify(enum role anchor) {
    X509_STORE *trusted = X509_STORE_new();
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    STACK_OF(X509) *sent = sk_X509_new_null();
    for (enum role role = 0; role < ROLE_COUNT; role++)
        assert_true(sk_X509_push(sent, X509_dup(chain[role])) > 0);
    if (anchor != ROLE_COUNT)
        assert_true(X509_STORE_add_cert(trusted, sk_X509_value(sent, (int)anchor)));
    assert_true(X509_STORE_CTX_init(store, trusted, sk_X509_value(sent, LEAF), sent));
    int error = rpc__tls_etcd_verify(store, XKU_SSL_CLIENT);
    if (error == X509_V_OK)
        assert_int_equal(sk_X509_num(X509_STORE_CTX_get0_chain(store)), anchor + 1);
    X509_STORE_CTX_free(store);
    X509_STORE_free(trusted);
    sk_X509_pop_free(sent, X509_free);
    return error;
}

static void a_chain_needs_a_trusted_certificate_at_any_depth(void **state) {
    (void)state;
    for (enum role anchor = 0; anchor < ROLE_COUNT; anchor++)
        assert_int_equal(verify(anchor), X509_V_OK);
    assert_int_equal(verify(ROLE_COUNT), X509_V_ERR_UNSPECIFIED);
}

static void every_signature_below_the_anchor_is_checked(void **state) {
    (void)state;
    for (enum role role = 0; role < ROOT; role++) {
        assert_true(X509_sign(chain[role], keys[role], EVP_sha256()) > 0);
        assert_int_equal(verify(ROOT), X509_V_ERR_CERT_SIGNATURE_FAILURE);
        assert_true(X509_sign(chain[role], keys[issuer_of(role)], EVP_sha1()) > 0);
        assert_int_equal(verify(ROOT), X509_V_ERR_CA_MD_TOO_WEAK);
        assert_int_equal(verify(role), X509_V_OK);
        sign(role);
    }
}

static int verify_with_dates(enum role role, long first_day, long last_day) {
    X509_gmtime_adj(X509_getm_notBefore(chain[role]), first_day * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(chain[role]), last_day * DAY_S);
    sign(role);
    return verify(ROOT);
}

static void every_certificate_must_be_valid_now(void **state) {
    (void)state;
    for (enum role role = 0; role < ROLE_COUNT; role++) {
        assert_int_equal(verify_with_dates(role, -2, -1), X509_V_ERR_CERT_HAS_EXPIRED);
        assert_int_equal(verify_with_dates(role, 1, 2), X509_V_ERR_CERT_NOT_YET_VALID);
        assert_int_equal(verify_with_dates(role, -1, 1), X509_V_OK);
    }
}

static void each_rule_for_an_extension_refuses_one_value_and_accepts_a_similar_one(void **state) {
    static const struct {
        enum role role;
        int error;
        const char *name, *refused, *accepted;
    } rules[] = {
        {MIDDLE, X509_V_ERR_INVALID_CA, "basicConstraints", "CA:FALSE", "CA:TRUE,pathlen:0"},
        {ROOT, X509_V_ERR_PATH_LENGTH_EXCEEDED, "basicConstraints", "CA:TRUE,pathlen:0",
         "CA:TRUE,pathlen:1"},
        {MIDDLE, X509_V_ERR_INVALID_CA, "keyUsage", "cRLSign", "keyCertSign"},
        {LEAF, X509_V_ERR_INVALID_PURPOSE, "extendedKeyUsage", "serverAuth", "clientAuth"},
        {ROOT, X509_V_ERR_INVALID_PURPOSE, "extendedKeyUsage", "codeSigning",
         "anyExtendedKeyUsage"},
        {LEAF, X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION, "1.3.6.1.4.1.32473.1", "critical,DER:0500",
         "DER:0500"},
        {LEAF, X509_V_ERR_UNSPECIFIED, "nsCertType", "critical,email", "email"},
        {ROOT, X509_V_ERR_PERMITTED_VIOLATION, "nameConstraints", "permitted;DNS:example.com",
         "permitted;DNS:example.org"},
        {ROOT, X509_V_ERR_EXCLUDED_VIOLATION, "nameConstraints", "excluded;IP:10.0.0.0/255.0.0.0",
         "excluded;IP:10.1.0.0/255.255.0.0"},
        {ROOT, X509_V_ERR_UNSPECIFIED, "nameConstraints", "excluded;DNS:a.example.org",
         "excluded;email:example.org"},
        {ROOT, X509_V_ERR_UNSPECIFIED, "nameConstraints", "permitted;IP:10.0.0.1/255.0.0.255",
         "permitted;IP:10.0.0.0/255.128.0.0"},
        {ROOT, X509_V_ERR_UNSPECIFIED, "subjectAltName", "URI:https://a..b/", "URI:https://a.b/"},
        {ROOT, X509_V_ERR_UNSPECIFIED, "subjectAltName", "URI:https://a:1:2", "URI:https://a:1"},
        {ROOT, X509_V_ERR_UNSPECIFIED, "subjectAltName", "DER:30028600", "URI:urn:a"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        set_extension(rules[i].role, rules[i].name, rules[i].refused);
        if (verify(ROOT) != rules[i].error)
            fail_msg("%s gives error %d", rules[i].refused, verify(ROOT));
        set_extension(rules[i].role, rules[i].name, rules[i].accepted);
        if (verify(ROOT) != X509_V_OK)
            fail_msg("%s gives error %d", rules[i].accepted, verify(ROOT));
    }
}

static void an_rsa_key_needs_1024_bits(void **state) {
    (void)state;
    for (size_t bits = 1016; bits <= 1024; bits += 8) {
        EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", bits);
        assert_true(X509_set_pubkey(chain[LEAF], key));
        EVP_PKEY_free(key);
        sign(LEAF);
        assert_int_equal(verify(ROOT), bits == 1024 ? X509_V_OK : X509_V_ERR_UNSPECIFIED);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_chain_needs_a_trusted_certificate_at_any_depth),
        TEST(every_signature_below_the_anchor_is_checked),
        TEST(every_certificate_must_be_valid_now),
        TEST(each_rule_for_an_extension_refuses_one_value_and_accepts_a_similar_one),
        TEST(an_rsa_key_needs_1024_bits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
