/* Sends the clients to other nodes while their calls are still served.
 *
 *   serving --> holding: the ports are closed, and responses are held back
 *           --> dismissed: GOAWAY is sent, the responses follow, and streams end
 *
 * gRPC sends GOAWAY only when its server shuts down, and from then on cancels every new call, also
 * one that was sent before the GOAWAY reached its client. A client that waits for a response sends
 * no such call. So the server shuts down once all clients wait, or have nothing to ask. */
#include "rpc/server/dismiss.h"
#include "os/clock.h"
#include "rpc/server/adopt.h"
#include "rpc/server/endpoint.h"
#include "rpc/server/send.h"
#include "rpc/server/streams.h"

/* Clients that have not called for so long are not expected to call during the stop. */
#define IDLE_MS 2000

static void on_drain(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, drain);
    rpc__delayed_drain(queue);
    rpc__streams_drain(queue);
}

void rpc__dismiss_init(struct rpc__queue *queue) {
    queue->drain.run = on_drain;
}

void rpc__dismiss_streams(struct rpc_server *server) {
    atomic_store(&server->is_holding, false);
    bool was_dismissed = atomic_exchange(&server->is_dismissed, true);
    for (unsigned i = 0; i < server->queue_count && !was_dismissed; i++)
        rpc__queue_post(&server->queues[i], &server->queues[i].drain);
}

static bool is_quiet(const struct rpc_server *server) {
    uint64_t now_ms = clock_ms();
    uint64_t called_at_ms = 0;
    for (unsigned i = 0; i < server->queue_count; i++)
        if (server->queues[i].called_at_ms > called_at_ms)
            called_at_ms = server->queues[i].called_at_ms;
    uint64_t held_ms = now_ms - server->held_at_ms;
    return held_ms >= RPC__HOLD_MS_MAX || now_ms >= called_at_ms + IDLE_MS ||
           (held_ms >= RPC__QUIET_MS && now_ms >= called_at_ms + RPC__QUIET_MS);
}

bool rpc_server_dismiss(struct rpc_server *server) {
    if (server->held_at_ms == 0) {
        server->held_at_ms = clock_ms();
        atomic_store(&server->is_holding, true);
        rpc__ports_close(server);
    }
    if (atomic_load(&server->is_holding) && is_quiet(server)) {
        rpc__adoption_stop(server);
        for (size_t i = 0; i < server->endpoint_count; i++)
            if (!server->endpoints[i].is_in_process)
                rpc__endpoint_shut_down(&server->endpoints[i]);
        rpc__dismiss_streams(server);
    }
    bool has_calls = false;
    for (unsigned i = 0; i < server->queue_count; i++)
        has_calls |= atomic_load(&server->queues[i].open_calls) > 0;
    return atomic_load(&server->is_holding) || has_calls || atomic_load(&server->streams) > 0;
}
