/* How often each method is called, how it ends, and how many bytes it takes both ways. And how long
 * it takes from its arrival to its answer: not of streams, which last as long as their caller
 * likes, but of each request on one that is answered like a call. */
#include "rpc/server/use.h"
#include "os/logger.h"
#include "rpc/server/audit.h"
#include "rpc/server/load.h"

#include <grpc/support/time.h>

#define SLOW_LOG_MS 1000

static void add(_Atomic uint64_t *count, uint64_t more) {
    atomic_fetch_add_explicit(count, more, memory_order_relaxed);
}

/* One request on a stream that is itself the call. */
static bool is_inside(const struct rpc_call *call) {
    return call->on_answer != NULL && !call->is_pipelined;
}

void rpc__use_count(struct rpc_call *call) {
    struct rpc__use *use = &call->route->use;
    call->is_pipelined = true;
    add(&use->started, 1);
    add(&use->received_bytes, call->message_bytes);
}

void rpc__use_begin(struct rpc_call *call) {
    struct rpc__use *use = &call->route->use;
    call->begun = gpr_now(GPR_CLOCK_MONOTONIC);
    add(&use->started, 1);
    add(&use->received_bytes, call->message_bytes);
}

static uint64_t since_us(gpr_timespec begun) {
    gpr_timespec taken = gpr_time_sub(gpr_now(GPR_CLOCK_MONOTONIC), begun);
    return taken.tv_sec < 0 ? 0 : (uint64_t)taken.tv_sec * 1000000 + (uint64_t)taken.tv_nsec / 1000;
}

static void count_demand(const struct rpc_call *call, uint64_t us) {
    struct rpc__demand *demand = &call->queue->server->demand;
    bool is_write = kv_request_is_write(&call->request);
    add(&demand->counts[is_write], 1);
    add(&demand->taken_us[is_write], us);
}

/* The message is etcd's. Only the node that has the client logs the request. */
static void log_slow(const struct rpc_call *call, const struct rpc__answer *answer, uint64_t us,
                     size_t sent_bytes) {
    if (call->is_forwarded || rpc_call_is_forwarded(call))
        return;
    log_every(SLOW_LOG_MS, LOG_LEVEL_WARN, "request stats",
              log_text("method", rpc__method_name(call->method)),
              log_text("remote", rpc__identity_of(call).address), log_u64("took_us", us),
              log_u64("slow_request_us", call->queue->server->slow_request_us),
              log_u64("request_bytes", call->message_bytes), log_u64("response_bytes", sent_bytes),
              log_u64("code", answer->code));
}

void rpc__use_end(struct rpc_call *call, const struct rpc__answer *answer) {
    rpc__audit(call, answer);
    struct rpc__use *use = &call->route->use;
    uint64_t us = since_us(call->begun);
    durations_add(&use->durations, us);
    if (call->is_for_leader)
        count_demand(call, us);
    size_t sent_bytes = GRPC_SLICE_LENGTH(answer->body);
    sent_bytes += call->reply.data.raw.slice_buffer.length; /* the first pieces of a large one */
    rpc__load_call(call, call->message_bytes + sent_bytes, us + 1000 * call->receipt.waited_ms);
    if (is_inside(call))
        return;
    if (us >= call->queue->server->slow_request_us && call->has_request)
        log_slow(call, answer, us, sent_bytes);
    rpc__use_ended(call->queue->server, call->route, answer->code, answer->detail);
    add(&use->sent_bytes, sent_bytes);
}

/* A stream that its client ends has not failed. */
void rpc__use_ended(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                    const char *detail) {
    CHECK((unsigned)code < NODE_CODES);
    add(&route->use.codes[code], 1);
    if (code != GRPC_STATUS_OK && code != GRPC_STATUS_CANCELLED)
        rpc__load_failed(server, route, code, detail);
}

static const char *const shape_names[] = {
    [RPC__UNARY] = "unary",
    [RPC__SERVER_STREAM] = "server_stream",
    [RPC__CLIENT_STREAM] = "client_stream",
    [RPC__BIDI_STREAM] = "bidi_stream",
};

static uint64_t read_count(const _Atomic uint64_t *count) {
    return atomic_load_explicit(count, memory_order_relaxed);
}

static void copy_use(const struct rpc__use *use, struct node_method *method) {
    method->started_total = read_count(&use->started);
    method->received_bytes_total = read_count(&use->received_bytes);
    method->sent_bytes_total = read_count(&use->sent_bytes);
    for (unsigned code = 0; code < NODE_CODES; code++)
        method->codes[code] = read_count(&use->codes[code]);
    durations_read(&use->durations, &method->durations);
}

void rpc_server_read_demand(const struct rpc_server *server, struct rpc_demand *ret_demand) {
    const struct rpc__demand *demand = &server->demand;
    *ret_demand = (struct rpc_demand){.writes = read_count(&demand->counts[true]),
                                      .writes_us = read_count(&demand->taken_us[true]),
                                      .reads = read_count(&demand->counts[false]),
                                      .reads_us = read_count(&demand->taken_us[false])};
}

size_t rpc_server_read_use(const struct rpc_server *server, struct node_method *methods,
                           size_t max) {
    size_t count = 0;
    for (size_t i = 0; i < server->route_count && count < max; i++) {
        const struct rpc__route *route = &server->routes[i];
        struct node_method *method = &methods[count];
        copy_use(&route->use, method);
        method->name = rpc__method_name(route->method);
        method->type = shape_names[route->method->shape];
        count += route->method->path != NULL || method->started_total > 0;
    }
    return count;
}
