/* OpenSSL fails here only for lack of memory, so its results are checked with CHECK. */
#include "pki/pki.h"

#include "os/clock.h"
#include "pki/describe.h"

#include <endian.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define CURVE "P-256"
#define POINT_BYTES 65
#define HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.*"

/* A certificate with its private key. */
struct signer {
    X509 *certificate;
    EVP_PKEY *key;
};

static void signer_close(struct signer *signer) {
    X509_free(signer->certificate);
    EVP_PKEY_free(signer->key);
}

/* ---- Keys ------------------------------------------------------------------------------------ */

/* FIPS 186-5, A.2.1: the seed has extra bits, so that the remainder is uniform. */
static BIGNUM *scalar_of(const uint8_t *seed, const EC_GROUP *group) {
    BN_CTX *context = BN_CTX_new();
    BIGNUM *scalar = BN_bin2bn(seed, PKI_SEED_BYTES, NULL);
    BIGNUM *modulus = BN_dup(EC_GROUP_get0_order(group));
    CHECK(context != NULL && scalar != NULL && modulus != NULL && BN_sub_word(modulus, 1));
    CHECK(BN_nnmod(scalar, scalar, modulus, context) && BN_add_word(scalar, 1));
    BN_free(modulus);
    BN_CTX_free(context);
    return scalar;
}

static EVP_PKEY *key_of_parts(const BIGNUM *scalar, const uint8_t point[static POINT_BYTES]) {
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    CHECK(builder != NULL);
    CHECK(OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, CURVE, 0));
    CHECK(OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_PRIV_KEY, scalar));
    CHECK(OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, POINT_BYTES));
    OSSL_PARAM *parts = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    EVP_PKEY *key = NULL;
    CHECK(parts != NULL && context != NULL && EVP_PKEY_fromdata_init(context) == 1);
    CHECK(EVP_PKEY_fromdata(context, &key, EVP_PKEY_KEYPAIR, parts) == 1);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parts);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *key_of_seed(const uint8_t *seed) {
    uint8_t encoded[POINT_BYTES];
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    CHECK(group != NULL);
    BIGNUM *scalar = scalar_of(seed, group);
    EC_POINT *point = EC_POINT_new(group);
    CHECK(point != NULL && EC_POINT_mul(group, point, scalar, NULL, NULL, NULL));
    CHECK(EC_POINT_point2oct(group, point, POINT_CONVERSION_UNCOMPRESSED, encoded, sizeof encoded,
                             NULL) == sizeof encoded);
    EVP_PKEY *key = key_of_parts(scalar, encoded);
    EC_POINT_free(point);
    BN_clear_free(scalar);
    EC_GROUP_free(group);
    return key;
}

/* ---- Certificates ---------------------------------------------------------------------------- */

static bool add_to_subject(X509 *certificate, int nid, const char *text) {
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), nid, MBSTRING_UTF8,
                                      (const uint8_t *)text, -1, -1, 0) == 1;
}

static void add_extension(X509 *certificate, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    CHECK(extension != NULL && X509_add_ext(certificate, extension, -1));
    X509_EXTENSION_free(extension);
}

static X509 *certificate_new(EVP_PKEY *key, uint64_t expires_at_s) {
    X509 *certificate = X509_new();
    uint8_t serial[PKI_SERIAL_BYTES];
    CHECK(certificate != NULL && RAND_bytes(serial, sizeof serial) == 1);
    serial[0] = 1;
    memcpy(serial + 1, &(uint64_t){htobe64(clock_unix_ms())}, sizeof(uint64_t));
    CHECK(ASN1_STRING_set(X509_get_serialNumber(certificate), serial, sizeof serial));
    CHECK(X509_set_version(certificate, X509_VERSION_3) && X509_set_pubkey(certificate, key));
    CHECK(ASN1_TIME_set(X509_getm_notBefore(certificate), 0) != NULL);
    CHECK(ASN1_TIME_set(X509_getm_notAfter(certificate),
                        (time_t)(expires_at_s < PKI_NEVER ? expires_at_s : PKI_NEVER)) != NULL);
    CHECK(add_to_subject(certificate, NID_organizationName, "Phalanx"));
    add_extension(certificate, certificate, NID_subject_key_identifier, "hash");
    return certificate;
}

static void sign(X509 *certificate, const struct signer *issuer) {
    CHECK(X509_set_issuer_name(certificate, X509_get_subject_name(issuer->certificate)));
    CHECK(X509_sign(certificate, issuer->key, EVP_sha256()) > 0);
}

static void print_fingerprint(const X509 *ca, char ret_text[static PKI_FINGERPRINT_BYTES]) {
    uint8_t digest[EVP_MAX_MD_SIZE];
    CHECK(X509_pubkey_digest(ca, EVP_sha256(), digest, NULL));
    sodium_bin2hex(ret_text, PKI_FINGERPRINT_BYTES, digest, PKI_FINGERPRINT_BYTES / 2);
}

static struct signer ca_of(const struct pki_ca *config) {
    char name[PKI_COMMON_NAME_LEN_MAX + 1], fingerprint[PKI_FINGERPRINT_BYTES];
    struct signer ca = {.key = key_of_seed(config->seed)};
    ca.certificate = certificate_new(ca.key, PKI_NEVER);
    print_fingerprint(ca.certificate, fingerprint);
    snprintf(name, sizeof name, "%s %s", config->name, fingerprint);
    CHECK(add_to_subject(ca.certificate, NID_commonName, name));
    add_extension(ca.certificate, NULL, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add_extension(ca.certificate, NULL, NID_key_usage, "critical,keyCertSign,cRLSign");
    sign(ca.certificate, &ca);
    return ca;
}

void pki_ca_fingerprint(const struct pki_ca *config, char ret_text[static PKI_FINGERPRINT_BYTES]) {
    struct signer ca = ca_of(config);
    print_fingerprint(ca.certificate, ret_text);
    signer_close(&ca);
}

/* Returns NULL if `host` is neither an IP address nor a DNS name. */
static GENERAL_NAME *name_of_host(char *host) {
    host[strcspn(host, "%")] = '\0'; /* the zone of an IPv6 address */
    size_t len = strlen(host);
    if (len > 0 && host[len - 1] == '.')
        host[--len] = '\0';
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_IPADD, host, 0);
    if (name == NULL && len > 0 && strspn(host, HOST_CHARACTERS) == len)
        name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, host, 0);
    return name;
}

static bool is_among(GENERAL_NAMES *names, GENERAL_NAME *name) {
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0)
            return true;
    return false;
}

static void add_hosts(X509 *certificate, const char *hosts) {
    char list[PKI_HOSTS_BYTES_MAX];
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    CHECK(names != NULL && strlen(hosts) < sizeof list);
    snprintf(list, sizeof list, "%s", hosts);
    for (char *rest = list; rest != NULL;) {
        GENERAL_NAME *name = name_of_host(strsep(&rest, ","));
        if (name != NULL && !is_among(names, name))
            CHECK(sk_GENERAL_NAME_push(names, name) > 0);
        else
            GENERAL_NAME_free(name);
    }
    CHECK(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1);
    GENERAL_NAMES_free(names);
}

/* See pki_last_trusted_ca(). */
static void end_serial_with_fingerprint(X509 *leaf, const X509 *ca) {
    uint8_t digest[EVP_MAX_MD_SIZE], serial[PKI_SERIAL_BYTES];
    const size_t len = PKI_FINGERPRINT_BYTES / 2;
    CHECK(X509_pubkey_digest(ca, EVP_sha256(), digest, NULL));
    memcpy(serial, ASN1_STRING_get0_data(X509_get0_serialNumber(leaf)), sizeof serial);
    memcpy(serial + sizeof serial - len, digest, len);
    CHECK(ASN1_STRING_set(X509_get_serialNumber(leaf), serial, sizeof serial));
}

static void complete_leaf(X509 *leaf, const struct signer *ca, const char *hosts) {
    add_extension(leaf, ca->certificate, NID_authority_key_identifier, "keyid:always");
    add_extension(leaf, NULL, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(leaf, NULL, NID_key_usage, "critical,digitalSignature");
    add_extension(leaf, NULL, NID_ext_key_usage,
                  hosts != NULL ? "serverAuth,clientAuth" : "clientAuth");
    if (hosts != NULL)
        add_hosts(leaf, hosts);
    sign(leaf, ca);
}

/* ---- PEM ------------------------------------------------------------------------------------- */

/* Empties `bio`. */
static void take_text(BIO *bio, char *ret_text, size_t capacity) {
    int len = BIO_read(bio, ret_text, (int)capacity - 1);
    CHECK(len > 0 && BIO_eof(bio));
    ret_text[len] = '\0';
}

static void write_identity(const struct signer *leaf, const struct signer *cas, size_t ca_count,
                           struct pki_identity *ret_identity) {
    BIO *bio = BIO_new(BIO_s_mem());
    CHECK(bio != NULL && PEM_write_bio_X509(bio, leaf->certificate));
    take_text(bio, ret_identity->certificate, sizeof ret_identity->certificate);
    CHECK(PEM_write_bio_PrivateKey(bio, leaf->key, NULL, NULL, 0, NULL, NULL));
    take_text(bio, ret_identity->key, sizeof ret_identity->key);
    for (size_t i = 0; i < ca_count; i++)
        CHECK(PEM_write_bio_X509(bio, cas[i].certificate));
    take_text(bio, ret_identity->ca, sizeof ret_identity->ca);
    BIO_free(bio);
}

enum status pki_issue(const struct pki_ca *cas, size_t ca_count, const struct pki_request *request,
                      struct pki_identity *ret_identity) {
    struct signer signers[GOSSIP_KEYS_MAX];
    struct signer leaf = {.key = EVP_EC_gen(CURVE)};
    CHECK(leaf.key != NULL && ca_count > 0 && ca_count <= GOSSIP_KEYS_MAX);
    leaf.certificate = certificate_new(leaf.key, request->expires_at_s);
    if (request->is_temporary)
        CHECK(add_to_subject(leaf.certificate, NID_organizationalUnitName, PKI_TEMPORARY_UNIT));
    bool is_valid = request->common_name == NULL ||
                    add_to_subject(leaf.certificate, NID_commonName, request->common_name);
    if (is_valid) {
        for (size_t i = 0; i < ca_count; i++)
            signers[i] = ca_of(&cas[i]);
        if (request->hosts == NULL && request->expires_at_s == PKI_NEVER)
            end_serial_with_fingerprint(leaf.certificate, signers[ca_count - 1].certificate);
        complete_leaf(leaf.certificate, &signers[0], request->hosts);
        write_identity(&leaf, signers, ca_count, ret_identity);
        for (size_t i = 0; i < ca_count; i++)
            signer_close(&signers[i]);
    }
    signer_close(&leaf);
    ERR_clear_error();
    return is_valid ? STATUS_OK : STATUS_INVALID;
}

void pki_issue_untrusted(const char *hosts, struct pki_identity *ret_identity) {
    const struct pki_request request = {.hosts = hosts, .expires_at_s = PKI_NEVER};
    struct pki_ca ca = {.name = "auto-tls"};
    CHECK(RAND_priv_bytes(ca.seed, sizeof ca.seed) == 1);
    CHECK(pki_issue(&ca, 1, &request, ret_identity) == STATUS_OK);
    OPENSSL_cleanse(ca.seed, sizeof ca.seed);
}

bool pki_names_issuer(const char *pem, const char *ca_name) {
    struct node_certificate first = {0};
    (void)pki_describe_pem(pem, &first); /* a CA's certificate has an issuer too */
    return strncmp(first.issuer, ca_name, strlen(ca_name)) == 0 &&
           first.issuer[strlen(ca_name)] == ' ';
}
