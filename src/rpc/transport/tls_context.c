#include "rpc/transport/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define FILE_BYTES_MAX (64 * MIB)
#define ITEM_BYTES_MAX 256
#define CIPHERS_BYTES_MAX 4096

/* Forward secrecy and AEAD, as HTTP/2 requires. */
#define CIPHERS_DEFAULT "ECDHE+AESGCM:ECDHE+CHACHA20"

/* ---- Files --------------------------------------------------------------------------------- */

static const char *path_of(const struct rpc_tls *tls, enum rpc__tls_file file) {
    const char *const paths[] = {tls->certificate_path, tls->key_path, tls->ca_path, tls->crl_path};
    return paths[file];
}

static char *read_file(const char *path, size_t *ret_len) {
    struct stat about;
    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode) ||
        (size_t)about.st_size > FILE_BYTES_MAX)
        return NULL;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    char *data = calloc((size_t)about.st_size + 1, 1);
    if (data != NULL)
        *ret_len = fread(data, 1, (size_t)about.st_size, file);
    (void)fclose(file); /* it was only read */
    return data;
}

bool rpc__tls_files_read(const struct rpc_tls *tls, char ret_problem[static RPC_PROBLEM_BYTES_MAX],
                         struct rpc__tls_files *ret_files) {
    struct rpc__tls_files files = {0};
    for (enum rpc__tls_file i = 0; i < RPC__TLS_FILES; i++) {
        if (!rpc__tls_is_set(path_of(tls, i)))
            continue;
        files.data[i] = read_file(path_of(tls, i), &files.len[i]);
        if (files.data[i] == NULL) {
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%.400s cannot be read", path_of(tls, i));
            rpc__tls_files_close(&files);
            return false;
        }
    }
    *ret_files = files;
    return true;
}

bool rpc__tls_files_equal(const struct rpc__tls_files *a, const struct rpc__tls_files *b) {
    for (size_t i = 0; i < RPC__TLS_FILES; i++)
        if (!bytes_equal(bytes_of(a->data[i], a->len[i]), bytes_of(b->data[i], b->len[i])))
            return false;
    return true;
}

void rpc__tls_files_close(struct rpc__tls_files *files) {
    for (size_t i = 0; i < RPC__TLS_FILES; i++) {
        if (files->data[i] != NULL)
            explicit_bzero(files->data[i], files->len[i]);
        free(files->data[i]);
    }
}

/* ---- Their content ------------------------------------------------------------------------- */

/* Without a passphrase, OpenSSL would ask the terminal for one. */
static char no_passphrase[] = "";

/* Whether reading PEM stopped at the end of the text, and not in a truncated or corrupt block. */
static bool has_read_all(void) {
    return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

/* NULL: there is none, or one is invalid. Stops at a zero, as gRPC does. */
static STACK_OF(X509) * parse_certificates(const char *pem) {
    STACK_OF(X509) *all = sk_X509_new_null();
    BIO *bio = BIO_new_mem_buf(pem != NULL ? pem : "", -1);
    X509 *certificate;
    CHECK(all != NULL && bio != NULL);
    while ((certificate = PEM_read_bio_X509_AUX(bio, NULL, NULL, no_passphrase)) != NULL)
        CHECK(sk_X509_push(all, certificate) > 0);
    bool is_valid = has_read_all() && sk_X509_num(all) > 0;
    BIO_free(bio);
    ERR_clear_error();
    if (is_valid)
        return all;
    sk_X509_pop_free(all, X509_free);
    return NULL;
}

/* Each returns what is wrong with the file, or NULL. */
typedef const char *file_user(SSL_CTX *context, struct bytes file);

static const char *use_certificate(SSL_CTX *context, struct bytes file) {
    STACK_OF(X509) *chain = parse_certificates((const char *)file.data);
    if (chain == NULL)
        return "holds no certificate in PEM, or an incomplete one";
    X509 *leaf = sk_X509_shift(chain);
    const char *problem = NULL;
    if (X509_cmp_current_time(X509_get0_notAfter(leaf)) < 0)
        problem = "holds a certificate that has expired";
    else if (SSL_CTX_use_certificate(context, leaf) != 1 || SSL_CTX_set1_chain(context, chain) != 1)
        problem = "holds a certificate whose key or signature is too weak";
    X509_free(leaf);
    sk_X509_pop_free(chain, X509_free);
    return problem;
}

static const char *use_key(SSL_CTX *context, struct bytes file) {
    BIO *bio = BIO_new_mem_buf(file.data, -1);
    CHECK(bio != NULL);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, no_passphrase);
    bool is_its = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1 &&
                  SSL_CTX_check_private_key(context) == 1;
    EVP_PKEY_free(key);
    BIO_free(bio);
    return is_its ? NULL : "holds no private key in PEM that belongs to the certificate";
}

static const char *use_ca(SSL_CTX *context, struct bytes file) {
    STACK_OF(X509) *all = parse_certificates((const char *)file.data);
    bool is_valid = all != NULL;
    for (int i = 0; is_valid && i < sk_X509_num(all); i++)
        is_valid =
            X509_STORE_add_cert(SSL_CTX_get_cert_store(context), sk_X509_value(all, i)) == 1 &&
            SSL_CTX_add_client_CA(context, sk_X509_value(all, i)) == 1;
    sk_X509_pop_free(all, X509_free);
    return is_valid ? NULL : "holds no certificate in PEM, or an incomplete one";
}

/* Frees `crl`. False: it is NULL. */
static bool add_crl(SSL_CTX *context, X509_CRL *crl) {
    bool is_added = crl != NULL && X509_STORE_add_crl(SSL_CTX_get_cert_store(context), crl) == 1;
    X509_CRL_free(crl);
    return is_added;
}

static const char *use_crl(SSL_CTX *context, struct bytes file) {
    const uint8_t *der = file.data;
    if (add_crl(context, d2i_X509_CRL(NULL, &der, (long)file.len)))
        return der == file.data + file.len ? NULL : "has data after its revocation list";
    BIO *bio = BIO_new_mem_buf(file.data, (int)file.len);
    size_t count = 0;
    CHECK(bio != NULL);
    while (add_crl(context, PEM_read_bio_X509_CRL(bio, NULL, NULL, no_passphrase)))
        count++;
    BIO_free(bio);
    return count > 0 && has_read_all() ? NULL
                                       : "holds no certificate revocation list in PEM or DER";
}

static uint64_t end_of(const X509 *certificate) {
    struct tm end = {0};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1)
        return 0;
    time_t unix_s = timegm(&end);
    return unix_s > 0 ? (uint64_t)unix_s : 0;
}

static uint64_t expiry_of(const char *pem, bool wants_last) {
    STACK_OF(X509) *all = parse_certificates(pem);
    uint64_t found = UINT64_MAX;
    for (int i = 0; i < sk_X509_num(all); i++) {
        uint64_t end = end_of(sk_X509_value(all, i));
        if (i == 0 || (end > found) == wants_last)
            found = end;
    }
    sk_X509_pop_free(all, X509_free);
    return found;
}

uint64_t rpc__tls_expires_at_s(const struct rpc__tls_files *files) {
    uint64_t own = expiry_of(files->data[RPC__TLS_CERTIFICATE], false);
    uint64_t ca = expiry_of(files->data[RPC__TLS_CA], true);
    return own < ca ? own : ca;
}

/* ---- Who is accepted ----------------------------------------------------------------------- */

/* Takes the next item of a list, without the spaces around it. False: there is none. */
static bool take_item(const char **list, char ret_item[static ITEM_BYTES_MAX]) {
    const char *item = *list + strspn(*list, ", ");
    size_t len = strcspn(item, ",");
    *list = item + len;
    while (len > 0 && item[len - 1] == ' ')
        len--;
    snprintf(ret_item, ITEM_BYTES_MAX, "%.*s", (int)len, item);
    return len > 0;
}

static bool has_common_name(X509 *certificate, const char *name) {
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0)
        return false;
    uint8_t *text = NULL;
    int len =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    bool is_equal = len > 0 && bytes_equal(bytes_of(text, (size_t)len), bytes_of_text(name));
    OPENSSL_free(text);
    return is_equal;
}

static bool has_host(X509 *certificate, const char *host) {
    unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           X509_check_host(certificate, host, 0, flags, NULL) == 1;
}

static bool is_listed(X509 *certificate, const char *list,
                      bool (*matches)(X509 *certificate, const char *item)) {
    char item[ITEM_BYTES_MAX];
    if (!rpc__tls_is_set(list))
        return true;
    while (take_item(&list, item))
        if (matches(certificate, item))
            return true;
    return false;
}

/* OpenSSL's own check would refuse everybody once the list is outdated, and everybody of a CA that
 * has no list. */
static bool is_revoked(X509_STORE_CTX *store, X509 *certificate) {
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(store, X509_get_issuer_name(certificate));
    bool is_found = false;
    for (int i = 0; i < sk_X509_CRL_num(lists) && !is_found; i++)
        is_found = X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), NULL, certificate) == 1;
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return is_found;
}

static int verify(X509_STORE_CTX *store, void *argument) {
    const struct rpc_tls *tls = argument;
    if (X509_verify_cert(store) != 1)
        return 0;
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    int error = X509_V_OK;
    if (!is_listed(leaf, tls->common_names, has_common_name) ||
        !is_listed(leaf, tls->hosts, has_host))
        error = X509_V_ERR_CERT_REJECTED;
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (is_revoked(store, sk_X509_value(chain, i)))
            error = X509_V_ERR_CERT_REVOKED;
    X509_STORE_CTX_set_error(store, error);
    return error == X509_V_OK;
}

/* OpenSSL's name for a cipher suite; NULL: it has none. */
static const char *cipher_of(const char *iana_name) {
    char name[ITEM_BYTES_MAX + sizeof "_SHA256"];
    const char *last = strrchr(iana_name, '_'); /* Go also spells ChaCha20's without the hash */
    bool is_short = last != NULL && strcmp(last, "_POLY1305") == 0;
    snprintf(name, sizeof name, "%s%s", iana_name, is_short ? "_SHA256" : "");
    const char *known = OPENSSL_cipher_name(name);
    return strcmp(known, "(NONE)") != 0 ? known : NULL;
}

/* etcd accepts RC4 and 3DES, which OpenSSL is built without. They are left out. */
static bool check_ciphers(const char *list, char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    char item[ITEM_BYTES_MAX];
    while (list != NULL && take_item(&list, item)) {
        if (cipher_of(item) == NULL && !strstr(item, "_RC4_") && !strstr(item, "_3DES_")) {
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%s is not a known cipher suite", item);
            return false;
        }
    }
    return true;
}

/* False: the list leaves no cipher suite for TLS 1.2. */
static bool set_ciphers(SSL_CTX *context, const char *list) {
    char names[CIPHERS_BYTES_MAX] = "", item[ITEM_BYTES_MAX];
    if (!rpc__tls_is_set(list))
        return SSL_CTX_set_cipher_list(context, CIPHERS_DEFAULT) == 1;
    while (take_item(&list, item)) {
        const char *known = cipher_of(item);
        size_t len = strlen(names);
        if (known != NULL && strncmp(known, "TLS_", 4) != 0) /* those are of TLS 1.3 */
            snprintf(names + len, sizeof names - len, "%s:", known);
    }
    return SSL_CTX_set_cipher_list(context, names) == 1;
}

static void set_policy(SSL_CTX *context, const struct rpc_tls *tls) {
    bool has_tls_1_2 = !tls->refuses_tls_1_2 && set_ciphers(context, tls->ciphers);
    CHECK(SSL_CTX_set_min_proto_version(context, has_tls_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION));
    CHECK(SSL_CTX_set_max_proto_version(context,
                                        tls->refuses_tls_1_3 ? TLS1_2_VERSION : TLS1_3_VERSION));
    SSL_CTX_set_verify(context,
                       SSL_VERIFY_PEER |
                           (tls->admits_uncertified ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT),
                       NULL);
    if (tls->admits_uncertified && tls->ignores_certificates)
        SSL_CTX_set_verify(context, SSL_VERIFY_NONE, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify, (void *)tls);
    /* A resumed session skips verification, so none may outlive the files that verified it. */
    uint8_t id[SSL_MAX_SID_CTX_LENGTH];
    CHECK(RAND_bytes(id, sizeof id) == 1);
    CHECK(SSL_CTX_set_session_id_context(context, id, sizeof id) == 1);
}

SSL_CTX *rpc__tls_context_new(const struct rpc_tls *tls, const struct rpc__tls_files *files,
                              char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    static file_user *const users[RPC__TLS_FILES] = {use_certificate, use_key, use_ca, use_crl};
    if (!check_ciphers(tls->ciphers, ret_problem))
        return NULL;
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    const char *problem = NULL;
    CHECK(context != NULL);
    set_policy(context, tls);
    for (enum rpc__tls_file i = 0; i < RPC__TLS_FILES && problem == NULL; i++) {
        if (files->data[i] != NULL)
            problem =
                users[i](context, (struct bytes){(const uint8_t *)files->data[i], files->len[i]});
        if (problem != NULL)
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%.400s %s", path_of(tls, i), problem);
    }
    ERR_clear_error();
    if (problem == NULL)
        return context;
    SSL_CTX_free(context);
    return NULL;
}
