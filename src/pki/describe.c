#include "pki/describe.h"

#include "base/check.h"
#include "pki/pki.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

static uint64_t unix_s_of(const ASN1_TIME *time) {
    struct tm parts = {0};
    time_t unix_s = ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
    return unix_s > 0 ? (uint64_t)unix_s : 0;
}

uint64_t pki_expires_at_s(const X509 *certificate) {
    return unix_s_of(X509_get0_notAfter(certificate));
}

static void copy_name(const X509_NAME *name, int nid, char *ret_text, size_t capacity) {
    int at = X509_NAME_get_index_by_NID(name, nid, -1);
    uint8_t *text = NULL;
    if (at >= 0 &&
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at))) > 0)
        snprintf(ret_text, capacity, "%s", (const char *)text);
    OPENSSL_free(text);
}

struct node_certificate pki_describe(const X509 *certificate) {
    struct node_certificate facts = {.issued_at_ms =
                                         1000 * unix_s_of(X509_get0_notBefore(certificate)),
                                     .expires_at_s = pki_expires_at_s(certificate)};
    const ASN1_INTEGER *number = X509_get0_serialNumber(certificate);
    const uint8_t *serial = ASN1_STRING_get0_data(number);
    size_t len = least((size_t)ASN1_STRING_length(number), NODE_SERIAL_LEN_MAX / 2);
    CHECK(OPENSSL_buf2hexstr_ex(facts.serial, sizeof facts.serial, NULL, serial, len, '\0'));
    copy_name(X509_get_subject_name(certificate), NID_commonName, facts.user, sizeof facts.user);
    copy_name(X509_get_issuer_name(certificate), NID_commonName, facts.issuer, sizeof facts.issuer);
    if (strncmp(facts.issuer, CLUSTER_KEY_CA_NAME " ", sizeof CLUSTER_KEY_CA_NAME) != 0)
        return facts;
    char unit[sizeof PKI_TEMPORARY_UNIT + 1] = "";
    copy_name(X509_get_subject_name(certificate), NID_organizationalUnitName, unit, sizeof unit);
    facts.is_temporary = strcmp(unit, PKI_TEMPORARY_UNIT) == 0;
    for (size_t i = 1; len == PKI_SERIAL_BYTES && i <= sizeof facts.issued_at_ms; i++)
        facts.issued_at_ms = facts.issued_at_ms << 8 | serial[i];
    if (facts.expires_at_s == PKI_NEVER)
        facts.issued_at_ms = NODE_ISSUED_BY_KEY_HOLDER;
    return facts;
}

const char *pki_last_trusted_ca(const struct node_certificate *certificate) {
    size_t len = strlen(certificate->serial);
    if (certificate->expires_at_s != PKI_NEVER || len != 2 * PKI_SERIAL_BYTES)
        return "";
    return certificate->serial + len - (PKI_FINGERPRINT_BYTES - 1);
}

/* `openssl req -x509` also marks the certificates of clients as CAs, but gives them no usage. */
static bool is_ca(X509 *certificate) {
    return X509_check_ca(certificate) == 1 &&
           (X509_get_extension_flags(certificate) & (EXFLAG_SS | EXFLAG_KUSAGE));
}

const char *pki_describe_pem(const char *pem, struct node_certificate *ret_certificate) {
    const char *problem = "holds no certificate in PEM";
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *one;
    CHECK(bio != NULL);
    for (size_t i = 0; (one = PEM_read_bio_X509_AUX(bio, NULL, NULL, (char[]){""})); i++) {
        if (i == 0) {
            *ret_certificate = pki_describe(one);
            problem = is_ca(one) ? "holds the certificate of a CA, not of a client" : NULL;
        } else if (X509_check_ca(one) == 0) {
            problem = "holds several certificates: put each client's into a file of its own";
        }
        X509_free(one);
    }
    BIO_free(bio);
    ERR_clear_error();
    return problem;
}
