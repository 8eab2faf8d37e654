#include "rpc/transport/credentials.h"

#include "os/clock.h"
#include "os/worker.h"
#include "pki/describe.h"
#include "pki/pem.h"
#include "rpc/transport/tls_client.h"
#include "rpc/transport/tls_clients.h"
#include "rpc/transport/tls_context.h"
#include "rpc/transport/tls_etcd.h"
#include "rpc/transport/tls_expiry.h"
#include "rpc/transport/tls_failures.h"

#include <grpc/grpc_security_constants.h>
#include <grpc/support/alloc.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define RELOAD_MS 1000

/* One valid state of the files. */
struct loaded {
    struct rpc__tls_files files;
    SSL_CTX *grpc;
    SSL_CTX *http;
    struct rpc__lifetimes lifetimes;
    char certificate[RPC__REASON_BYTES_MAX]; /* its description */
};

struct rpc_credentials {
    struct rpc_tls tls;
    _Atomic uint64_t generation;
    struct worker worker; /* writes the fields below, under its mutex */
    struct loaded loaded;
    char problem[RPC_PROBLEM_BYTES_MAX];
    char refusal[RPC_PROBLEM_BYTES_MAX];
    bool had_peers; /* at the last reload */
};

static atomic_bool has_peers;
static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER; /* serializes reloads */

/* ---- A node's own certificate -------------------------------------------------------------- */

void rpc__credentials_expect_peers(void) {
    atomic_store(&has_peers, true);
}

/* `host`: where a server was dialled. */
static struct rpc__tls_rules rules_of(const struct rpc_tls *tls, bool is_server, const char *host) {
    if (is_server && tls->trusts_any_server)
        return (struct rpc__tls_rules){.is_server = true,
                                       .trusts_any_ca = true,
                                       .accepts_as_etcd = tls->accepts_as_etcd};
    bool has_name = rpc__tls_is_set(tls->server_name);
    const char *dialled = has_name ? tls->server_name : host;
    return (struct rpc__tls_rules){.is_server = is_server,
                                   .accepts_as_etcd = tls->accepts_as_etcd,
                                   .common_names = tls->common_names,
                                   .hosts = tls->hosts,
                                   .node_name = tls->is_node ? tls->server_name : NULL,
                                   .dialled = is_server ? dialled : NULL};
}

/* In TLS 1.2, OpenSSL serves with an ECDSA certificate only if its keyUsage allows signatures. */
static bool needs_tls_1_3(X509 *certificate) {
    return EVP_PKEY_get_base_id(X509_get0_pubkey(certificate)) == EVP_PKEY_EC &&
           !(X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE);
}

/* Returns the verifier's error, and writes `ret_refusal` if there is one. */
static int check_own(const struct rpc_tls *tls, const struct loaded *loaded,
                     char ret_refusal[static RPC_PROBLEM_BYTES_MAX]) {
    const struct rpc__tls_rules as_server = rules_of(tls, true, tls->own_hosts);
    const struct rpc__tls_rules as_client = rules_of(tls, false, NULL);
    const struct rpc__tls_rules for_clients = {.is_server = true,
                                               .trusts_any_ca = true,
                                               .accepts_as_etcd = tls->accepts_as_etcd};
    const char *chain = loaded->files.data[RPC__TLS_CERTIFICATE], *who = "peers";
    bool is_member = !tls->is_alone || atomic_load(&has_peers);
    char reason[RPC__REASON_BYTES_MAX];
    int error = X509_V_OK;
    if (is_member && tls->serves_peers)
        error = rpc__tls_verify_pem(loaded->grpc, chain, &as_server, reason);
    if (is_member && tls->dials_peers && error == X509_V_OK)
        error = rpc__tls_verify_pem(loaded->grpc, chain, &as_client, reason);
    if (tls->serves_clients && error == X509_V_OK) {
        who = "clients";
        error = rpc__tls_verify_pem(loaded->grpc, chain, &for_clients, reason);
    }
    bool serves = tls->serves_clients || (is_member && tls->serves_peers);
    if (error == X509_V_OK && serves && tls->refuses_tls_1_3 &&
        needs_tls_1_3(SSL_CTX_get0_certificate(loaded->grpc))) {
        error = X509_V_ERR_KEYUSAGE_NO_DIGITAL_SIGNATURE;
        snprintf(reason, sizeof reason,
                 "lacks the key usage digitalSignature, which TLS 1.2 needs");
    }
    if (error != X509_V_OK)
        snprintf(ret_refusal, RPC_PROBLEM_BYTES_MAX,
                 "%s would refuse %.180s, judging by this node's settings: the certificate %s", who,
                 pem_shown(tls->certificate_path), reason);
    return error;
}

/* ---- Loading ------------------------------------------------------------------------------- */

static int select_h2(SSL *ssl, const uint8_t **ret_name, uint8_t *ret_len, const uint8_t *offered,
                     unsigned offered_len, void *argument) {
    static const uint8_t h2[] = {2, 'h', '2'};
    (void)ssl;
    (void)argument;
    int found =
        SSL_select_next_proto((uint8_t **)ret_name, ret_len, h2, sizeof h2, offered, offered_len);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

/* Takes the place of gRPC's SNI callback, which would switch back to gRPC's own context. */
static int ignore_server_name(SSL *ssl, int *alert, void *argument) {
    (void)ssl;
    (void)alert;
    (void)argument;
    return SSL_TLSEXT_ERR_NOACK;
}

static const char *rejection_of(const struct rpc_tls *tls) {
    return tls->serves_clients ? RPC__REJECTED_CLIENT : RPC__REJECTED_PEER;
}

static int observe_hello(SSL *ssl, int *ret_alert, void *rejection) {
    *ret_alert = SSL_AD_INTERNAL_ERROR;
    return rpc__tls_observe(ssl, rejection) ? SSL_CLIENT_HELLO_SUCCESS : SSL_CLIENT_HELLO_ERROR;
}

static void unload(struct loaded *loaded) {
    rpc__tls_files_close(&loaded->files);
    SSL_CTX_free(loaded->grpc);
    SSL_CTX_free(loaded->http);
}

static bool make_contexts(const struct rpc_tls *tls, struct loaded *loaded,
                          char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    loaded->grpc = rpc__tls_context_new(tls, &loaded->files, ret_problem);
    loaded->http = rpc__tls_context_new(tls, &loaded->files, ret_problem);
    if (loaded->grpc == NULL || loaded->http == NULL)
        return false;
    SSL_CTX_set_alpn_select_cb(loaded->grpc, select_h2, NULL);
    SSL_CTX_set_tlsext_servername_callback(loaded->grpc, ignore_server_name);
    SSL_CTX_set_client_hello_cb(loaded->http, observe_hello, (void *)rejection_of(tls));
    loaded->lifetimes = rpc__lifetimes_of(&loaded->files);
    rpc__tls_describe(loaded->files.data[RPC__TLS_CERTIFICATE], loaded->certificate);
    return true;
}

/* A new revocation list applies even if it revokes this node, because it may revoke others too. */
static bool may_replace(const struct rpc_credentials *c, const struct loaded *next,
                        char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    char refusal[RPC_PROBLEM_BYTES_MAX], ignored[RPC_PROBLEM_BYTES_MAX];
    int error = check_own(&c->tls, next, refusal);
    bool is_same = strcmp(next->certificate, c->loaded.certificate) == 0;
    if (error == X509_V_OK || (error == X509_V_ERR_CERT_REVOKED && is_same) ||
        check_own(&c->tls, &c->loaded, ignored) != X509_V_OK)
        return true;
    memcpy(ret_problem, refusal, sizeof refusal);
    return false;
}

static void reload(struct rpc_credentials *c) {
    char problem[RPC_PROBLEM_BYTES_MAX] = "", refusal[RPC_PROBLEM_BYTES_MAX] = "";
    struct loaded other = {0};
    pthread_mutex_lock(&one_at_a_time);
    bool is_renewed = rpc__tls_files_read(&c->tls, problem, &other.files) &&
                      !rpc__tls_files_equal(&other.files, &c->loaded.files) &&
                      make_contexts(&c->tls, &other, problem) && may_replace(c, &other, problem);
    bool has_first_peer = !c->had_peers && atomic_load(&has_peers);
    c->had_peers |= has_first_peer;
    if (is_renewed || has_first_peer || c->refusal[0] != '\0') /* it may have become valid */
        (void)check_own(&c->tls, is_renewed ? &other : &c->loaded, refusal);
    worker_lock(&c->worker);
    memcpy(c->problem, problem, sizeof problem);
    memcpy(c->refusal, refusal, sizeof refusal);
    if (is_renewed) {
        struct loaded old = c->loaded;
        c->loaded = other;
        other = old;
        atomic_fetch_add(&c->generation, 1);
    }
    worker_unlock(&c->worker);
    pthread_mutex_unlock(&one_at_a_time);
    unload(&other);
}

static void check_connections(struct rpc_credentials *c) {
    worker_lock(&c->worker);
    SSL_CTX *context = c->loaded.grpc;
    uint64_t generation = atomic_load(&c->generation);
    CHECK(SSL_CTX_up_ref(context) == 1);
    worker_unlock(&c->worker);
    rpc__tls_clients_check(context, generation);
    SSL_CTX_free(context);
}

static void *run(void *context) {
    struct rpc_credentials *c = context;
    while (worker_sleep(&c->worker, RELOAD_MS)) {
        reload(c);
        check_connections(c);
    }
    return NULL;
}

void rpc_credentials_replace(struct rpc_credentials *c, const char *certificate, const char *key,
                             const char *ca) {
    pthread_mutex_lock(&one_at_a_time);
    c->tls.certificate_path = certificate;
    c->tls.key_path = key;
    c->tls.ca_path = ca;
    pthread_mutex_unlock(&one_at_a_time);
    reload(c);
}

enum status rpc_credentials_new(const struct rpc_tls *tls,
                                char ret_problem[static RPC_PROBLEM_BYTES_MAX],
                                struct rpc_credentials **ret_credentials) {
    struct rpc_credentials *c = calloc(1, sizeof *c);
    CHECK(c != NULL);
    c->tls = *tls;
    if (!rpc__tls_is_set(tls->ca_path))
        c->tls.ca_path = pem_system_bundle();
    if (!rpc__tls_files_read(&c->tls, ret_problem, &c->loaded.files) ||
        !make_contexts(&c->tls, &c->loaded, ret_problem)) {
        unload(&c->loaded);
        free(c);
        return STATUS_INVALID;
    }
    (void)check_own(&c->tls, &c->loaded, c->refusal); /* no other certificate to fall back to */
    worker_start(&c->worker, "certificates", run, c);
    *ret_credentials = c;
    return STATUS_OK;
}

void rpc_credentials_free(struct rpc_credentials *c) {
    if (c == NULL)
        return;
    worker_stop(&c->worker);
    unload(&c->loaded);
    free(c);
}

enum status rpc_check_tls(const struct rpc_tls *tls,
                          char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    struct loaded loaded = {0};
    bool is_valid = rpc__tls_files_read(tls, ret_problem, &loaded.files) &&
                    make_contexts(tls, &loaded, ret_problem) &&
                    check_own(tls, &loaded, ret_problem) == X509_V_OK;
    unload(&loaded);
    return is_valid ? STATUS_OK : STATUS_INVALID;
}

void rpc_credentials_read(struct rpc_credentials *c, struct rpc_credentials_status *ret_status) {
    worker_lock(&c->worker);
    ret_status->tls = &c->tls;
    ret_status->expiry = (struct rpc_expiry){0};
    for (size_t i = 0; i < c->loaded.lifetimes.count; i++)
        rpc__expiry_add(&ret_status->expiry, c->loaded.lifetimes.list[i], clock_unix_ms() / 1000);
    ret_status->reloads_total = atomic_load(&c->generation);
    memcpy(ret_status->certificate, c->loaded.certificate, sizeof c->loaded.certificate);
    memcpy(ret_status->problem, c->problem, sizeof c->problem);
    memcpy(ret_status->refusal, c->refusal, sizeof c->refusal);
    worker_unlock(&c->worker);
}

struct node_certificate rpc__credentials_certificate(struct rpc_credentials *c) {
    struct node_certificate own = {0};
    worker_lock(&c->worker);
    (void)pki_describe_pem(c->loaded.files.data[RPC__TLS_CERTIFICATE], &own); /* it was loaded */
    worker_unlock(&c->worker);
    return own;
}

uint64_t rpc__credentials_generation(const struct rpc_credentials *c) {
    return c != NULL ? atomic_load(&c->generation) : 0;
}

/* ---- Listeners -----------------------------------------------------------------------------
 *
 * gRPC's own TLS cannot limit versions, cipher suites or names per listener, and its file watcher
 * aborts on an empty file. So each handshake switches to our context when the ClientHello arrives.
 * gRPC does not expose the context that needs this callback, but OpenSSL announces each new one. */

SSL_CTX *rpc_credentials_ssl_context(struct rpc_credentials *c) {
    reload(c); /* a probe right after a renewal sees the new certificate */
    worker_lock(&c->worker);
    SSL_CTX *context = c->loaded.http;
    CHECK(SSL_CTX_up_ref(context) == 1);
    worker_unlock(&c->worker);
    return context;
}

static int on_client_hello(SSL *ssl, int *ret_alert, void *argument) {
    struct rpc_credentials *c = argument;
    if (observe_hello(ssl, ret_alert, (void *)rejection_of(&c->tls)) != SSL_CLIENT_HELLO_SUCCESS)
        return SSL_CLIENT_HELLO_ERROR;
    worker_lock(&c->worker);
    SSL_CTX *context = SSL_set_SSL_CTX(ssl, c->loaded.grpc);
    worker_unlock(&c->worker);
    if (context == NULL || !rpc__tls_copy_protocol(context, ssl))
        return SSL_CLIENT_HELLO_ERROR;
    SSL_set_verify(ssl, SSL_CTX_get_verify_mode(context), NULL);
    /* A gRPC client opens one connection, and OpenSSL's second ticket costs a tenth of a
     * handshake. */
    CHECK(SSL_set_num_tickets(ssl, 1) == 1);
    return SSL_CLIENT_HELLO_SUCCESS;
}

/* Set while gRPC makes the context for a listener with these credentials. */
static _Thread_local struct rpc_credentials *awaiting_context;

static void note_context(void *context, void *value, CRYPTO_EX_DATA *data, int index, long number,
                         void *pointer) {
    (void)value, (void)data, (void)index, (void)number, (void)pointer;
    if (awaiting_context == NULL)
        return;
    SSL_CTX_set_client_hello_cb(context, on_client_hello, awaiting_context);
    rpc__tls_check_resumptions(context);
    if (awaiting_context->tls.accepts_as_etcd)
        rpc__tls_etcd_allow_own_keys(context);
    awaiting_context = NULL;
}

static void follow_contexts(void) {
    CHECK(SSL_CTX_get_ex_new_index(0, NULL, note_context, NULL, NULL) >= 0);
}

/* The caller holds the worker's lock. */
static grpc_ssl_pem_key_cert_pair pair_of(const struct rpc_credentials *c) {
    return (grpc_ssl_pem_key_cert_pair){.private_key = c->loaded.files.data[RPC__TLS_KEY],
                                        .cert_chain = c->loaded.files.data[RPC__TLS_CERTIFICATE]};
}

static grpc_server_credentials *server_credentials_new(struct rpc_credentials *c) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (c == NULL)
        return grpc_insecure_server_credentials_create();
    CHECK(pthread_once(&once, follow_contexts) == 0);
    worker_lock(&c->worker);
    grpc_ssl_pem_key_cert_pair pair = pair_of(c);
    grpc_server_credentials *made = grpc_ssl_server_credentials_create_ex(
        c->loaded.files.data[RPC__TLS_CA], &pair, 1,
        GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, NULL);
    worker_unlock(&c->worker);
    return made;
}

void rpc__credentials_add_port(struct rpc_credentials *c, grpc_server *server,
                               const char *address) {
    grpc_server_credentials *made = server_credentials_new(c);
    awaiting_context = c;
    (void)grpc_server_add_http2_port(server, address,
                                     made); /* returns the port, and there is none */
    CHECK(awaiting_context == NULL);        /* or the listener would not enforce its policy */
    grpc_server_credentials_release(made);
}

/* ---- Outgoing connections ------------------------------------------------------------------ */

grpc_channel_credentials *rpc__channel_credentials_new(struct rpc_credentials *c,
                                                       const char *host) {
    if (c == NULL)
        return grpc_insecure_credentials_create();
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    const struct rpc__tls_rules rules = rules_of(&c->tls, true, host);
    worker_lock(&c->worker);
    rpc__tls_client_configure(options, c->loaded.grpc, &rules);
    rpc__grpc_use_certificates(options, c->loaded.files.data[RPC__TLS_CA], pair_of(c));
    worker_unlock(&c->worker);
    return grpc_tls_credentials_create(options);
}

const char *rpc__credentials_server_name(const struct rpc_credentials *c) {
    return c != NULL && rpc__tls_is_set(c->tls.server_name) ? c->tls.server_name : NULL;
}

grpc_slice rpc__credentials_token(const char *token) {
    grpc_slice value = grpc_slice_from_copied_string(token);
    if (grpc_header_nonbin_value_is_legal(value))
        return value;
    grpc_slice_unref(value);
    return grpc_slice_from_static_string("not-a-token");
}

/* ---- The other side of a call -------------------------------------------------------------- */

/* NULL: the other side presented no certificate. */
static const char *certificate_of(grpc_auth_context *context) {
    grpc_auth_property_iterator certificates =
        grpc_auth_context_find_properties_by_name(context, GRPC_X509_PEM_CERT_PROPERTY_NAME);
    const grpc_auth_property *property = grpc_auth_property_iterator_next(&certificates);
    return property != NULL ? property->value : NULL;
}

bool rpc__credentials_server_has_lapsed(grpc_call *call, struct rpc__server_validity *known) {
    uint64_t version = rpc__tls_revocations_version();
    if (known->revocations_version != version) {
        grpc_auth_context *context = grpc_call_auth_context(call);
        STACK_OF(X509) *chain = rpc__tls_parse_certificates(certificate_of(context));
        const X509 *leaf = sk_X509_value(chain, 0);
        *known = (struct rpc__server_validity){version, UINT64_MAX};
        if (leaf != NULL)
            known->until_s = rpc__tls_is_revoked_by_cluster(leaf) ? 0 : pki_expires_at_s(leaf);
        sk_X509_pop_free(chain, X509_free);
        grpc_auth_context_release(context);
    }
    return known->until_s <= clock_unix_ms() / 1000;
}

static bool has_name(grpc_auth_context *context, const char *name) {
    grpc_auth_property_iterator names =
        grpc_auth_context_find_properties_by_name(context, GRPC_PEER_DNS_PROPERTY_NAME);
    const grpc_auth_property *property;
    size_t len = strlen(name);
    while ((property = grpc_auth_property_iterator_next(&names)) != NULL) {
        if (property->value_length == len && strncasecmp(property->value, name, len) == 0)
            return true;
    }
    return false;
}

static void report_pretender(grpc_call *call) {
    char *peer = grpc_call_get_peer(call);
    rpc__tls_report(peer, "the client calls as a peer, but its certificate does not name a node",
                    "rejected call");
    gpr_free(peer);
}

bool rpc__credentials_is_node(const struct rpc_credentials *c, grpc_call *call) {
    const char *name = rpc__credentials_server_name(c);
    if (c == NULL || (name == NULL && c->tls.admits_uncertified_nodes))
        return true;
    grpc_auth_context *context = grpc_call_auth_context(call);
    bool is_node = context != NULL &&
                   (name != NULL ? has_name(context, name) : certificate_of(context) != NULL);
    grpc_auth_context_release(context);
    if (!is_node)
        report_pretender(call);
    return is_node;
}

static size_t copy_common_name(grpc_auth_context *context, uint8_t *name, size_t capacity) {
    grpc_auth_property_iterator names =
        grpc_auth_context_find_properties_by_name(context, GRPC_X509_CN_PROPERTY_NAME);
    const grpc_auth_property *property = grpc_auth_property_iterator_next(&names);
    if (property == NULL || property->value_length > capacity)
        return 0;
    memcpy(name, property->value, property->value_length);
    return property->value_length;
}

size_t rpc__credentials_common_name(grpc_call *call, uint8_t *name, size_t capacity) {
    grpc_auth_context *context = grpc_call_auth_context(call);
    size_t len = context != NULL ? copy_common_name(context, name, capacity) : 0;
    grpc_auth_context_release(context);
    return len;
}
