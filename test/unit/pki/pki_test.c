/* What certificates from the cluster key permit, as OpenSSL verifies them, and how PEM is read. */
#include "os/clock.h"
#include "pki/describe.h"
#include "pki/pem.h"
#include "pki/pki.h"
#include "support/assertions.h"
#include "support/fake_clock.h"
#include "support/temporary.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OLD "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define NEW "202122232425262728292a2b2c2d2e2f303132333435363738393a3b3c3d3e3f"
#define EXPIRES_AT_S 1800000000

static struct pki_identity node, client;

static const struct cluster_key *key_of(const char *text) {
    static struct cluster_key key;
    assert_ok(cluster_key_parse(text, &key));
    return &key;
}

static void issue_client(const char *keys) {
    assert_ok(cluster_key_issue_client(key_of(keys), "ann", EXPIRES_AT_S, &client));
}

static X509 *parse(const char *pem) {
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, NULL);
    BIO_free(bio);
    assert_non_null(certificate);
    return certificate;
}

static bool node_trusts(const struct pki_identity *identity, int purpose) {
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    X509 *leaf = parse(identity->certificate);
    for (const char *pem = node.ca; pem; pem = strstr(pem + 1, "-----BEGIN")) {
        X509 *ca = parse(pem);
        assert_true(X509_STORE_add_cert(store, ca));
        X509_free(ca);
    }
    assert_true(X509_STORE_CTX_init(context, store, leaf, NULL));
    assert_true(X509_STORE_CTX_set_purpose(context, purpose));
    X509_STORE_CTX_set_flags(context, X509_V_FLAG_X509_STRICT);
    X509_STORE_CTX_set_time(context, 0, 1);
    bool is_valid = X509_verify_cert(context) == 1;
    X509_STORE_CTX_free(context);
    X509_STORE_free(store);
    X509_free(leaf);
    return is_valid;
}

static struct node_certificate describe(const struct pki_identity *identity) {
    struct node_certificate facts;
    assert_null(pki_describe_pem(identity->certificate, &facts));
    return facts;
}

static void a_client_cannot_act_as_a_server(void **state) {
    (void)state;
    const char *const names[] = {"Phalanx.Internal", "phalanx.internal.", "*.internal", "", "\xff",
                                 (OLD "x")};
    cluster_key_issue_node(key_of(OLD), CLUSTER_KEY_NODE_NAME, &node);
    issue_client(OLD);
    assert_true(node_trusts(&node, X509_PURPOSE_SSL_SERVER));
    assert_true(node_trusts(&node, X509_PURPOSE_SSL_CLIENT));
    assert_true(node_trusts(&client, X509_PURPOSE_SSL_CLIENT));
    assert_false(node_trusts(&client, X509_PURPOSE_SSL_SERVER));
    assert_contains(client.key, "PRIVATE KEY");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_int_equal(cluster_key_issue_client(key_of(OLD), names[i], EXPIRES_AT_S, &client),
                         STATUS_INVALID);
}

static void the_first_key_signs_and_all_keys_are_trusted(void **state) {
    (void)state;
    issue_client(OLD "," NEW);
    cluster_key_issue_node(key_of(NEW "," OLD), CLUSTER_KEY_NODE_NAME, &node);
    assert_true(node_trusts(&client, X509_PURPOSE_SSL_CLIENT));
    cluster_key_issue_node(key_of(NEW), CLUSTER_KEY_NODE_NAME, &node);
    assert_false(node_trusts(&client, X509_PURPOSE_SSL_CLIENT));
}

/* Issued certificates and the nodes of earlier releases depend on these values. */
static void the_derivation_from_a_key_never_changes(void **state) {
    (void)state;
    char text[CLUSTER_KEY_FINGERPRINTS_BYTES];
    const struct gossip_keys gossip = cluster_key_gossip_keys(key_of(NEW "," OLD));
    cluster_key_fingerprints(key_of(OLD "," NEW), text);
    assert_string_equal(text, "fa6656b8483f,6c6a7694251e");
    assert_memory_equal(gossip.keys[1], "\xab\x44\x25\xed\xd2\xec\xc5\xa1", 8);
}

static void generated_keys_are_valid_and_differ(void **state) {
    (void)state;
    char first[CLUSTER_KEY_TEXT_BYTES], second[CLUSTER_KEY_TEXT_BYTES];
    struct cluster_key key;
    cluster_key_generate(first);
    cluster_key_generate(second);
    assert_string_not_equal(first, second);
    assert_ok(cluster_key_parse(first, &key));
    assert_int_equal(cluster_key_parse("", &key), STATUS_INVALID);
}

static void a_node_is_certified_for_each_valid_host_once(void **state) {
    (void)state;
    cluster_key_issue_node(key_of(OLD), "a.test.,a.test,,not valid,::1%lo,127.0.0.1", &node);
    X509 *leaf = parse(node.certificate);
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    assert_int_equal(sk_GENERAL_NAME_num(names), 3);
    assert_int_equal(X509_check_host(leaf, "a.test", 0, 0, NULL), 1);
    assert_int_equal(X509_check_ip_asc(leaf, "::1", 0), 1);
    assert_int_equal(X509_check_ip_asc(leaf, "127.0.0.1", 0), 1);
    assert_int_equal(X509_get_key_usage(leaf), KU_DIGITAL_SIGNATURE);
    assert_int_equal(X509_get_extension_flags(leaf) & (EXFLAG_BCONS | EXFLAG_CA), EXFLAG_BCONS);
    GENERAL_NAMES_free(names);
    X509_free(leaf);
}

static void a_certificate_has_what_a_revocation_needs(void **state) {
    (void)state;
    issue_client(OLD);
    const struct node_certificate facts = describe(&client);
    assert_string_equal(facts.user, "ann");
    assert_int_equal(facts.issued_at_ms, clock_unix_ms());
    assert_int_equal(facts.expires_at_s, EXPIRES_AT_S);
    assert_int_equal(strlen(facts.serial), 2 * PKI_SERIAL_BYTES);
    assert_true(pki_names_issuer(client.certificate, CLUSTER_KEY_CA_NAME));
    assert_false(pki_names_issuer(client.certificate, "CLUSTER"));
    assert_false(pki_names_issuer(client.certificate, "ANOTHER_KEY"));
}

static void a_certificate_from_before_2_4_counts_as_the_oldest(void **state) {
    (void)state;
    issue_client(OLD);
    X509 *leaf = parse(client.certificate);
    assert_true(ASN1_STRING_set(X509_get_serialNumber(leaf), OLD, 16));
    assert_int_equal(pki_describe(leaf).issued_at_ms, 0);
    X509_free(leaf);
}

static void only_a_key_holders_certificate_cannot_be_revoked(void **state) {
    (void)state;
    cluster_key_issue_node(key_of(OLD), CLUSTER_KEY_NODE_NAME, &node);
    assert_int_equal(describe(&node).issued_at_ms, NODE_ISSUED_BY_KEY_HOLDER);
    pki_issue_untrusted("a.test", &client);
    assert_int_equal(describe(&client).issued_at_ms, 0);
    assert_false(node_trusts(&client, X509_PURPOSE_SSL_CLIENT));
}

static void a_key_holder_names_the_last_key_that_it_trusts(void **state) {
    (void)state;
    char fingerprint[CLUSTER_KEY_FINGERPRINTS_BYTES];
    cluster_key_fingerprints(key_of(NEW), fingerprint);
    assert_ok(cluster_key_issue_client(key_of(OLD "," NEW), "root", PKI_NEVER, &client));
    struct node_certificate facts = describe(&client);
    assert_int_equal(strcasecmp(pki_last_trusted_ca(&facts), fingerprint), 0);
    issue_client(OLD);
    facts = describe(&client);
    assert_string_equal(pki_last_trusted_ca(&facts), "");
}

static void a_file_to_revoke_must_hold_one_client(void **state) {
    (void)state;
    struct node_certificate facts;
    char pem[2 * sizeof client.certificate];
    issue_client(OLD);
    assert_contains(pki_describe_pem(client.key, &facts), "no certificate");
    assert_contains(pki_describe_pem(client.ca, &facts), "of a CA");
    snprintf(pem, sizeof pem, "%s%s", client.certificate, client.certificate);
    assert_contains(pki_describe_pem(pem, &facts), "several");
    snprintf(pem, sizeof pem, "%s%s", client.certificate, client.ca);
    assert_null(pki_describe_pem(pem, &facts));
    assert_string_equal(facts.user, "ann");
}

static void messages_never_show_what_may_be_a_key(void **state) {
    (void)state;
    assert_string_equal(pem_shown("-----BEGIN X"), "(PEM text)");
    assert_string_equal(pem_shown("a\nb"), "(hidden)");
    assert_string_equal(pem_shown("a-----END"), "(hidden)");
    assert_string_equal(pem_shown(OLD), "(hidden)");
    assert_string_equal(pem_shown("/" OLD), "/" OLD);
    assert_string_equal(pem_shown("key.pem"), "key.pem");
}

static void expect_content(const char *source, const char *expected) {
    size_t len = 0;
    char *content = pem_read(source, &len);
    assert_non_null(content);
    assert_string_equal(content, expected);
    assert_int_equal(len, strlen(expected));
    pem_free(content, len);
}

static void pem_comes_from_a_variable_a_file_or_a_pipe(void **state) {
    const char *path = temporary_path(*state, "a-----b");
    char pipe_path[32];
    int ends[2];
    size_t len;
    expect_content("\"'-----BEGIN X\\nan\\b'\"", "-----BEGIN X\nan\\b");
    assert_null(pem_read(path, &len));
    assert_null(pem_read(temporary_path(*state, ""), &len));
    assert_int_equal(errno, EISDIR);
    FILE *file = fopen(path, "w");
    fputs("file", file);
    assert_int_equal(fclose(file), 0);
    expect_content(path, "file");
    assert_string_equal(pem_shown(path), path);
    temporary_truncate(path, 65 * MIB);
    assert_null(pem_read(path, &len));
    assert_int_equal(errno, EFBIG);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "pipe", 4), 4);
    close(ends[1]);
    snprintf(pipe_path, sizeof pipe_path, "/proc/self/fd/%d", ends[0]);
    expect_content(pipe_path, "pipe");
    close(ends[0]);
}

static void the_environment_can_replace_the_systems_cas(void **state) {
    (void)state;
    setenv("SSL_CERT_FILE", "own.pem", true);
    assert_string_equal(pem_system_bundle(), "own.pem");
    unsetenv("SSL_CERT_FILE");
    const char *of_system = pem_system_bundle();
    assert_true(of_system[0] == '/');
    setenv("SSL_CERT_FILE", "", true);
    assert_string_equal(pem_system_bundle(), of_system);
    unsetenv("SSL_CERT_FILE");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, temporary_setup, temporary_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_cannot_act_as_a_server),
        TEST(the_first_key_signs_and_all_keys_are_trusted),
        TEST(the_derivation_from_a_key_never_changes),
        TEST(generated_keys_are_valid_and_differ),
        TEST(a_node_is_certified_for_each_valid_host_once),
        TEST(a_certificate_has_what_a_revocation_needs),
        TEST(a_certificate_from_before_2_4_counts_as_the_oldest),
        TEST(only_a_key_holders_certificate_cannot_be_revoked),
        TEST(a_key_holder_names_the_last_key_that_it_trusts),
        TEST(a_file_to_revoke_must_hold_one_client),
        TEST(messages_never_show_what_may_be_a_key),
        TEST(pem_comes_from_a_variable_a_file_or_a_pipe),
        TEST(the_environment_can_replace_the_systems_cas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
