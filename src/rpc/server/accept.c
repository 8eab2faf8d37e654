#include "rpc/server/accept.h"

#include "os/clock.h"
#include "rpc/server/finish.h"
#include "rpc/server/in_process.h"
#include "rpc/server/method.h"
#include "rpc/server/receive.h"
#include "rpc/transport/connections.h"
#include "rpc/transport/grpc_release.h"

#include <stdlib.h>

/* Calls that each of several queues awaits on an endpoint. With one, the thread that reads a burst
 * would wake the queue's thread for each call. A single queue gains nothing, and gRPC as Debian
 * builds it scans all that a queue awaits at each event. */
#define AWAITED_CALLS 64

static void arm(struct rpc__queue *queue, struct rpc__endpoint *endpoint);

static admission_client client_of(const struct rpc_call *call) {
    if (!call->endpoint->is_in_process)
        return rpc__connection_client(rpc__connection_of(call->grpc));
    char text[16] = "";
    (void)rpc__in_process_metadata(call, RPC_CLIENT_NUMBER, text, sizeof text - 1); /* absent: 0 */
    return (admission_client)strtoul(text, NULL, 10);
}

static void on_arrival(struct rpc__event *event, bool is_ok) {
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, event);
    rpc__call_to_phase(call, RPC__PHASE_ARMED, RPC__PHASE_OPEN);
    if (!is_ok) { /* the server is shutting down */
        rpc__call_recycle(call);
        return;
    }
    arm(call->queue, call->endpoint);
    call->has_arrived = true;
    atomic_fetch_add_explicit(&call->queue->open_calls, 1, memory_order_relaxed);
    atomic_store_explicit(&call->queue->called_at_ms, clock_ms(), memory_order_relaxed);
    call->route = rpc__route_find(call->queue->server, rpc__slice_bytes(&call->details.method));
    call->method = call->route->method;
    call->deadline = call->details.deadline;
    if (!call->endpoint->is_in_process) /* see endpoint.c */
        rpc__grpc_stop_deadline_timer(call->grpc);
    call->client = client_of(call);
    rpc__receive(call);
}

static void arm(struct rpc__queue *queue, struct rpc__endpoint *endpoint) {
    struct rpc_call *call = rpc__call_new(queue);
    grpc_call_details_init(&call->details);
    call->endpoint = endpoint;
    call->event.run = on_arrival;
    rpc__call_to_phase(call, RPC__PHASE_FREE, RPC__PHASE_ARMED);
    grpc_server *grpc = endpoint->shards[queue - queue->server->queues].grpc;
    CHECK(grpc_server_request_call(grpc, &call->grpc, &call->details, &call->metadata, queue->cq,
                                   queue->cq, &call->event) == GRPC_CALL_OK);
}

void rpc__accept_start(struct rpc__queue *queue) {
    unsigned count = queue->server->queue_count > 1 ? AWAITED_CALLS : 1;
    for (size_t i = 0; i < queue->server->endpoint_count; i++)
        for (unsigned j = 0; j < (queue->server->endpoints[i].is_bulk ? 1 : count); j++)
            arm(queue, &queue->server->endpoints[i]);
}
