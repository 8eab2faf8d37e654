/* Ties encoded bytes to their reservation until gRPC has sent them. Any thread. */
#ifndef PHALANX_RPC_SERVER_CHARGE_H
#define PHALANX_RPC_SERVER_CHARGE_H

#include "admission/admission.h"

#include <grpc/grpc.h>

struct rpc__charge {
    struct admission_reservation memory; /* the creator's, until it makes the first slice */
    /* Private. */
    atomic_uint refs;
    grpc_slice slice;
};

/* Returns an empty charge with one reference. The last unref frees it; unref accepts NULL. */
struct rpc__charge *rpc__charge_new(struct admission *admission, enum admission_class class,
                                    admission_client client);
struct rpc__charge *rpc__charge_ref(struct rpc__charge *charge);
void rpc__charge_unref(struct rpc__charge *charge);

/* Takes `slice`, and returns one with the same bytes. When that is freed, its length goes back to
 * the ledger. A charge has one such slice at a time. */
grpc_slice rpc__charge_slice(struct rpc__charge *charge, grpc_slice slice);

#endif
