#include "auth/jwt.h"

#include "auth/claims.h"
#include "base/json.h"
#include "pki/pem.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING

/* Of RSA keys with 16384 bits. */
#define SIGNATURE_BYTES_MAX ((size_t)2048)

struct algorithm {
    const char *name;
    int key; /* OpenSSL's name for this kind of key */
    const EVP_MD *(*digest)(void);
    bool is_pss;
    size_t half_bytes; /* of the two numbers that are the signature, by the size of the curve */
};

/* Logins are signed by the first one that fits the key. */
static const struct algorithm algorithms[] = {
    {"RS256", EVP_PKEY_RSA, EVP_sha256, false, 0}, {"RS384", EVP_PKEY_RSA, EVP_sha384, false, 0},
    {"RS512", EVP_PKEY_RSA, EVP_sha512, false, 0}, {"PS256", EVP_PKEY_RSA, EVP_sha256, true, 0},
    {"PS384", EVP_PKEY_RSA, EVP_sha384, true, 0},  {"PS512", EVP_PKEY_RSA, EVP_sha512, true, 0},
    {"ES256", EVP_PKEY_EC, EVP_sha256, false, 32}, {"ES384", EVP_PKEY_EC, EVP_sha384, false, 48},
    {"ES512", EVP_PKEY_EC, EVP_sha512, false, 66}, {"EdDSA", EVP_PKEY_ED25519, NULL, false, 0},
};

#define ALGORITHMS (sizeof algorithms / sizeof algorithms[0])

struct auth__jwt {
    EVP_PKEY *key;
    bool is_private;
    const struct algorithm *algorithm; /* for signing */
};

/* ---- Keys ------------------------------------------------------------------------------------ */

static bool fits(const struct algorithm *algorithm, const EVP_PKEY *key) {
    size_t key_bytes = ((size_t)EVP_PKEY_get_bits(key) + 7) / 8;
    return EVP_PKEY_get_base_id(key) == algorithm->key &&
           (algorithm->half_bytes == 0 || algorithm->half_bytes == key_bytes);
}

/* NULL: no algorithm of this name is one for this key. An empty name stands for any. */
static const struct algorithm *algorithm_for(const EVP_PKEY *key, struct bytes name) {
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (fits(&algorithms[i], key) &&
            (name.len == 0 || bytes_equal(name, bytes_of_text(algorithms[i].name))))
            return &algorithms[i];
    return NULL;
}

/* Without it, OpenSSL asks for a passphrase on the terminal. */
static int no_passphrase(char *text, int size, int is_writing, void *context) {
    (void)text, (void)size, (void)is_writing, (void)context;
    return -1;
}

/* Only its key counts: as in etcd, its issuer and its dates are not checked. */
static EVP_PKEY *read_certificate(BIO *pem) {
    X509 *certificate = PEM_read_bio_X509(pem, NULL, no_passphrase, NULL);
    EVP_PKEY *key = certificate ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return key;
}

static EVP_PKEY *read_key(const char *text, size_t len, bool *ret_is_private) {
    BIO *pem = BIO_new_mem_buf(text, (int)len);
    CHECK(pem != NULL);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, no_passphrase, NULL);
    *ret_is_private = key != NULL;
    if (key == NULL && BIO_reset(pem) == 1)
        key = PEM_read_bio_PUBKEY(pem, NULL, no_passphrase, NULL);
    if (key == NULL && BIO_reset(pem) == 1)
        key = read_certificate(pem);
    BIO_free(pem);
    ERR_clear_error();
    return key;
}

enum status auth__jwt_new(const char *path, const char **ret_problem, struct auth__jwt **ret_jwt) {
    size_t len = 0;
    char *text = pem_read(path, &len);
    if (text == NULL) {
        *ret_problem = "cannot be read: it must be a PEM file or PEM text";
        return STATUS_INVALID;
    }
    bool is_private;
    EVP_PKEY *key = read_key(text, len, &is_private);
    pem_free(text, len);
    const struct algorithm *algorithm = key ? algorithm_for(key, bytes_of("", 0)) : NULL;
    if (algorithm == NULL) {
        *ret_problem =
            "has no JWT key: PEM, without a passphrase; RSA, P-256, P-384, P-521 or Ed25519";
        EVP_PKEY_free(key);
        return STATUS_INVALID;
    }
    struct auth__jwt *jwt = malloc(sizeof *jwt);
    CHECK(jwt != NULL);
    *jwt = (struct auth__jwt){key, is_private, algorithm};
    *ret_jwt = jwt;
    return STATUS_OK;
}

void auth__jwt_free(struct auth__jwt *jwt) {
    if (jwt != NULL)
        EVP_PKEY_free(jwt->key);
    free(jwt);
}

/* ---- Signatures ------------------------------------------------------------------------------ */

static void set_padding(const struct algorithm *algorithm, EVP_PKEY_CTX *context) {
    if (algorithm->is_pss)
        CHECK(EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) > 0 &&
              EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) > 0);
}

static const EVP_MD *digest_of(const struct algorithm *algorithm) {
    return algorithm->digest != NULL ? algorithm->digest() : NULL;
}

/* Tokens have the two numbers of an elliptic curve's signature side by side, OpenSSL has them in
 * DER. Returns its length; 0: they are none. */
static size_t to_der(struct bytes numbers, size_t half_bytes, uint8_t der[SIGNATURE_BYTES_MAX]) {
    if (numbers.len != 2 * half_bytes)
        return 0;
    ECDSA_SIG *signature = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(numbers.data, (int)half_bytes, NULL);
    BIGNUM *s = BN_bin2bn(numbers.data + half_bytes, (int)half_bytes, NULL);
    CHECK(signature != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(signature, r, s) == 1);
    int len = i2d_ECDSA_SIG(signature, &der);
    ECDSA_SIG_free(signature);
    return len > 0 ? (size_t)len : 0;
}

static size_t from_der(size_t len, size_t half_bytes, uint8_t data[SIGNATURE_BYTES_MAX]) {
    const uint8_t *der = data;
    ECDSA_SIG *signature = d2i_ECDSA_SIG(NULL, &der, (long)len);
    CHECK(signature != NULL);
    CHECK(BN_bn2binpad(ECDSA_SIG_get0_r(signature), data, (int)half_bytes) > 0 &&
          BN_bn2binpad(ECDSA_SIG_get0_s(signature), data + half_bytes, (int)half_bytes) > 0);
    ECDSA_SIG_free(signature);
    return 2 * half_bytes;
}

static bool is_signed(const struct auth__jwt *jwt, const struct algorithm *algorithm,
                      struct bytes content, struct bytes signature) {
    uint8_t der[SIGNATURE_BYTES_MAX];
    EVP_PKEY_CTX *key_context = NULL;
    if (algorithm->half_bytes > 0)
        signature = bytes_of(der, to_der(signature, algorithm->half_bytes, der));
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context != NULL &&
          EVP_DigestVerifyInit(context, &key_context, digest_of(algorithm), NULL, jwt->key) == 1);
    set_padding(algorithm, key_context);
    bool is_valid = signature.len > 0 && EVP_DigestVerify(context, signature.data, signature.len,
                                                          content.data, content.len) == 1;
    EVP_MD_CTX_free(context);
    return is_valid;
}

static size_t sign(const struct auth__jwt *jwt, struct bytes content,
                   uint8_t signature[SIGNATURE_BYTES_MAX]) {
    const struct algorithm *algorithm = jwt->algorithm;
    EVP_PKEY_CTX *key_context = NULL;
    size_t len = SIGNATURE_BYTES_MAX;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context != NULL &&
          EVP_DigestSignInit(context, &key_context, digest_of(algorithm), NULL, jwt->key) == 1);
    set_padding(algorithm, key_context);
    CHECK(EVP_DigestSign(context, signature, &len, content.data, content.len) == 1);
    EVP_MD_CTX_free(context);
    return algorithm->half_bytes > 0 ? from_der(len, algorithm->half_bytes, signature) : len;
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct parts {
    struct bytes header;
    struct bytes claims;
    struct bytes signature;
    struct bytes content; /* that is signed: the first two with their dot */
};

static bool split(struct bytes token, struct parts *ret_parts) {
    const uint8_t *end = token.data + token.len;
    const uint8_t *first = token.len > 0 ? memchr(token.data, '.', token.len) : NULL;
    const uint8_t *second = first ? memchr(first + 1, '.', (size_t)(end - first - 1)) : NULL;
    if (second == NULL)
        return false;
    *ret_parts = (struct parts){.header = bytes_of(token.data, (size_t)(first - token.data)),
                                .claims = bytes_of(first + 1, (size_t)(second - first - 1)),
                                .signature = bytes_of(second + 1, (size_t)(end - second - 1)),
                                .content = bytes_of(token.data, (size_t)(second - token.data))};
    return true;
}

bool auth__jwt_is(struct bytes token) {
    struct parts parts;
    return split(token, &parts);
}

/* Into `memory`. Empty: it is no base64, or too long. */
static struct bytes decode(struct bytes text, uint8_t *memory, size_t size) {
    size_t len = 0;
    bool is_decoded = sodium_base642bin(memory, size, (const char *)text.data, text.len, NULL, &len,
                                        NULL, BASE64) == 0;
    return bytes_of(memory, is_decoded ? len : 0);
}

static const struct algorithm *algorithm_of(const struct auth__jwt *jwt, struct bytes header) {
    uint8_t memory[1024], name[16];
    size_t len = 0;
    header = decode(header, memory, sizeof memory);
    uint64_t unused; /* "crit" lists extensions that must be understood, and none is */
    if (!auth__claims_are_valid(header) || auth__claims_number(header, "crit", &unused) ||
        !auth__claims_text(header, "alg", name, sizeof name, &len) || len == 0)
        return NULL;
    return algorithm_for(jwt->key, bytes_of(name, len));
}

/* A token that says nothing of a time has none. */
static bool is_its_time(struct bytes claims, uint64_t now_s) {
    uint64_t begin_s = 0, end_s = UINT64_MAX;
    bool has_begin = auth__claims_number(claims, "nbf", &begin_s);
    bool has_end = auth__claims_number(claims, "exp", &end_s);
    return (!has_begin || begin_s <= now_s) && (!has_end || now_s < end_s);
}

static bool is_well_formed(struct bytes claims) {
    static const char *const numbers[] = {"nbf", "exp", "iat", "revision", "key_id", NULL};
    return auth__claims_are_numbers(claims, numbers);
}

/* How far an issuer's clock may be ahead. */
#define ISSUER_SKEW_S 300

/* A time of issue that is missing or in the future does not show that a token is newer. */
static bool is_rotated_out(struct bytes claims, const struct auth__rotation *rotation,
                           uint64_t now_s) {
    uint64_t number = 0;
    if (auth__claims_number(claims, "key_id", &number))
        return number != rotation->key_id;
    if (rotation->at_s == 0)
        return false;
    return !auth__claims_number(claims, "iat", &number) || number < rotation->at_s ||
           number > now_s + ISSUER_SKEW_S;
}

/* Who signs tokens elsewhere may not know the revision of users and roles. */
static enum status take_user(struct bytes claims, struct auth_login *login) {
    uint64_t revision = 0;
    size_t len = 0;
    if (!auth__claims_text(claims, "username", login->user, sizeof login->user, &len))
        return STATUS_INVALID;
    if (!auth__claims_number(claims, "exp", &login->expires_at_s))
        login->expires_at_s = 0;
    bool has_revision = auth__claims_number(claims, "revision", &revision);
    login->caller = (struct kv_caller){.user = bytes_of(login->user, len),
                                       .login_revision = (int64_t)revision,
                                       .is_strict = has_revision};
    uint64_t key_id; /* only members set it; other issuers may state any revision */
    login->may_be_newer = auth__claims_number(claims, "key_id", &key_id);
    return STATUS_OK;
}

enum status auth__jwt_read(const struct auth__jwt *jwt, const struct auth__rotation *rotation,
                           struct bytes token, uint64_t now_s, struct auth_login *ret_login) {
    uint8_t signature[SIGNATURE_BYTES_MAX], memory[AUTH_TOKEN_BYTES_MAX];
    struct parts parts;
    const struct algorithm *algorithm =
        split(token, &parts) ? algorithm_of(jwt, parts.header) : NULL;
    if (algorithm == NULL || !is_signed(jwt, algorithm, parts.content,
                                        decode(parts.signature, signature, sizeof signature)))
        return STATUS_INVALID;
    struct bytes claims = decode(parts.claims, memory, sizeof memory);
    return is_well_formed(claims) && is_its_time(claims, now_s) &&
                   !is_rotated_out(claims, rotation, now_s)
               ? take_user(claims, ret_login)
               : STATUS_INVALID;
}

/* ---- Making ---------------------------------------------------------------------------------- */

static void put_encoded(struct text_writer *w, struct bytes bytes) {
    char text[sodium_base64_ENCODED_LEN(AUTH_TOKEN_BYTES_MAX, BASE64)];
    CHECK(bytes.len <= AUTH_TOKEN_BYTES_MAX);
    sodium_bin2base64(text, sizeof text, bytes.data, bytes.len, BASE64);
    text_put(w, text);
}

static void put_header(struct text_writer *w, const struct algorithm *algorithm) {
    char memory[64];
    struct text_writer header = text_writer_of(memory, sizeof memory);
    text_put(&header, "{\"alg\":\"");
    text_put(&header, algorithm->name);
    text_put(&header, "\",\"typ\":\"JWT\"}");
    CHECK(!header.is_cut);
    put_encoded(w, bytes_of(memory, header.len));
}

/* False: the name cannot be written in JSON, or it is too long. */
static bool put_claims(struct text_writer *w, uint64_t key_id, struct bytes user, int64_t revision,
                       uint64_t end_s) {
    struct json json = {.w = w};
    json_open(&json, NULL, '{');
    json_bytes(&json, "username", user);
    json_i64(&json, "revision", revision);
    json_u64(&json, "exp", end_s);
    json_u64(&json, "key_id", key_id);
    json_close(&json, '}');
    return !w->is_cut && text_is_utf8(user);
}

bool auth__jwt_make(const struct auth__jwt *jwt, const struct auth__rotation *rotation,
                    struct bytes user, int64_t revision, uint64_t end_s,
                    char ret_token[static AUTH_TOKEN_BYTES_MAX]) {
    char memory[AUTH_TOKEN_BYTES_MAX];
    uint8_t signature[SIGNATURE_BYTES_MAX];
    struct text_writer claims = text_writer_of(memory, sizeof memory);
    struct text_writer token = text_writer_of(ret_token, AUTH_TOKEN_BYTES_MAX - 1);
    if (!jwt->is_private || !put_claims(&claims, rotation->key_id, user, revision, end_s))
        return false;
    put_header(&token, jwt->algorithm);
    text_put(&token, ".");
    put_encoded(&token, bytes_of(memory, claims.len));
    struct bytes content = bytes_of(ret_token, token.len);
    text_put(&token, ".");
    if (!token.is_cut)
        put_encoded(&token, bytes_of(signature, sign(jwt, content, signature)));
    ret_token[token.len] = '\0';
    return !token.is_cut;
}
