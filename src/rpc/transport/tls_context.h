/* Reads TLS files, and makes OpenSSL contexts of them that enforce a struct rpc_tls. */
#ifndef PHALANX_RPC_TRANSPORT_TLS_CONTEXT_H
#define PHALANX_RPC_TRANSPORT_TLS_CONTEXT_H

#include "rpc/rpc.h"
#include "rpc/transport/tls_verify.h"

enum rpc__tls_file {
    RPC__TLS_CERTIFICATE,
    RPC__TLS_KEY,
    RPC__TLS_CA,
    RPC__TLS_CRL,
    RPC__TLS_FILES
};

/* The content of each file, followed by a zero. NULL: its path is unset. */
struct rpc__tls_files {
    char *data[RPC__TLS_FILES];
    size_t len[RPC__TLS_FILES];
};

static inline bool rpc__tls_is_set(const char *text) {
    return text != NULL && text[0] != '\0';
}

/* False: `ret_problem` says why, and nothing has to be closed. */
MUST_USE bool rpc__tls_files_read(const struct rpc_tls *tls,
                                  char ret_problem[static RPC_PROBLEM_BYTES_MAX],
                                  struct rpc__tls_files *ret_files);
bool rpc__tls_files_equal(const struct rpc__tls_files *a, const struct rpc__tls_files *b);
void rpc__tls_files_close(struct rpc__tls_files *files);

/* A server context, which borrows `tls`. NULL: a file is invalid, and `ret_problem` says how. */
struct ssl_ctx_st *rpc__tls_context_new(const struct rpc_tls *tls,
                                        const struct rpc__tls_files *files,
                                        char ret_problem[static RPC_PROBLEM_BYTES_MAX]);

/* The rpc_tls that `context` was made from. */
const struct rpc_tls *rpc__tls_of(const SSL_CTX *context);

/* Whether `context` accepts a client's certificate now. The rest is as in tls_verify.h. */
bool rpc__tls_accepts(SSL_CTX *context, X509 *leaf, STACK_OF(X509) * chain,
                      char ret_reason[static RPC__REASON_BYTES_MAX], uint64_t *ret_valid_until_s);

/* Configures the context that creates connections: it caches no sessions, and resumes a session
 * from a ticket only if the client's certificate is still valid. */
void rpc__tls_check_resumptions(SSL_CTX *context);

/* Gives one of gRPC's connections the versions and cipher suites of `context`, and all curves. */
MUST_USE bool rpc__tls_copy_protocol(struct ssl_ctx_st *context, struct ssl_st *ssl);

#endif
