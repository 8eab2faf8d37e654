/* The metadata keys that nodes use when they forward a call. */
#ifndef PHALANX_RPC_TRANSPORT_METADATA_H
#define PHALANX_RPC_TRANSPORT_METADATA_H

/* Request metadata of what another node hands on. */
#define RPC__FORWARDED "phalanx-forwarded"
/* The same, once authentication is enabled: who sent it (auth_caller_sign). */
#define RPC__CALLER "phalanx-caller"
/* Trailing metadata of its answer: the cluster's id, then term and index of the write's entry, in
 * hex. */
#define RPC__APPLIED "phalanx-applied"
#define RPC__APPLIED_BYTES (3 * 16 + 3)

#endif
