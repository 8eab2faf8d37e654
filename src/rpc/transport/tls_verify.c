#include "rpc/transport/tls_verify.h"

#include "base/date.h"
#include "node/revocations.h"
#include "pki/describe.h"
#include "rpc/transport/tls_context.h"
#include "rpc/transport/tls_etcd.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define NAME_SHOWN_BYTES 80

/* ---- Texts ----------------------------------------------------------------------------------- */

bool rpc__tls_take_item(const char **list, char ret_item[static RPC__ITEM_BYTES_MAX]) {
    const char *item = *list + strspn(*list, ", ");
    size_t len = strcspn(item, ",");
    *list = item + len;
    while (len > 0 && item[len - 1] == ' ')
        len--;
    snprintf(ret_item, RPC__ITEM_BYTES_MAX, "%.*s", (int)len, item);
    return len > 0;
}

STACK_OF(X509) * rpc__tls_parse_certificates(const char *pem) {
    static char no_passphrase[] = "";
    STACK_OF(X509) *all = sk_X509_new_null();
    BIO *bio = BIO_new_mem_buf(pem != NULL ? pem : "", -1);
    X509 *certificate;
    CHECK(all != NULL && bio != NULL);
    while ((certificate = PEM_read_bio_X509_AUX(bio, NULL, NULL, no_passphrase)) != NULL)
        CHECK(sk_X509_push(all, certificate) > 0);
    bool has_read_all = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    BIO_free(bio);
    ERR_clear_error();
    if (has_read_all && sk_X509_num(all) > 0)
        return all;
    sk_X509_pop_free(all, X509_free);
    return NULL;
}

/* Bytes that are not printable are escaped. */
static const char *print_name(const X509_NAME *name, char text[static NAME_SHOWN_BYTES]) {
    return X509_NAME_oneline(name, text, NAME_SHOWN_BYTES) != NULL ? text : "";
}

void rpc__tls_describe(const char *pem, char ret_text[static RPC__REASON_BYTES_MAX]) {
    char subject[NAME_SHOWN_BYTES], issuer[NAME_SHOWN_BYTES], date[DATE_TEXT_BYTES];
    STACK_OF(X509) *chain = rpc__tls_parse_certificates(pem);
    ret_text[0] = '\0';
    if (chain == NULL)
        return;
    X509 *leaf = sk_X509_value(chain, 0);
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(leaf), NULL);
    char *serial = number != NULL ? BN_bn2hex(number) : NULL;
    date_print(date, 1000 * pki_expires_at_s(leaf));
    snprintf(ret_text, RPC__REASON_BYTES_MAX, "subject %s, issuer %s, serial %.40s, expires %.10s",
             print_name(X509_get_subject_name(leaf), subject),
             print_name(X509_get_issuer_name(leaf), issuer), serial != NULL ? serial : "", date);
    OPENSSL_free(serial);
    BN_free(number);
    sk_X509_pop_free(chain, X509_free);
}

/* ---- Names ----------------------------------------------------------------------------------- */

typedef bool name_matcher(struct bytes name, const char *wanted);

static bool is_identical(struct bytes name, const char *wanted) {
    return bytes_equal(name, bytes_of_text(wanted));
}

static bool is_same_host(struct bytes name, const char *host) {
    return name.len == strlen(host) && strncasecmp((const char *)name.data, host, name.len) == 0;
}

/* Matches a server name as gRPC does: a final dot is optional, and a wildcard stands for one label,
 * even if only one label follows it. */
static bool covers_host(struct bytes name, const char *host) {
    char plain[RPC__ITEM_BYTES_MAX];
    size_t len = strlen(host);
    snprintf(plain, sizeof plain, "%.*s", (int)(len - (len > 0 && host[len - 1] == '.')), host);
    if (name.len > 0 && name.data[name.len - 1] == '.')
        name.len--;
    const char *domain = strchr(plain, '.');
    if (name.len > 2 && name.data[0] == '*' && domain != NULL && domain != plain)
        return is_same_host(bytes_of(name.data + 1, name.len - 1), domain);
    return is_same_host(name, plain);
}

/* Of several common names, etcd reads the last. */
static bool common_name_matches(X509 *certificate, bool wants_last, name_matcher *matches,
                                const char *wanted) {
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    while (wants_last && X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        at++;
    if (at < 0)
        return false;
    uint8_t *text = NULL;
    int len =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    bool is_match = len > 0 && matches(bytes_of(text, (size_t)len), wanted);
    OPENSSL_free(text);
    return is_match;
}

static bool dns_name_matches(X509 *certificate, name_matcher *matches, const char *wanted) {
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool is_match = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !is_match; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        is_match =
            name->type == GEN_DNS && matches(bytes_of(ASN1_STRING_get0_data(name->d.dNSName),
                                                      (size_t)ASN1_STRING_length(name->d.dNSName)),
                                             wanted);
    }
    GENERAL_NAMES_free(names);
    return is_match;
}

static bool is_anything(struct bytes name, const char *wanted) {
    (void)name, (void)wanted;
    return true;
}

static bool has_common_name(X509 *certificate, const char *name) {
    return common_name_matches(certificate, false, is_identical, name);
}

static bool has_common_name_in_etcd(X509 *certificate, const char *name) {
    return common_name_matches(certificate, true, is_identical, name);
}

static bool covers_host_in_etcd(struct bytes name, const char *host) {
    bool has_final_dot = name.len > 0 && name.data[name.len - 1] == '.';
    return has_final_dot ? is_same_host(name, host) : covers_host(name, host);
}

static bool has_host_in_etcd(X509 *certificate, const char *host) {
    enum { NOT_AN_ADDRESS = -2 };
    int found = X509_check_ip_asc(certificate, host, 0);
    return found == NOT_AN_ADDRESS ? dns_name_matches(certificate, covers_host_in_etcd, host)
                                   : found == 1;
}

static bool has_host(X509 *certificate, const char *host) {
    unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           X509_check_host(certificate, host, 0, flags, NULL) == 1;
}

static bool has_node_name(X509 *certificate, const char *name) {
    return dns_name_matches(certificate, is_same_host, name);
}

/* The subject counts only in a certificate without DNS names (RFC 6125, 6.4.4). */
static bool serves_host(X509 *certificate, const char *dialled) {
    char host[RPC__ITEM_BYTES_MAX];
    snprintf(host, sizeof host, "%.*s", (int)strcspn(dialled, "%"), dialled); /* an IPv6 zone */
    if (X509_check_ip_asc(certificate, host, 0) == 1)
        return true;
    return dns_name_matches(certificate, is_anything, "")
               ? dns_name_matches(certificate, covers_host, host)
               : common_name_matches(certificate, false, covers_host, host);
}

static bool is_listed(X509 *certificate, const char *list,
                      bool (*matches)(X509 *certificate, const char *item)) {
    char item[RPC__ITEM_BYTES_MAX];
    if (!rpc__tls_is_set(list))
        return true;
    while (rpc__tls_take_item(&list, item))
        if (matches(certificate, item))
            return true;
    return false;
}

static int check_names(X509 *leaf, const struct rpc__tls_rules *rules, bool is_etcd,
                       char *ret_reason) {
    const struct {
        const char *list;
        bool (*matches)(X509 *certificate, const char *item);
        const char *failure;
    } checks[] = {
        {rules->node_name, has_node_name, "does not name a node: its SANs lack TLS_NAME"},
        {rules->dialled, is_etcd ? has_host_in_etcd : serves_host,
         "is not valid for the host name"},
        {rules->common_names, is_etcd ? has_common_name_in_etcd : has_common_name,
         "has none of the allowed common names"},
        {rules->hosts, is_etcd ? has_host_in_etcd : has_host, "has none of the allowed host names"},
    };
    char subject[NAME_SHOWN_BYTES];
    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        if (is_listed(leaf, checks[i].list, checks[i].matches))
            continue;
        snprintf(ret_reason, RPC__REASON_BYTES_MAX, "%s %.100s (subject %s)", checks[i].failure,
                 checks[i].list, print_name(X509_get_subject_name(leaf), subject));
        return X509_V_ERR_CERT_REJECTED;
    }
    return X509_V_OK;
}

/* ---- The cluster's revocations --------------------------------------------------------------- */

static pthread_mutex_t revocations_lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    uint8_t *data;
    size_t len;
} revocations[REVOCATION_LISTS];
static _Atomic uint64_t revocations_version = 1;

static struct bytes revocation_list(size_t number) {
    return bytes_of(revocations[number].data, revocations[number].len);
}

void rpc_set_revocations(size_t number, struct bytes list) {
    CHECK(number < REVOCATION_LISTS);
    uint8_t *copy = list.len > 0 ? malloc(list.len) : nullptr;
    CHECK(copy != nullptr || list.len == 0);
    if (copy)
        memcpy(copy, list.data, list.len);
    pthread_mutex_lock(&revocations_lock);
    free(revocations[number].data);
    revocations[number].data = copy;
    revocations[number].len = list.len;
    atomic_fetch_add(&revocations_version, 1);
    pthread_mutex_unlock(&revocations_lock);
}

uint8_t *rpc_copy_revocations(size_t *ret_len) {
    size_t len = 0;
    pthread_mutex_lock(&revocations_lock);
    for (size_t i = 0; i < REVOCATION_LISTS; i++)
        len += revocations[i].len;
    uint8_t *all = malloc(len + 1);
    CHECK(all != nullptr);
    struct wire_writer w = wire_writer_of(all, len);
    for (size_t i = 0; i < REVOCATION_LISTS; i++)
        if (revocations[i].len > 0)
            wire_put(&w, revocations[i].data, revocations[i].len);
    pthread_mutex_unlock(&revocations_lock);
    *ret_len = len;
    return all;
}

uint64_t rpc__tls_revocations_version(void) {
    return atomic_load(&revocations_version);
}

bool rpc__tls_is_revoked_by_cluster(const X509 *certificate) {
    const struct node_certificate facts = pki_describe(certificate);
    const struct bytes user = bytes_of_text(facts.user);
    const size_t numbers[] = {0, revocations_page_of(user, (struct bytes){0}),
                              revocations_page_of(user, bytes_of_text(facts.serial))};
    bool is_so = false;
    pthread_mutex_lock(&revocations_lock);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers && !is_so; i++)
        is_so = revocations_cover(revocation_list(numbers[i]), &facts);
    pthread_mutex_unlock(&revocations_lock);
    return is_so;
}

/* ---- Chains ---------------------------------------------------------------------------------- */

/* Checks the CRLs directly. OpenSSL's own check would refuse all certificates once a list is
 * outdated, and all those of a CA that has no list. */
static bool is_revoked(X509_STORE_CTX *store, X509 *certificate) {
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(store, X509_get_issuer_name(certificate));
    bool is_found = false;
    for (int i = 0; i < sk_X509_CRL_num(lists) && !is_found; i++)
        is_found = X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), NULL, certificate) == 1;
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return is_found;
}

static struct bytes magnitude_of(const ASN1_INTEGER *number) {
    return bytes_of(ASN1_STRING_get0_data(number), (size_t)ASN1_STRING_length(number));
}

/* OpenSSL's own search would skip an entry that names another issuer, or has the other sign. */
static bool lists_serial(X509_CRL *list, const X509 *certificate) {
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(list);
    const struct bytes serial = magnitude_of(X509_get0_serialNumber(certificate));
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++)
        if (bytes_equal(serial, magnitude_of(X509_REVOKED_get0_serialNumber(
                                    sk_X509_REVOKED_value(entries, i)))))
            return true;
    return false;
}

/* The certificates of an open connection do not include its leaf. */
static X509 *find_listed(X509_STORE_CTX *store, X509_CRL *list) {
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(store);
    for (int i = 0; i < sk_X509_num(sent); i++)
        if (lists_serial(list, sk_X509_value(sent, i)))
            return sk_X509_value(sent, i);
    return lists_serial(list, X509_STORE_CTX_get0_cert(store)) ? X509_STORE_CTX_get0_cert(store)
                                                               : NULL;
}

/* etcd looks up the serial number of each certificate that a client sends, whatever its issuer. It
 * reads only one list. In a file with several, each list applies to its own CA. */
static bool has_sent_listed_serial(X509_STORE_CTX *store) {
    X509_STORE *files = X509_STORE_CTX_get0_store(store);
    X509_CRL *list = NULL;
    size_t list_count = 0;
    CHECK(X509_STORE_lock(files));
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(files);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        if (X509_OBJECT_get_type(sk_X509_OBJECT_value(objects, i)) != X509_LU_CRL)
            continue;
        list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        list_count++;
    }
    CHECK(X509_STORE_unlock(files));
    X509 *listed = list_count == 1 ? find_listed(store, list) : NULL;
    if (listed != NULL)
        X509_STORE_CTX_set_current_cert(store, listed);
    return listed != NULL;
}

/* OpenSSL alone does not count anyExtendedKeyUsage as a usage (RFC 5280, 4.2.1.12). */
static int allow_any_usage(int is_valid, X509_STORE_CTX *store) {
    return is_valid ||
           (X509_STORE_CTX_get_error(store) == X509_V_ERR_INVALID_PURPOSE &&
            (X509_get_extension_flags(X509_STORE_CTX_get_current_cert(store)) & EXFLAG_XKUSAGE) &&
            (X509_get_extended_key_usage(X509_STORE_CTX_get_current_cert(store)) & XKU_ANYEKU));
}

static int check_chain(X509_STORE_CTX *store) {
    /* An intermediate CA, or the certificate itself, may be the trust anchor. */
    X509_STORE_CTX_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE_CTX_set_verify_cb(store, allow_any_usage);
    if (X509_verify_cert(store) == 1)
        return X509_V_OK;
    int error = X509_STORE_CTX_get_error(store);
    return error != X509_V_OK ? error : X509_V_ERR_UNSPECIFIED;
}

static int check_revocations(X509_STORE_CTX *store) {
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(store);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509_STORE_CTX_set_current_cert(store, sk_X509_value(chain, i));
        if (is_revoked(store, sk_X509_value(chain, i)) ||
            (i == 0 && rpc__tls_is_revoked_by_cluster(sk_X509_value(chain, 0))))
            return X509_V_ERR_CERT_REVOKED;
    }
    return X509_V_OK;
}

static uint32_t usage_of(bool is_server) {
    return is_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT;
}

/* OpenSSL has one error for three extensions. */
static const char *wrong_purpose_of(X509 *certificate, bool is_server) {
    uint32_t sufficient =
        KU_DIGITAL_SIGNATURE | KU_KEY_AGREEMENT | (is_server ? KU_KEY_ENCIPHERMENT : 0);
    if (!(X509_get_extended_key_usage(certificate) & usage_of(is_server)))
        return is_server ? "lacks the key usage serverAuth" : "lacks the key usage clientAuth";
    if (!(X509_get_key_usage(certificate) & sufficient))
        return "lacks the key usage digitalSignature";
    return is_server ? "lacks the nsCertType server" : "lacks the nsCertType client";
}

static const char untrusted[] = "is signed by a CA that is not trusted";

static const char *failure_of(int error, X509 *culprit, bool is_server) {
    switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE: return untrusted;
    case X509_V_ERR_CERT_HAS_EXPIRED: return "has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID: return "is not valid yet";
    case X509_V_ERR_CERT_REVOKED: return "is revoked";
    case X509_V_ERR_INVALID_PURPOSE: return wrong_purpose_of(culprit, is_server);
    case X509_V_ERR_INVALID_CA: return "has a CA that lacks CA:TRUE or the key usage keyCertSign";
    case X509_V_ERR_AKID_SKID_MISMATCH:
        return "needs an authorityKeyIdentifier that matches its CA";
    default: return NULL;
    }
}

/* The reason names the certificate at fault, which may be a CA's. */
static void explain_chain(X509_STORE_CTX *store, int error, bool is_server, char *ret_reason) {
    char subject[NAME_SHOWN_BYTES], issuer[NAME_SHOWN_BYTES];
    X509 *culprit = X509_STORE_CTX_get_current_cert(store);
    if (culprit == NULL || error == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN)
        culprit = X509_STORE_CTX_get0_cert(store);
    const char *failure = failure_of(error, culprit, is_server);
    snprintf(ret_reason, RPC__REASON_BYTES_MAX, "%s%.60s (issuer %s, subject %s)",
             failure != NULL ? "" : "is invalid: ",
             failure != NULL ? failure : X509_verify_cert_error_string(error),
             print_name(X509_get_issuer_name(culprit), issuer),
             print_name(X509_get_subject_name(culprit), subject));
}

/* Completes a verification whose chain has the result `error`. */
static int conclude(X509_STORE_CTX *store, int error, const struct rpc__tls_rules *rules,
                    bool is_etcd, char *ret_reason) {
    if (error == X509_V_OK)
        error = check_revocations(store);
    if (error == X509_V_OK && rules->accepts_as_etcd && !rules->is_server &&
        has_sent_listed_serial(store))
        error = X509_V_ERR_CERT_REVOKED;
    if (error == X509_V_OK)
        return check_names(X509_STORE_CTX_get0_cert(store), rules, is_etcd, ret_reason);
    explain_chain(store, error, rules->is_server, ret_reason);
    return error;
}

static bool is_signed_by_trusted_ca(X509_STORE_CTX *store, X509 *certificate) {
    STACK_OF(X509) *cas = X509_STORE_CTX_get1_certs(store, X509_get_issuer_name(certificate));
    bool is_signed = false;
    for (int i = 0; i < sk_X509_num(cas) && !is_signed; i++)
        is_signed = X509_verify(certificate, X509_get0_pubkey(sk_X509_value(cas, i))) == 1;
    sk_X509_pop_free(cas, X509_free);
    return is_signed;
}

/* Tells a CA that OpenSSL has failed to match from an unknown one. This only words an error, so it
 * follows the signatures through the first few certificates, in the order that they were sent. */
static bool leads_to_trusted_ca(X509_STORE_CTX *store) {
    enum { SENT_MAX = 6 };
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(store);
    X509 *last = X509_STORE_CTX_get_current_cert(store);
    if (last == NULL)
        return false;
    bool is_trusted = is_signed_by_trusted_ca(store, last);
    for (int i = 0; i < sk_X509_num(sent) && i < SENT_MAX && !is_trusted; i++) {
        X509 *ca = sk_X509_value(sent, i);
        if (X509_NAME_cmp(X509_get_issuer_name(last), X509_get_subject_name(ca)) != 0 ||
            X509_get0_pubkey(ca) == NULL || X509_verify(last, X509_get0_pubkey(ca)) != 1)
            continue;
        last = ca;
        is_trusted = is_signed_by_trusted_ca(store, last);
    }
    return is_trusted;
}

/* A certificate must pass all of OpenSSL's rules or all of etcd's, and never a mix. */
static int retry_as_etcd(X509_STORE_CTX *store, int first_error, const struct rpc__tls_rules *rules,
                         char *ret_reason) {
    int error = rpc__tls_etcd_verify(store, usage_of(rules->is_server));
    if (error == X509_V_ERR_UNSPECIFIED ||
        (error != X509_V_OK && first_error == X509_V_ERR_CERT_REJECTED))
        return first_error;
    return conclude(store, error, rules, true, ret_reason);
}

int rpc__tls_verify(X509_STORE_CTX *store, const struct rpc__tls_rules *rules,
                    char ret_reason[static RPC__REASON_BYTES_MAX]) {
    int error = check_chain(store);
    if (!rules->accepts_as_etcd &&
        failure_of(error, X509_STORE_CTX_get0_cert(store), rules->is_server) == untrusted &&
        leads_to_trusted_ca(store))
        error = X509_V_ERR_AKID_SKID_MISMATCH;
    error = conclude(store, error, rules, false, ret_reason);
    if (rules->accepts_as_etcd && error != X509_V_OK && error != X509_V_ERR_CERT_REVOKED)
        error = retry_as_etcd(store, error, rules, ret_reason);
    ERR_clear_error(); /* a signature that failed in another chain would fail the next read */
    X509_STORE_CTX_set_error(store, error);
    return error;
}

int rpc__tls_verify_chain(SSL_CTX *context, X509 *leaf, STACK_OF(X509) * chain,
                          const struct rpc__tls_rules *rules,
                          char ret_reason[static RPC__REASON_BYTES_MAX],
                          uint64_t *ret_valid_until_s) {
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    CHECK(store != NULL);
    CHECK(X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(context), leaf, chain));
    CHECK(X509_STORE_CTX_set_default(store, rules->is_server ? "ssl_server" : "ssl_client"));
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(store),
                                     SSL_CTX_get_security_level(context));
    if (rules->trusts_any_ca)
        X509_STORE_CTX_set0_trusted_stack(store, chain);
    int error = rpc__tls_verify(store, rules, ret_reason);
    STACK_OF(X509) *verified = X509_STORE_CTX_get0_chain(store);
    *ret_valid_until_s = UINT64_MAX;
    for (int i = 0; i < sk_X509_num(verified); i++)
        *ret_valid_until_s =
            least(*ret_valid_until_s, pki_expires_at_s(sk_X509_value(verified, i)));
    X509_STORE_CTX_free(store);
    ERR_clear_error();
    return error;
}

int rpc__tls_verify_pem(SSL_CTX *context, const char *chain, const struct rpc__tls_rules *rules,
                        char ret_reason[static RPC__REASON_BYTES_MAX]) {
    STACK_OF(X509) *all = rpc__tls_parse_certificates(chain);
    if (all == NULL) {
        snprintf(ret_reason, RPC__REASON_BYTES_MAX, "is missing or malformed");
        return X509_V_ERR_UNSPECIFIED;
    }
    while (rules->trusts_any_ca && sk_X509_num(all) > 1)
        X509_free(sk_X509_pop(all));
    int error = rpc__tls_verify_chain(context, sk_X509_value(all, 0), all, rules, ret_reason,
                                      &(uint64_t){0});
    sk_X509_pop_free(all, X509_free);
    return error;
}
