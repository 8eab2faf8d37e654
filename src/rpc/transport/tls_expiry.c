#include "rpc/transport/tls_expiry.h"

#include "pki/describe.h"

#include <openssl/x509.h>

struct rpc__lifetime rpc__lifetime_of(const struct node_certificate *certificate) {
    return (struct rpc__lifetime){node_certificate_due_at_s(certificate),
                                  certificate->expires_at_s};
}

static void insert(struct rpc__lifetimes *lifetimes, const X509 *certificate) {
    const struct node_certificate described = pki_describe(certificate);
    struct rpc__lifetime moved = rpc__lifetime_of(&described);
    for (size_t i = 0; i < lifetimes->count; i++) {
        const struct rpc__lifetime listed = lifetimes->list[i];
        if (listed.expires_at_s <= moved.expires_at_s)
            continue;
        lifetimes->list[i] = moved;
        moved = listed;
    }
    if (lifetimes->count < RPC__LIFETIMES_MAX)
        lifetimes->list[lifetimes->count++] = moved;
}

/* A bundle may keep an old CA beside its successor. NULL: it is empty. */
static const X509 *find_last_to_expire(const STACK_OF(X509) * bundle) {
    const X509 *last = NULL;
    for (int i = 0; i < sk_X509_num(bundle); i++)
        if (!last || pki_expires_at_s(sk_X509_value(bundle, i)) > pki_expires_at_s(last))
            last = sk_X509_value(bundle, i);
    return last;
}

struct rpc__lifetimes rpc__lifetimes_of(const struct rpc__tls_files *files) {
    struct rpc__lifetimes lifetimes = {0};
    STACK_OF(X509) *chain = rpc__tls_parse_certificates(files->data[RPC__TLS_CERTIFICATE]);
    STACK_OF(X509) *bundle = rpc__tls_parse_certificates(files->data[RPC__TLS_CA]);
    const X509 *ca = find_last_to_expire(bundle);
    for (int i = 0; i < sk_X509_num(chain); i++)
        insert(&lifetimes, sk_X509_value(chain, i));
    if (ca)
        insert(&lifetimes, ca);
    sk_X509_pop_free(chain, X509_free);
    sk_X509_pop_free(bundle, X509_free);
    return lifetimes;
}

static uint64_t earlier(uint64_t known_s, uint64_t at_s) {
    return known_s == 0 ? at_s : least(known_s, at_s);
}

void rpc__expiry_add(struct rpc_expiry *expiry, struct rpc__lifetime lifetime, uint64_t now_s) {
    expiry->end_s = earlier(expiry->end_s, lifetime.expires_at_s);
    if (now_s >= lifetime.due_at_s)
        expiry->near_end_s = earlier(expiry->near_end_s, lifetime.expires_at_s);
}
