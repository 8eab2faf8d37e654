#include "rpc/transport/tls_client.h"

#include "base/check.h"
#include "rpc/transport/protocol.h"
#include "rpc/transport/tls_context.h"
#include "rpc/transport/tls_failures.h"

#include <grpc/support/string_util.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Certificates ---------------------------------------------------------------------------- */

/* gRPC frees it with the last connection of its channel, which may outlive the credentials. */
struct verifier {
    grpc_tls_certificate_verifier_external table; /* gRPC points to it */
    SSL_CTX *context;
    struct rpc__tls_rules rules; /* owns its strings */
};

static _Atomic uint64_t handshakes;

uint64_t rpc__tls_client_handshakes(void) {
    return atomic_load(&handshakes);
}

static int verify(void *argument, grpc_tls_custom_verification_check_request *request,
                  grpc_tls_on_custom_verification_check_done_cb callback, void *callback_argument,
                  grpc_status_code *ret_code, char **ret_detail) {
    const struct verifier *verifier = argument;
    char reason[RPC__REASON_BYTES_MAX], detail[sizeof RPC__SERVER_REFUSED + sizeof reason];
    (void)callback, (void)callback_argument;
    atomic_fetch_add(&handshakes, 1);
    *ret_code = GRPC_STATUS_OK;
    if (rpc__tls_verify_pem(verifier->context, request->peer_info.peer_cert_full_chain,
                            &verifier->rules, reason) != X509_V_OK) {
        rpc__tls_count_outgoing();
        snprintf(detail, sizeof detail, RPC__SERVER_REFUSED "%s", reason);
        *ret_code = GRPC_STATUS_UNAUTHENTICATED;
        *ret_detail = gpr_strdup(detail);
    }
    return true; /* verification is complete, so the callback is not used */
}

static void cancel(void *argument, grpc_tls_custom_verification_check_request *request) {
    (void)argument, (void)request; /* verification is synchronous: nothing to cancel */
}

static const char *copy_of(const char *text) {
    char *copy = strdup(text != NULL ? text : "");
    CHECK(copy != NULL);
    return copy;
}

static void verifier_free(void *argument) {
    struct verifier *verifier = argument;
    SSL_CTX_free(verifier->context);
    free((char *)verifier->rules.common_names);
    free((char *)verifier->rules.hosts);
    free((char *)verifier->rules.node_name);
    free((char *)verifier->rules.dialled);
    free(verifier);
}

static void use_verifier(grpc_tls_credentials_options *options, SSL_CTX *context,
                         const struct rpc__tls_rules *rules) {
    struct verifier *verifier = malloc(sizeof *verifier);
    CHECK(verifier != NULL && SSL_CTX_up_ref(context) == 1);
    *verifier = (struct verifier){
        .table = {.user_data = verifier,
                  .verify = verify,
                  .cancel = cancel,
                  .destruct = verifier_free},
        .context = context,
        .rules = {.is_server = true,
                  .trusts_any_ca = rules->trusts_any_ca,
                  .accepts_as_etcd = rules->accepts_as_etcd,
                  .common_names = copy_of(rules->common_names),
                  .hosts = copy_of(rules->hosts),
                  .node_name = copy_of(rules->node_name),
                  .dialled = copy_of(rules->dialled)},
    };
    grpc_tls_certificate_verifier *made =
        grpc_tls_certificate_verifier_external_create(&verifier->table);
    grpc_tls_credentials_options_set_certificate_verifier(options, made);
    grpc_tls_credentials_options_set_verify_server_cert(options, false); /* verify() does that */
    grpc_tls_certificate_verifier_release(made);
}

/* ---- Versions, cipher suites and curves --------------------------------------------------------
 *
 * gRPC has no setting for these, and hides its OpenSSL objects. But OpenSSL announces each new
 * context, and asks a context's security callback before it starts a handshake. */

typedef int security_callback(const SSL *ssl, const SSL_CTX *context, int operation, int bits,
                              int nid, void *other, void *argument);

static security_callback *default_security;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static SSL_CTX *model; /* holds the protocol settings; guarded by `lock` */
static bool is_node;   /* this process dials peers; guarded by `lock` */

static bool offer_peer_protocol(SSL *ssl) {
    static const uint8_t protocols[] = "\2h2\14" RPC__PEER_PROTOCOL;
    _Static_assert(sizeof RPC__PEER_PROTOCOL - 1 == '\14', "each name follows its length");
    return SSL_set_alpn_protos(ssl, protocols, sizeof protocols - 1) == 0;
}

/* Other libraries in this process run TLS on a socket. */
static bool is_new_grpc_client(const SSL *ssl) {
    return ssl != NULL && SSL_in_before(ssl) && !SSL_is_server(ssl) && SSL_get_rbio(ssl) != NULL &&
           BIO_method_type(SSL_get_rbio(ssl)) == BIO_TYPE_BIO;
}

static int on_security_check(const SSL *ssl, const SSL_CTX *context, int operation, int bits,
                             int nid, void *other, void *argument) {
    if (operation == SSL_SECOP_VERSION && is_new_grpc_client(ssl)) {
        SSL_set_security_callback((SSL *)ssl, default_security);
        pthread_mutex_lock(&lock);
        bool is_set = rpc__tls_copy_protocol(model, (SSL *)ssl) &&
                      (!is_node || offer_peer_protocol((SSL *)ssl));
        pthread_mutex_unlock(&lock);
        if (!is_set)
            return 0;
    }
    return default_security(ssl, context, operation, bits, nid, other, argument);
}

static void on_context(void *context, void *value, CRYPTO_EX_DATA *data, int index, long number,
                       void *pointer) {
    (void)value, (void)data, (void)index, (void)number, (void)pointer;
    SSL_CTX_set_security_callback(context, on_security_check);
}

static void use_protocol(SSL_CTX *context) {
    CHECK(SSL_CTX_up_ref(context) == 1);
    pthread_mutex_lock(&lock);
    if (model == NULL) {
        default_security = SSL_CTX_get_security_callback(context);
        CHECK(SSL_CTX_get_ex_new_index(0, NULL, on_context, NULL, NULL) >= 0);
    }
    SSL_CTX_free(model);
    model = context;
    is_node = rpc__tls_of(context)->dials_peers;
    pthread_mutex_unlock(&lock);
}

void rpc__tls_client_configure(grpc_tls_credentials_options *options, SSL_CTX *context,
                               const struct rpc__tls_rules *rules) {
    use_protocol(context);
    use_verifier(options, context, rules);
}
