#include "gateway/tls.h"

#include "gateway/fields.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <errno.h>

/* HTTP/2 is preferred where gRPC may follow. */
static int select_protocol(SSL *tls, const uint8_t **ret_name, uint8_t *ret_len,
                           const uint8_t *offered, unsigned offered_len, void *context) {
    (void)context;
    const struct gateway_listener_config *listener = SSL_get_app_data(tls);
    const struct bytes ours =
        bytes_of_text(listener->has_grpc ? "\2h2\10http/1.1" : "\10http/1.1\2h2");
    uint8_t *name = NULL;
    if (SSL_select_next_proto(&name, ret_len, ours.data, (unsigned)ours.len, offered,
                              offered_len) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *ret_name = name;
    return SSL_TLSEXT_ERR_OK;
}

SSL *gateway__tls_accept(struct gateway_listener_config *listener, int fd) {
    SSL_CTX *context = rpc_credentials_ssl_context(listener->credentials);
    SSL_CTX_set_alpn_select_cb(context, select_protocol, NULL);
    SSL *tls = SSL_new(context);
    SSL_CTX_free(context);
    if (tls == NULL || !SSL_set_fd(tls, fd) || !SSL_set_app_data(tls, listener)) {
        SSL_free(tls);
        return NULL;
    }
    SSL_set_mode(tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                          SSL_MODE_RELEASE_BUFFERS);
    SSL_set_options(tls, SSL_OP_NO_RENEGOTIATION);
    SSL_set_accept_state(tls);
    return tls;
}

void gateway__tls_close(SSL *tls) {
    if (tls != NULL && SSL_is_init_finished(tls))
        (void)SSL_shutdown(tls); /* a client that does not read misses the close_notify */
    SSL_free(tls);
}

static ssize_t result_of(SSL *tls, int result) {
    switch (SSL_get_error(tls, result)) {
    case SSL_ERROR_NONE: return result;
    case SSL_ERROR_ZERO_RETURN: return 0;
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE: errno = EAGAIN; return -1;
    default:
        SSL_set_quiet_shutdown(tls, 1);
        errno = EPROTO;
        return -1;
    }
}

ssize_t gateway__tls_read(SSL *tls, uint8_t *data, size_t capacity) {
    ERR_clear_error();
    return result_of(tls, SSL_read(tls, data, (int)capacity));
}

ssize_t gateway__tls_write(SSL *tls, struct bytes data) {
    ERR_clear_error();
    return result_of(tls, SSL_write(tls, data.data, (int)data.len));
}

void gateway__tls_add_common_name(const SSL *tls, struct gateway__buffer *fields,
                                  const char *field_name) {
    const X509 *certificate = SSL_get0_peer_certificate(tls);
    if (certificate == NULL || SSL_get_verify_result(tls) != X509_V_OK)
        return;
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (index < 0)
        return;
    uint8_t *name = NULL;
    int len =
        ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
    if (len > 0)
        gateway__fields_add_binary(fields, field_name, bytes_of(name, (size_t)len));
    OPENSSL_free(name);
}
