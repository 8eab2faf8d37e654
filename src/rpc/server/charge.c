#include "rpc/server/charge.h"

#include "os/clock.h"
#include "rpc/transport/hand_over.h"

#include <pthread.h>
#include <stdlib.h>

#define STALLED "the client receives this response too slowly, and others need its memory"

/* Process-wide, because gRPC may free a slice after its server has been freed. */
static LIST_HEAD(, rpc__charge) watched;
static pthread_mutex_t watched_lock = PTHREAD_MUTEX_INITIALIZER;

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
    rpc__charge_forget(charge);
    admission_release(&charge->memory);
    admission_unref(charge->memory.admission);
    free(charge);
}

/* ---- Slices ---------------------------------------------------------------------------------- */

struct piece {
    grpc_slice slice;
    struct rpc__charge *charge;
};

static void on_sent(void *context) {
    struct piece *piece = context;
    rpc__take_over(piece);
    size_t len = GRPC_SLICE_LENGTH(piece->slice);
    grpc_slice_unref(piece->slice);
    admission_shrink_by(&piece->charge->memory, len);
    if (piece->charge->memory.awaits_client) /* false after an eviction */
        admission_note_progress(&piece->charge->memory, clock_ms());
    rpc__charge_unref(piece->charge);
    free(piece);
}

grpc_slice rpc__charge_slice(struct rpc__charge *charge, grpc_slice slice) {
    struct piece *piece = malloc(sizeof *piece);
    CHECK(piece != NULL);
    *piece = (struct piece){slice, rpc__charge_ref(charge)};
    rpc__hand_over(piece);
    return grpc_slice_new_with_user_data(GRPC_SLICE_START_PTR(piece->slice),
                                         GRPC_SLICE_LENGTH(piece->slice), on_sent, piece);
}

/* ---- Eviction -------------------------------------------------------------------------------- */

void rpc__charge_watch(struct rpc__charge *charge, grpc_call *grpc) {
    pthread_mutex_lock(&watched_lock);
    charge->grpc = grpc;
    LIST_INSERT_HEAD(&watched, charge, link);
    admission_await_client(&charge->memory, clock_ms());
    pthread_mutex_unlock(&watched_lock);
}

/* With the lock. */
static void forget(struct rpc__charge *charge) {
    if (charge->grpc != NULL)
        LIST_REMOVE(charge, link);
    charge->grpc = NULL;
    admission_stop_awaiting(&charge->memory);
}

void rpc__charge_forget(struct rpc__charge *charge) {
    pthread_mutex_lock(&watched_lock);
    forget(charge);
    pthread_mutex_unlock(&watched_lock);
}

void rpc__charges_forget_call(const grpc_call *grpc) {
    pthread_mutex_lock(&watched_lock);
    for (struct rpc__charge *charge = LIST_FIRST(&watched), *next; charge != NULL; charge = next) {
        next = LIST_NEXT(charge, link);
        if (charge->grpc == grpc)
            forget(charge);
    }
    pthread_mutex_unlock(&watched_lock);
}

/* Unlists one evicted charge and returns a reference to its call. NULL: there is none. */
static grpc_call *take_evicted(bool *ret_is_of_write) {
    uint64_t now_ms = clock_ms();
    grpc_call *grpc = NULL;
    struct rpc__charge *charge;
    pthread_mutex_lock(&watched_lock);
    LIST_FOREACH (charge, &watched, link)
        if (admission_take_eviction(&charge->memory, now_ms))
            break;
    if (charge != NULL) {
        grpc = charge->grpc;
        grpc_call_ref(grpc);
        *ret_is_of_write = charge->is_of_write;
        forget(charge);
    }
    pthread_mutex_unlock(&watched_lock);
    return grpc;
}

void rpc__cancel_unread(grpc_call *grpc, bool is_of_write) {
    (void)grpc_call_cancel_with_status(grpc,
                                       is_of_write ? GRPC_STATUS_ABORTED
                                                   : GRPC_STATUS_RESOURCE_EXHAUSTED,
                                       is_of_write ? RPC__RESPONSE_DROPPED : STALLED,
                                       NULL); /* the call may have ended already */
}

/* Without the lock: cancelling may free slices. */
void rpc__charges_cancel_evicted(void) {
    bool is_of_write = false;
    for (grpc_call *grpc; (grpc = take_evicted(&is_of_write)) != NULL; grpc_call_unref(grpc))
        rpc__cancel_unread(grpc, is_of_write);
}
