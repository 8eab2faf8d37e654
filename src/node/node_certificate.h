/* What a node and the CLI need to know of an X.509 certificate. */
#ifndef PHALANX_NODE_CERTIFICATE_H
#define PHALANX_NODE_CERTIFICATE_H

#include "base/bounds.h"

#include <stdbool.h>
#include <stdint.h>

#define NODE_SERIAL_LEN_MAX ((size_t)64)

/* The `issued_at_ms` of a certificate that a node or the CLI signed for itself with the cluster
 * key. It cannot be revoked; only a key rotation ends that access. */
#define NODE_ISSUED_BY_KEY_HOLDER UINT64_MAX

/* Texts that do not fit their fields are truncated. */
struct node_certificate {
    char user[KEY_BYTES_MAX + 1];         /* its common name; may be empty */
    char issuer[64 + 1];                  /* the common name of its CA */
    char serial[NODE_SERIAL_LEN_MAX + 1]; /* in upper-case hexadecimal, as OpenSSL prints it */
    uint64_t issued_at_ms;                /* since 1970; 0: from `phalanx cert` before 2.4 */
    uint64_t expires_at_s;
    bool
        is_temporary; /* from `phalanx invite -ttl`: it is meant to expire, which raises no alert */
};

/* From this moment on, in seconds since 1970, the certificate is near its end: in the last tenth of
 * its lifetime, and in its last 30 days. Automatic renewals come earlier. */
uint64_t node_certificate_due_at_s(const struct node_certificate *certificate);

#endif
