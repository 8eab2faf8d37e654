#include "rpc/transport/tls_clients.h"

#include "os/clock.h"
#include "os/logger.h"
#include "pki/describe.h"
#include "rpc/transport/tls_context.h"
#include "rpc/transport/tls_expiry.h"

#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>

/* A certificate that a client uses, or has used within NODE_LOAD_WINDOW_MS. */
struct use {
    struct use *next;
    struct node_client_certificate shown;
    uint64_t closed_at_ms;
    bool is_replaced; /* the user has connected from the same host with another certificate */
};

struct connection {
    struct rpc__socket socket;
    const struct rpc_tls *listener;
    X509 *leaf;
    STACK_OF(X509) * chain; /* as the client has sent it; a resumed session needs none */
    struct use *use;        /* NULL: the other side is a node */
    /* The credentials' generation and the chain's expiry at the last check. */
    uint64_t generation;
    uint64_t valid_until_s; /* 0: it was not checked here yet */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct connection *connections[OPEN_FILES_MAX]; /* by descriptor */
/* Also by descriptor, and read without the lock: the last version of the revocation list that did
 * not cover the client's certificate; 0: none can apply. Both arrays outlast the connection. */
static _Atomic uint64_t spared_by[OPEN_FILES_MAX];
static _Atomic admission_client clients_by_fd[OPEN_FILES_MAX];
static atomic_size_t connections_end;
static struct use *uses;
static int connection_index;

/* ---- Who uses which certificate; with the lock ----------------------------------------------- */

static struct use *use_begin(const struct node_certificate *certificate, const char *host) {
    struct use *found = NULL;
    for (struct use *use = uses; use != NULL; use = use->next) {
        const struct node_certificate *known = &use->shown.certificate;
        if (strcmp(known->user, certificate->user) != 0 || strcmp(use->shown.address, host) != 0)
            continue;
        use->is_replaced =
            known->expires_at_s != certificate->expires_at_s ||
            strcmp(known->issuer, certificate->issuer) != 0 ||
            strcmp(pki_last_trusted_ca(known), pki_last_trusted_ca(certificate)) != 0;
        found = use->is_replaced ? found : use;
    }
    if (found == NULL) {
        found = calloc(1, sizeof *found);
        CHECK(found != NULL);
        snprintf(found->shown.address, sizeof found->shown.address, "%s", host);
        found->next = uses;
        uses = found;
    }
    found->shown.certificate = *certificate;
    found->shown.connections++;
    return found;
}

static void use_end(struct use *use) {
    if (use != NULL && --use->shown.connections == 0)
        use->closed_at_ms = clock_ms();
}

static void forget_unused(void) {
    uint64_t now_ms = clock_ms();
    for (struct use **at = &uses, *use; (use = *at) != NULL;) {
        if (use->shown.connections > 0 ||
            (!use->is_replaced && now_ms - use->closed_at_ms < NODE_LOAD_WINDOW_MS)) {
            at = &use->next;
            continue;
        }
        *at = use->next;
        free(use);
    }
}

void rpc__tls_clients_read(struct node_clients *clients) {
    clients->certificate_count = 0;
    pthread_mutex_lock(&lock);
    forget_unused();
    for (const struct use *use = uses; use != NULL; use = use->next)
        if (clients->certificate_count < NODE_CLIENT_ROWS_MAX)
            clients->certificates[clients->certificate_count++] = use->shown;
    pthread_mutex_unlock(&lock);
}

struct rpc_expiry rpc_client_certificates_expiry(void) {
    struct rpc_expiry expiry = {0};
    uint64_t now_s = clock_unix_ms() / 1000;
    pthread_mutex_lock(&lock);
    forget_unused();
    for (const struct use *use = uses; use != NULL; use = use->next)
        if (use->shown.certificate.issued_at_ms != NODE_ISSUED_BY_KEY_HOLDER &&
            !use->shown.certificate.is_temporary)
            rpc__expiry_add(&expiry, rpc__lifetime_of(&use->shown.certificate), now_s);
    pthread_mutex_unlock(&lock);
    return expiry;
}

/* ---- Connections ----------------------------------------------------------------------------- */

/* This and set_connection() need `lock`. A freed certificate counts as revoked by a new list. */
static bool is_revoked(size_t fd) {
    uint64_t version = rpc__tls_revocations_version(), spared = atomic_load(&spared_by[fd]);
    if (spared == 0 || spared == version)
        return false;
    if (connections[fd] == NULL || rpc__tls_is_revoked_by_cluster(connections[fd]->leaf))
        return true;
    atomic_store(&spared_by[fd], version);
    return false;
}

static void set_connection(int fd, struct connection *connection, bool may_be_revoked) {
    connections[fd] = connection;
    atomic_store(&clients_by_fd[fd], rpc__connection_client(fd));
    atomic_store(&spared_by[fd], may_be_revoked ? UINT64_MAX : 0);
    (void)is_revoked((size_t)fd); /* updates `spared_by` */
    if (atomic_load(&connections_end) <= (size_t)fd)
        atomic_store(&connections_end, (size_t)fd + 1);
}

void rpc__tls_clients_forget(int fd) {
    atomic_store(&clients_by_fd[fd], 0);
}

static void on_freed(void *ssl, void *value, CRYPTO_EX_DATA *data, int index, long number,
                     void *pointer) {
    struct connection *connection = value;
    (void)ssl, (void)data, (void)index, (void)number, (void)pointer;
    if (connection == NULL)
        return;
    pthread_mutex_lock(&lock);
    if (connections[connection->socket.fd] == connection)
        connections[connection->socket.fd] = NULL;
    use_end(connection->use);
    pthread_mutex_unlock(&lock);
    X509_free(connection->leaf);
    sk_X509_pop_free(connection->chain, X509_free);
    free(connection);
}

static void make_index(void) {
    connection_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, on_freed);
    CHECK(connection_index > 0);
}

static bool is_client(const struct rpc_tls *listener, X509 *leaf) {
    unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS;
    return listener->serves_clients &&
           (!rpc__tls_is_set(listener->server_name) ||
            X509_check_host(leaf, listener->server_name, 0, flags, NULL) != 1);
}

void rpc__tls_clients_add(SSL *ssl, struct rpc__socket socket, const char *host) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    X509 *leaf = SSL_get1_peer_certificate(ssl);
    if (leaf == NULL)
        return;
    CHECK(pthread_once(&once, make_index) == 0);
    const struct node_certificate certificate = pki_describe(leaf);
    struct connection *connection = malloc(sizeof *connection);
    CHECK(connection != NULL && SSL_set_ex_data(ssl, connection_index, connection));
    *connection = (struct connection){
        .socket = socket,
        .listener = rpc__tls_of(SSL_get_SSL_CTX(ssl)),
        .leaf = leaf,
        .chain = X509_chain_up_ref(SSL_get_peer_cert_chain(ssl)),
    };
    bool is_listed = is_client(connection->listener, leaf);
    pthread_mutex_lock(&lock);
    connection->use = is_listed ? use_begin(&certificate, host) : NULL;
    if (rpc__connection_is_open(socket)) /* otherwise the descriptor may have been reused */
        set_connection(socket.fd, connection,
                       certificate.issued_at_ms != NODE_ISSUED_BY_KEY_HOLDER);
    pthread_mutex_unlock(&lock);
}

void rpc__tls_clients_add_expired(SSL *ssl, X509 *leaf, const char *host) {
    if (!is_client(rpc__tls_of(SSL_get_SSL_CTX(ssl)), leaf) || rpc__tls_is_revoked_by_cluster(leaf))
        return;
    const struct node_certificate certificate = pki_describe(leaf);
    pthread_mutex_lock(&lock);
    use_end(use_begin(&certificate, host));
    pthread_mutex_unlock(&lock);
}

/* The caller holds `lock`. */
static void check(struct connection *connection, SSL_CTX *context, uint64_t generation) {
    char reason[RPC__REASON_BYTES_MAX];
    bool is_due = connection->generation != generation ||
                  connection->valid_until_s <= clock_unix_ms() / 1000 ||
                  is_revoked((size_t)connection->socket.fd);
    connection->generation = generation;
    if (!is_due || rpc__tls_accepts(context, connection->leaf, connection->chain, reason,
                                    &connection->valid_until_s))
        return;
    connection->valid_until_s = UINT64_MAX;
    if (rpc__connection_end(connection->socket))
        log_every(1000, LOG_LEVEL_WARN, "closed a connection whose certificate is no longer valid",
                  log_text("certificate", reason));
}

void rpc__tls_clients_check(SSL_CTX *context, uint64_t generation) {
    for (size_t fd = 0; fd < atomic_load(&connections_end); fd++) {
        pthread_mutex_lock(&lock);
        if (connections[fd] != NULL && connections[fd]->listener == rpc__tls_of(context))
            check(connections[fd], context, generation);
        pthread_mutex_unlock(&lock);
    }
}

uint64_t rpc__tls_client_spared_by(admission_client client) {
    size_t fd = admission_account(client);
    uint64_t spared = atomic_load(&spared_by[fd]);
    if (atomic_load(&clients_by_fd[fd]) == client)
        return spared;
    bool is_unknown = fd != 0 && rpc__connection_client((int)fd) != client; /* the client left */
    return is_unknown ? rpc__tls_revocations_version() : 0;
}

bool rpc__tls_client_is_revoked(admission_client client, uint64_t spared) {
    size_t fd = admission_account(client);
    if (spared == 0 || spared == rpc__tls_revocations_version())
        return false;
    pthread_mutex_lock(&lock);
    bool is_so = atomic_load(&clients_by_fd[fd]) != client || is_revoked(fd);
    pthread_mutex_unlock(&lock);
    return is_so;
}
