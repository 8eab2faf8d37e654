/* Probes a server that need not speak gRPC, such as the peer port of etcd. */
#include "rpc/transport/tls_context.h"

#include <openssl/err.h>

#define TIMEOUT_S 3
#define POLL_MS 50

struct probe {
    struct rpc__tls_rules rules;
    enum status status;
    char *reason;
};

_Static_assert(RPC_PROBLEM_BYTES_MAX >= RPC__REASON_BYTES_MAX, "a reason fits");

/* Takes ownership of `bio`. */
static bool connects(BIO *bio, const char *address) {
    CHECK(bio != NULL);
    bool is_connected = BIO_set_conn_hostname(bio, address) == 1 &&
                        BIO_do_connect_retry(bio, TIMEOUT_S, POLL_MS) == 1;
    BIO_free_all(bio);
    ERR_clear_error();
    return is_connected;
}

bool rpc_probe_address(const char *address) {
    return connects(BIO_new(BIO_s_connect()), address);
}

static int verify_server(X509_STORE_CTX *store, void *context) {
    struct probe *probe = context;
    bool is_trusted = rpc__tls_verify(store, &probe->rules, probe->reason) == X509_V_OK;
    probe->status = is_trusted ? STATUS_OK : STATUS_INVALID;
    return is_trusted;
}

enum status rpc_probe_certificate(const struct rpc_tls *tls, const char *address,
                                  char ret_reason[static RPC_PROBLEM_BYTES_MAX]) {
    struct probe probe = {.rules = {.is_server = true,
                                    .accepts_as_etcd = tls->accepts_as_etcd,
                                    .common_names = tls->common_names,
                                    .hosts = tls->hosts},
                          .status = STATUS_UNAVAILABLE,
                          .reason = ret_reason};
    struct rpc__tls_files files = {0};
    if (!rpc__tls_files_read(tls, ret_reason, &files))
        return STATUS_UNAVAILABLE;
    SSL_CTX *context = rpc__tls_context_new(tls, &files, ret_reason);
    rpc__tls_files_close(&files);
    if (context == NULL)
        return STATUS_UNAVAILABLE;
    SSL_CTX_set_cert_verify_callback(context, verify_server, &probe);
    (void)connects(BIO_new_ssl_connect(context), address); /* only the certificate matters */
    SSL_CTX_free(context);
    return probe.status;
}
