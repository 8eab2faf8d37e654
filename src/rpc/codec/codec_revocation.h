/* RevokeCertificateRequest. */
#ifndef PHALANX_RPC_CODEC_REVOCATION_H
#define PHALANX_RPC_CODEC_REVOCATION_H

#include "node/revocations.h"

#include <grpc/slice.h>

#define RPC__REVOCATION_BYTES_MAX (KEY_BYTES_MAX + NODE_SERIAL_LEN_MAX + 16)

grpc_slice rpc__revocation_encode(const struct revocation *revocation);

/* Writes it with revocation_put(). Returns NULL, or a static text that says what is wrong. */
const char *rpc__revocation_decode(struct bytes body, struct wire_writer *w);

#endif
