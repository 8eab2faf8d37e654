/* The symmetric keys that operators write in CLUSTER_KEY, GOSSIP_KEY and BACKUP_KEY. */
#ifndef PHALANX_NODE_SHARED_KEY_H
#define PHALANX_NODE_SHARED_KEY_H

#include "base/bytes.h"
#include "base/check.h"

#define SHARED_KEY_BYTES ((size_t)32)

/* Parse one key in hexadecimal or base64. False: it is malformed, and `ret_key` is undefined. */
MUST_USE bool shared_key_parse(struct bytes text, uint8_t ret_key[static SHARED_KEY_BYTES]);

#endif
