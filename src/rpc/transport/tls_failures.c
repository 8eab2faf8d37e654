#include "rpc/transport/tls_failures.h"

#include "os/clock.h"
#include "os/logger.h"
#include "rpc/rpc.h"
#include "rpc/transport/tls_clients.h"
#include "rpc/transport/tls_verify.h"

#include <netdb.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define ADDRESS_TEXT_BYTES 80
#define REASON_TEXT_BYTES (RPC__REASON_BYTES_MAX + 32)

/* Each pair of host and reason is logged once in QUIET_MS, for at most LOGGED_MAX pairs. */
#define QUIET_MS 10000
#define LOGGED_MAX 32

static _Atomic uint64_t failures_total;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the variables below */

static struct logged {
    char host_and_reason[ADDRESS_TEXT_BYTES + sizeof RPC__REJECTED_CLIENT + REASON_TEXT_BYTES];
    uint64_t quiet_until_at_ms;
} logged[LOGGED_MAX];
static uint64_t suppressed;

/* ---- The log --------------------------------------------------------------------------------- */

uint64_t rpc_tls_failures_total(void) {
    return atomic_load(&failures_total);
}

void rpc__tls_count_outgoing(void) {
    atomic_fetch_add(&failures_total, 1);
}

/* The caller holds `lock`. NULL: this pair was logged recently, or too many others were. */
static struct logged *find_unused(const char *host_and_reason, uint64_t now_ms) {
    struct logged *unused = NULL;
    for (size_t i = 0; i < LOGGED_MAX; i++) {
        if (logged[i].quiet_until_at_ms <= now_ms)
            unused = &logged[i];
        else if (strcmp(logged[i].host_and_reason, host_and_reason) == 0)
            return NULL;
    }
    return unused;
}

void rpc__tls_report(const char *address, const char *reason, const char *outcome) {
    uint64_t now_ms = clock_ms();
    struct logged line = {.quiet_until_at_ms = now_ms + QUIET_MS};
    const char *port = strrchr(address, ':');
    snprintf(line.host_and_reason, sizeof line.host_and_reason, "%.*s %s %s",
             port != NULL ? (int)(port - address) : 0, address, outcome, reason);
    atomic_fetch_add(&failures_total, 1);
    pthread_mutex_lock(&lock);
    struct logged *unused = find_unused(line.host_and_reason, now_ms);
    uint64_t left_out = suppressed;
    suppressed = unused != NULL ? 0 : suppressed + 1;
    if (unused != NULL)
        *unused = line;
    pthread_mutex_unlock(&lock);
    if (unused != NULL)
        log_warn("TLS handshake failed", log_text("remote", address), log_text("reason", reason),
                 log_text("outcome", outcome), log_u64("suppressed", left_out));
}

/* ---- Addresses ------------------------------------------------------------------------------- */

static void print_remote(int fd, char ret_address[static ADDRESS_TEXT_BYTES]) {
    static const char mapped[] = "::ffff:";
    struct sockaddr_storage remote;
    socklen_t len = sizeof remote;
    char host[64], port[8];
    if (getpeername(fd, (struct sockaddr *)&remote, &len) != 0 ||
        getnameinfo((struct sockaddr *)&remote, len, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
        snprintf(ret_address, ADDRESS_TEXT_BYTES, "unknown");
        return;
    }
    const char *shown = strncmp(host, mapped, strlen(mapped)) == 0 ? host + strlen(mapped) : host;
    snprintf(ret_address, ADDRESS_TEXT_BYTES, strchr(shown, ':') ? "[%s]:%s" : "%s:%s", shown,
             port);
}

void rpc__tls_report_scheme(int fd, bool has_tls) {
    char address[ADDRESS_TEXT_BYTES];
    print_remote(fd, address);
    rpc__tls_report(address,
                    has_tls ? "the client uses TLS, and this port does not"
                            : "the client does not use TLS, and this port requires it",
                    RPC__REJECTED);
}

/* ---- Handshakes ------------------------------------------------------------------------------ */

/* Kept with a connection from its ClientHello until the handshake ends. */
struct handshake {
    struct rpc__socket socket;
    char address[ADDRESS_TEXT_BYTES];
    char reason[REASON_TEXT_BYTES]; /* empty: none is known yet */
    const char *outcome;            /* logged if the handshake fails */
};

static int handshake_index;

static void end_handshake(SSL *ssl, struct handshake *handshake) {
    CHECK(SSL_set_ex_data(ssl, handshake_index, NULL));
    free(handshake);
}

static void explain_alert(struct handshake *handshake, bool is_sent, int alert) {
    const char *error = is_sent ? ERR_reason_error_string(ERR_peek_last_error()) : NULL;
    if (is_sent && ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
        error = "the client sent no certificate, or has none from a trusted CA";
    snprintf(handshake->reason, sizeof handshake->reason, "%s%s",
             is_sent ? "" : "the client refused this node: ",
             error != NULL ? error : SSL_alert_desc_string_long(alert));
}

static const char *cut_host(char *address) {
    char *host = address + (address[0] == '['), *port = strrchr(host, ':');
    if (port != NULL)
        port[host == address ? 0 : -1] = '\0';
    return host;
}

static void on_progress(const SSL *ssl, int where, int value) {
    struct handshake *handshake = SSL_get_ex_data(ssl, handshake_index);
    bool has_failed = (where & SSL_CB_ALERT) && value >> 8 == SSL3_AL_FATAL;
    if (handshake == NULL)
        return;
    if (has_failed && handshake->reason[0] == '\0')
        explain_alert(handshake, where & SSL_CB_WRITE, value);
    if (has_failed)
        rpc__tls_report(handshake->address, handshake->reason, handshake->outcome);
    else if (where & SSL_CB_HANDSHAKE_DONE)
        rpc__tls_clients_add((SSL *)ssl, handshake->socket, cut_host(handshake->address));
    if (has_failed || (where & SSL_CB_HANDSHAKE_DONE))
        end_handshake((SSL *)ssl, handshake);
}

/* gRPC's clients close the connection without an alert. */
static void on_freed(void *ssl, void *value, CRYPTO_EX_DATA *data, int index, long number,
                     void *pointer) {
    struct handshake *handshake = value;
    (void)ssl, (void)data, (void)index, (void)number, (void)pointer;
    if (handshake != NULL)
        rpc__tls_report(handshake->address,
                        "the client gave up: it may have reached another node first, or not trust "
                        "this node's certificate",
                        handshake->outcome);
    free(handshake);
}

static void make_index(void) {
    handshake_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, on_freed);
    CHECK(handshake_index > 0);
}

bool rpc__tls_observe(SSL *ssl, const char *outcome) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    CHECK(pthread_once(&once, make_index) == 0);
    if (SSL_get_ex_data(ssl, handshake_index) != NULL) /* after a HelloRetryRequest */
        return true;
    const uint8_t *random = NULL;
    size_t random_len = SSL_client_hello_get0_random(ssl, &random);
    struct rpc__socket socket;
    if (!rpc__connection_of_hello(bytes_of(random, random_len), &socket))
        return false;
    struct handshake *handshake = calloc(1, sizeof *handshake);
    CHECK(handshake != NULL && SSL_set_ex_data(ssl, handshake_index, handshake));
    handshake->socket = socket;
    print_remote(socket.fd, handshake->address);
    handshake->outcome = outcome;
    SSL_set_info_callback(ssl, on_progress);
    return true;
}

/* OpenSSL checks the dates of a certificate after its signature, so a trusted CA has issued one
 * that it calls expired. */
void rpc__tls_refuse_certificate(X509_STORE_CTX *store, const char *reason) {
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct handshake *handshake = SSL_get_ex_data(ssl, handshake_index);
    if (handshake == NULL)
        return;
    snprintf(handshake->reason, sizeof handshake->reason, "the certificate %s", reason);
    struct handshake copy = *handshake;
    if (X509_STORE_CTX_get_error(store) == X509_V_ERR_CERT_HAS_EXPIRED &&
        X509_STORE_CTX_get_error_depth(store) == 0)
        rpc__tls_clients_add_expired(ssl, X509_STORE_CTX_get0_cert(store), cut_host(copy.address));
}
