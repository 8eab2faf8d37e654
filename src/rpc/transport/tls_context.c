#include "rpc/transport/tls_context.h"

#include "pki/describe.h"
#include "pki/pem.h"
#include "rpc/transport/grpc_release.h"
#include "rpc/transport/tls_etcd.h"
#include "rpc/transport/tls_failures.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CIPHERS_BYTES_MAX 4096

/* Forward secrecy and AEAD, as HTTP/2 requires. */
#define CIPHERS_DEFAULT "ECDHE+AESGCM:ECDHE+CHACHA20"

/* ---- Files --------------------------------------------------------------------------------- */

static const char *path_of(const struct rpc_tls *tls, enum rpc__tls_file file) {
    const char *const paths[] = {tls->certificate_path, tls->key_path, tls->ca_path, tls->crl_path};
    return paths[file];
}

/* A pipe can be read only once, and would block the next reload. */
static char *read_again(const char *source, size_t *ret_len) {
    struct stat about;
    if (pem_is_text(source) || stat(source, &about) != 0 || S_ISREG(about.st_mode) ||
        S_ISDIR(about.st_mode))
        return pem_read(source, ret_len);
    errno = ESPIPE;
    return NULL;
}

bool rpc__tls_files_read(const struct rpc_tls *tls, char ret_problem[static RPC_PROBLEM_BYTES_MAX],
                         struct rpc__tls_files *ret_files) {
    struct rpc__tls_files files = {0};
    for (enum rpc__tls_file i = 0; i < RPC__TLS_FILES; i++) {
        if (!rpc__tls_is_set(path_of(tls, i)))
            continue;
        files.data[i] = read_again(path_of(tls, i), &files.len[i]);
        if (files.data[i] == NULL) {
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%.400s cannot be read: %s",
                     pem_shown(path_of(tls, i)), strerror(errno));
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
    for (size_t i = 0; i < RPC__TLS_FILES; i++)
        pem_free(files->data[i], files->len[i]);
}

/* ---- Their content ------------------------------------------------------------------------- */

/* Without a passphrase, OpenSSL would ask the terminal for one. */
static char no_passphrase[] = "";

/* Whether reading PEM stopped at the end of the text, and not in a truncated or corrupt block. */
static bool has_read_all(void) {
    return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

/* Each returns what is wrong with the file, or NULL. */
typedef const char *file_user(SSL_CTX *context, struct bytes file);

static const char *use_certificate(SSL_CTX *context, struct bytes file) {
    STACK_OF(X509) *chain = rpc__tls_parse_certificates((const char *)file.data);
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
    const char *problem = NULL;
    if (key == NULL && strstr((const char *)file.data, "ENCRYPTED"))
        problem = "is encrypted with a passphrase: decrypt it with `openssl pkey`";
    else if (key == NULL)
        problem = "holds no private key in PEM";
    else if (SSL_CTX_use_PrivateKey(context, key) != 1 || SSL_CTX_check_private_key(context) != 1)
        problem = "holds no private key that belongs to the certificate";
    EVP_PKEY_free(key);
    BIO_free(bio);
    return problem;
}

static const char *use_ca(SSL_CTX *context, struct bytes file) {
    STACK_OF(X509) *all = rpc__tls_parse_certificates((const char *)file.data);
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
    if (crl != NULL) /* a search would sort it later, while other threads read it */
        sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(crl));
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

/* ---- Who is accepted ----------------------------------------------------------------------- */

const struct rpc_tls *rpc__tls_of(const SSL_CTX *context) {
    return SSL_CTX_get_app_data(context);
}

static struct rpc__tls_rules client_rules(const struct rpc_tls *tls) {
    return (struct rpc__tls_rules){.accepts_as_etcd = tls->accepts_as_etcd,
                                   .common_names = tls->common_names,
                                   .hosts = tls->hosts};
}

bool rpc__tls_accepts(SSL_CTX *context, X509 *leaf, STACK_OF(X509) * chain,
                      char ret_reason[static RPC__REASON_BYTES_MAX], uint64_t *ret_valid_until_s) {
    const struct rpc__tls_rules rules = client_rules(rpc__tls_of(context));
    return rpc__tls_verify_chain(context, leaf, chain, &rules, ret_reason, ret_valid_until_s) ==
           X509_V_OK;
}

/* Ignoring a ticket causes a full handshake. A ticket holds no intermediate certificates, so a
 * client that needs them never resumes. */
static SSL_TICKET_RETURN check_ticket(SSL *ssl, SSL_SESSION *session, const uint8_t *key_name,
                                      size_t len, SSL_TICKET_STATUS status, void *argument) {
    char reason[RPC__REASON_BYTES_MAX];
    (void)key_name, (void)len, (void)argument;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    X509 *leaf = SSL_SESSION_get0_peer(session);
    if (leaf != NULL && !rpc__tls_accepts(SSL_get_SSL_CTX(ssl), leaf, NULL, reason, &(uint64_t){0}))
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

void rpc__tls_check_resumptions(SSL_CTX *context) {
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    CHECK(SSL_CTX_set_session_ticket_cb(context, NULL, check_ticket, NULL) == 1);
}

static int verify_client(X509_STORE_CTX *store, void *tls) {
    const struct rpc__tls_rules rules = client_rules(tls);
    char reason[RPC__REASON_BYTES_MAX];
    if (rpc__tls_verify(store, &rules, reason) == X509_V_OK)
        return 1;
    rpc__tls_refuse_certificate(store, reason);
    return 0;
}

/* OpenSSL's name for a cipher suite; NULL: it has none. */
static const char *cipher_of(const char *iana_name) {
    char name[RPC__ITEM_BYTES_MAX + sizeof "_SHA256"];
    const char *last = strrchr(iana_name, '_'); /* Go also spells ChaCha20's without the hash */
    bool is_short = last != NULL && strcmp(last, "_POLY1305") == 0;
    snprintf(name, sizeof name, "%s%s", iana_name, is_short ? "_SHA256" : "");
    const char *known = OPENSSL_cipher_name(name);
    return strcmp(known, "(NONE)") != 0 ? known : NULL;
}

/* etcd accepts RC4 and 3DES, which OpenSSL is built without. They are left out. */
static bool check_ciphers(const char *list, char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    char item[RPC__ITEM_BYTES_MAX];
    while (list != NULL && rpc__tls_take_item(&list, item)) {
        if (cipher_of(item) == NULL && !strstr(item, "_RC4_") && !strstr(item, "_3DES_")) {
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%s is not a known cipher suite", item);
            return false;
        }
    }
    return true;
}

static void add_cipher(char names[static CIPHERS_BYTES_MAX], const char *name) {
    size_t len = strlen(names);
    if (strncmp(name, "TLS_", 4) != 0) /* names with this prefix are TLS 1.3 suites */
        snprintf(names + len, CIPHERS_BYTES_MAX - len, "%s:", name);
}

/* False: the list leaves no cipher suite for TLS 1.2. */
static bool set_ciphers(SSL_CTX *context, const char *list) {
    char names[CIPHERS_BYTES_MAX] = "", item[RPC__ITEM_BYTES_MAX];
    if (!rpc__tls_is_set(list))
        return SSL_CTX_set_cipher_list(context, CIPHERS_DEFAULT) == 1;
    while (rpc__tls_take_item(&list, item)) {
        const char *known = cipher_of(item);
        if (known != NULL)
            add_cipher(names, known);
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
    if (tls->accepts_as_etcd)
        rpc__tls_etcd_allow_own_keys(context);
    SSL_CTX_set_cert_verify_callback(context, verify_client, (void *)tls);
    CHECK(SSL_CTX_set_app_data(context, (void *)tls) == 1);
    rpc__tls_check_resumptions(context);
    /* No session outlives the files that it was made with. */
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
            snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%.400s %s", pem_shown(path_of(tls, i)),
                     problem);
    }
    ERR_clear_error();
    if (problem == NULL)
        return context;
    SSL_CTX_free(context);
    return NULL;
}

bool rpc__tls_copy_protocol(SSL_CTX *context, SSL *ssl) {
    char names[CIPHERS_BYTES_MAX] = "";
    STACK_OF(SSL_CIPHER) *ciphers = SSL_CTX_get_ciphers(context);
    long version_min = SSL_CTX_get_min_proto_version(context);
    for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++)
        add_cipher(names, SSL_CIPHER_get_name(sk_SSL_CIPHER_value(ciphers, i)));
    return SSL_set_min_proto_version(ssl, version_min) &&
           SSL_set_max_proto_version(ssl, SSL_CTX_get_max_proto_version(context)) &&
           (version_min == TLS1_3_VERSION || SSL_set_cipher_list(ssl, names)) &&
           (RPC__GRPC_CURVES[0] == '\0' || SSL_set1_groups_list(ssl, RPC__GRPC_CURVES));
}
