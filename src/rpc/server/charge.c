#include "rpc/server/charge.h"

#include "rpc/transport/hand_over.h"

#include <stdlib.h>

struct rpc__charge *rpc__charge_new(struct admission *admission, enum admission_class class,
                                    admission_client client) {
    struct rpc__charge *charge = calloc(1, sizeof *charge);
    CHECK(charge != NULL);
    admission_ref(admission);
    admission_reservation_init(&charge->memory, admission, class, client);
    return rpc__charge_ref(charge);
}

struct rpc__charge *rpc__charge_ref(struct rpc__charge *charge) {
    atomic_fetch_add_explicit(&charge->refs, 1, memory_order_relaxed);
    return charge;
}

void rpc__charge_unref(struct rpc__charge *charge) {
    if (charge == NULL || atomic_fetch_sub_explicit(&charge->refs, 1, memory_order_acq_rel) > 1)
        return;
    admission_release(&charge->memory);
    admission_unref(charge->memory.admission);
    free(charge);
}

static void on_sent(void *context) {
    struct rpc__charge *charge = context;
    rpc__take_over(charge);
    grpc_slice_unref(charge->slice);
    admission_shrink_by(&charge->memory, GRPC_SLICE_LENGTH(charge->slice));
    rpc__charge_unref(charge);
}

grpc_slice rpc__charge_slice(struct rpc__charge *charge, grpc_slice slice) {
    charge->slice = slice;
    rpc__hand_over(charge);
    return grpc_slice_new_with_user_data(GRPC_SLICE_START_PTR(charge->slice),
                                         GRPC_SLICE_LENGTH(slice), on_sent,
                                         rpc__charge_ref(charge));
}
