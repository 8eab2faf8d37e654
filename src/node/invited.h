/* What the cluster remembers of an invited user: the certificate of the invitation that lasts
 * longest. While that is valid, the user's access has not ended. The record is a cluster setting
 * (KV_SETTING), which only `phalanx invite` interprets:
 *
 *     name   INVITED_SETTING, SHA-256 of the user
 *     value  serial number and issuer, each after its length; u64 issued_at_ms, u64 expires_at_s */
#ifndef PHALANX_NODE_INVITED_H
#define PHALANX_NODE_INVITED_H

#include "base/sha256.h"
#include "base/wire.h"
#include "node/node_certificate.h"

#define INVITED_SETTING "invited/"
constexpr size_t INVITED_NAME_BYTES = sizeof INVITED_SETTING - 1 + SHA256_BYTES;
constexpr size_t INVITED_VALUE_BYTES_MAX = 256;

struct bytes invited_name(struct bytes user, uint8_t memory[static INVITED_NAME_BYTES]);

void invited_put_value(struct wire_writer *w, const struct node_certificate *certificate);
/* The result has no user. An empty value gives zeros. */
struct node_certificate invited_of_value(struct bytes value);

#endif
