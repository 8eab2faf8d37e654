#include "rpc/server/finish.h"

#include "rpc/server/caller.h"

#include <stdlib.h>

/* Call objects that a queue keeps for later; more are given back to the heap. */
#define FREE_CALLS_MAX ((size_t)1024)

static void release(struct rpc_call *call) {
    rpc__charge_unref(call->charge);
    if (call->payload != NULL)
        grpc_byte_buffer_destroy(call->payload);
    if (call->grpc != NULL)
        grpc_call_unref(call->grpc);
    if (call->on_answer == NULL)
        grpc_call_details_destroy(&call->details);
    grpc_metadata_array_destroy(&call->metadata);
    grpc_slice_buffer_destroy(&call->reply.data.raw.slice_buffer);
    free(call->detail);
    free(call->request_memory);
    rpc__caller_unref(call->caller);
    rpc__receipt_leave(call->queue, &call->receipt);
    admission_release(&call->own_memory);
}

void rpc__call_recycle(struct rpc_call *call) {
    struct rpc__queue *queue = call->queue;
    if (call->has_arrived)
        atomic_fetch_sub_explicit(&queue->open_calls, 1, memory_order_relaxed);
    release(call);
    if (queue->free_count >= FREE_CALLS_MAX) {
        free(call);
        return;
    }
    atomic_store_explicit(&call->phase, RPC__PHASE_FREE, memory_order_relaxed);
    LIST_INSERT_HEAD(&queue->free_calls, call, place);
    queue->free_count++;
}

void rpc__call_finish(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    rpc__call_to_phase(call, RPC__PHASE_ANSWERED, RPC__PHASE_OPEN);
    if (call->is_counted)
        atomic_fetch_sub_explicit(&server->in_flight, 1, memory_order_relaxed);
    if (call->is_ungated)
        atomic_fetch_sub(&server->ungated_count, 1);
    admission_release(&call->memory);
    call->is_away = true;
    if (!call->is_receiving)
        rpc__call_recycle(call);
}

void rpc__call_stop_receiving(struct rpc_call *call) {
    call->is_receiving = false;
    if (call->is_away)
        rpc__call_recycle(call);
}

static void on_close(struct rpc__event *event, bool is_ok) {
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, received);
    (void)is_ok; /* before the answer, only a cancellation closes a call */
    CHECK(atomic_load(&call->awaits_close));
    atomic_store(&call->is_closed, true);
    rpc__call_stop_receiving(call);
}

void rpc__call_await_close(struct rpc_call *call) {
    if (call->grpc == NULL || atomic_load(&call->awaits_close))
        return;
    const grpc_op op = rpc__call_close_op(call);
    call->is_receiving = true;
    call->received.run = on_close;
    atomic_store(&call->awaits_close, true);
    rpc__batch_start(call->grpc, &op, 1, &call->received);
}

grpc_call *rpc__call_detach(struct rpc_call *call) {
    grpc_call *grpc = call->grpc;
    call->grpc = NULL;
    rpc__call_recycle(call);
    return grpc;
}

void rpc__calls_free(struct rpc__queue *queue) {
    for (struct rpc_call *call = LIST_FIRST(&queue->free_calls), *next; call != NULL; call = next) {
        next = LIST_NEXT(call, place);
        free(call);
    }
}
