/* grpc.health.v1.Health: whether this node serves, asked once or watched. */
#include "rpc/server/send.h"
#include "rpc/server/stream.h"
#include "rpc/standard/codec_health.h"
#include "rpc/standard/service.h"

/* The user memory of a stream. */
struct rpc__watch {
    LIST_ENTRY(rpc__watch) link;
    struct rpc__stream *stream;
    bool is_known; /* there is such a service */
    bool has_begun;
    enum rpc__health_status last;
};

/* ---- Messages ------------------------------------------------------------------------------ */

/* Some service, or none in particular: all of them. */
static bool is_service_known(struct bytes name) {
    static const char *const names[] = {"", "phalanx.v1.KVService", "phalanx.v1.ClusterService"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (bytes_equal(name, bytes_of_text(names[i])))
            return true;
    }
    return false;
}

/* False: the call was refused. */
static bool decode(struct rpc_call *call, bool *ret_is_known) {
    struct bytes service;
    if (!rpc__health_decode(rpc__call_body(call), &service)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT,
                         "the body is not a HealthCheckRequest");
        return false;
    }
    *ret_is_known = is_service_known(service);
    return true;
}

/* A server that is stopping does not serve, whatever it was last told. With the lock. */
static enum rpc__health_status status_now(const struct rpc_server *server) {
    return rpc__standard_of(server)->health.is_serving && !atomic_load(&server->is_dismissed)
               ? RPC__HEALTH_SERVING
               : RPC__HEALTH_NOT_SERVING;
}

/* ---- Check --------------------------------------------------------------------------------- */

void rpc__health_on_check(struct rpc_call *call) {
    bool is_known = false;
    if (!decode(call, &is_known))
        return;
    if (!is_known) {
        rpc__call_refuse(call, GRPC_STATUS_NOT_FOUND, "unknown service");
        return;
    }
    struct rpc_server *server = call->queue->server;
    pthread_mutex_lock(&rpc__standard_of(server)->health.lock);
    enum rpc__health_status status = status_now(server);
    pthread_mutex_unlock(&rpc__standard_of(server)->health.lock);
    grpc_slice body = rpc__health_encode(status);
    rpc__call_respond_with(call, body);
}

/* ---- Watch --------------------------------------------------------------------------------- */

/* With the lock. Who does not take the news hears the newest as soon as he does. */
static void tell(struct rpc__watch *watch) {
    enum rpc__health_status status = watch->is_known ? status_now(rpc__stream_server(watch->stream))
                                                     : RPC__HEALTH_SERVICE_UNKNOWN;
    if (watch->has_begun && status == watch->last)
        return;
    grpc_slice message = rpc__health_encode(status);
    if (rpc__stream_send(watch->stream, &message, 1) == STATUS_OK) {
        watch->has_begun = true;
        watch->last = status;
    }
    grpc_slice_unref(message);
}

static void on_room(struct rpc__stream *stream) {
    struct rpc__health *health = &rpc__standard_of(rpc__stream_server(stream))->health;
    pthread_mutex_lock(&health->lock);
    tell(rpc__stream_user(stream));
    pthread_mutex_unlock(&health->lock);
}

static void on_drain(struct rpc__stream *stream) {
    on_room(stream);
    rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, "the server is stopping");
}

static void on_over(struct rpc__stream *stream) {
    struct rpc__health *health = &rpc__standard_of(rpc__stream_server(stream))->health;
    struct rpc__watch *watch = rpc__stream_user(stream);
    pthread_mutex_lock(&health->lock);
    LIST_REMOVE(watch, link);
    pthread_mutex_unlock(&health->lock);
    rpc__stream_unref(stream);
}

static const struct rpc__stream_kind watching = {
    .user_bytes = sizeof(struct rpc__watch),
    .queue_bytes_max = 1 * KIB, /* some changes */
    .on_room = on_room,
    .on_drain = on_drain,
    .on_over = on_over,
};

void rpc__health_on_watch(struct rpc_call *call) {
    struct rpc__health *health = &rpc__standard_of(call->queue->server)->health;
    bool is_known = false;
    if (!decode(call, &is_known))
        return;
    struct rpc__stream *stream = rpc__stream_open(call, &watching);
    if (stream == NULL)
        return;
    struct rpc__watch *watch = rpc__stream_user(stream);
    watch->stream = stream;
    watch->is_known = is_known;
    pthread_mutex_lock(&health->lock);
    LIST_INSERT_HEAD(&health->watches, watch, link);
    tell(watch);
    pthread_mutex_unlock(&health->lock);
}

void rpc_server_set_serving(struct rpc_server *server, bool is_serving) {
    struct rpc__health *health = &rpc__standard_of(server)->health;
    struct rpc__watch *watch;
    if (is_serving)
        atomic_store(&server->was_serving, true);
    pthread_mutex_lock(&health->lock);
    health->is_serving = is_serving;
    LIST_FOREACH (watch, &health->watches, link)
        tell(watch);
    pthread_mutex_unlock(&health->lock);
}
