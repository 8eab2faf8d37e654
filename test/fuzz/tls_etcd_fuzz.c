/* Any bytes as certificates in DER: a leaf, the others that it sends, and last the trusted CA. No
 * CA's own signature is checked, so mutations of the last one reach the rules for a whole chain. */
#include "base/check.h"
#include "rpc/transport/tls_etcd.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void check_accepted(STACK_OF(X509) * chain, const X509 *leaf, const X509 *ca) {
    int last = sk_X509_num(chain) - 1;
    CHECK(X509_cmp(sk_X509_value(chain, 0), leaf) == 0);
    CHECK(X509_cmp(sk_X509_value(chain, last), ca) == 0);
    for (int i = 0; i < last; i++)
        CHECK(X509_verify(sk_X509_value(chain, i), X509_get0_pubkey(sk_X509_value(chain, i + 1))) ==
              1);
}

static void verify(STACK_OF(X509) * sent) {
    X509 *leaf = sk_X509_value(sent, 0), *ca = sk_X509_value(sent, sk_X509_num(sent) - 1);
    X509_STORE *trusted = X509_STORE_new();
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    CHECK(trusted != NULL && store != NULL);
    if (X509_STORE_add_cert(trusted, ca) && X509_STORE_CTX_init(store, trusted, leaf, sent) &&
        rpc__tls_etcd_verify(store, XKU_SSL_CLIENT) == X509_V_OK)
        check_accepted(X509_STORE_CTX_get0_chain(store), leaf, ca);
    X509_STORE_CTX_free(store);
    X509_STORE_free(trusted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    const uint8_t *end = data + len;
    STACK_OF(X509) *sent = sk_X509_new_null();
    CHECK(sent != NULL);
    for (X509 *next; data < end && (next = d2i_X509(NULL, &data, end - data)) != NULL;)
        CHECK(sk_X509_push(sent, next) > 0);
    if (sk_X509_num(sent) > 0)
        verify(sent);
    sk_X509_pop_free(sent, X509_free);
    ERR_clear_error();
    return 0;
}
