/* What the commands that hand out credentials share. */
#ifndef PHALANX_CLI_ISSUING_H
#define PHALANX_CLI_ISSUING_H

#include "phalanx/line/flags.h"
#include "pki/pki.h"

/* Reads the key that signs certificates. False: a line on stderr says why there is none. */
MUST_USE bool cli_signing_key_read(struct cluster_key *ret_key);

/* When a certificate that is issued now expires, in seconds since 1970: after -ttl, if given. */
uint64_t cli_certificate_expiry_s(const struct cli_flags *flags);

/* Call it before a secret is printed. If stdout is a new file, only its owner may then read it.
 * False: it is a file that every user can still read, and a line on stderr says so. */
MUST_USE bool cli_protect_output(void);

#endif
