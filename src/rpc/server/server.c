#include "rpc/server/internal.h"

#include "rpc/transport/credentials.h"
#include "rpc/transport/listener.h"

#include <grpc/support/log.h>
#include <grpc/support/time.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* What a client may send of a message before anybody asks for the rest; a part of the memory,
 * within these. Small messages need no question, and a long way to a node no more of them. */
#define WINDOW_BYTES_MIN (64 * KIB)
#define WINDOW_BYTES_MAX (512 * KIB)
#define WINDOW_PART 2048

/* Calls that one connection may have open at a time; its client holds back the rest, and reports no
 * error. The windows of all of them take a quarter of the memory. But there are never fewer than a
 * client needs that has a watch for each of its users: most windows are empty, and the guard closes
 * a connection that fills them all. */
#define STREAMS_MIN ((size_t)2048)
#define STREAMS_MAX ((size_t)16384)

/* gRPC's buffers of all connections may take half of the memory. Past it gRPC ends calls that it
 * picks itself: the last resort. */
#define BUFFER_PART 2

/* An idle connection takes about so much, and all of them a sixteenth of the memory. Some
 * descriptors are no connections. */
#define CONNECTION_BYTES (20 * KIB)
#define OWN_DESCRIPTORS 128

/* What a server counts with that was not told. */
#define MEMORY_BYTES_UNKNOWN ((size_t)8 << 30)

#define HANDSHAKE_MS_MAX 10000

/* How long a stop waits for answers to leave. */
#define SEND_MS_MAX 2000

/* A silent connection is asked this often whether it is there, and has this long to say so. */
#define KEEPALIVE_MS 30000
#define KEEPALIVE_TIMEOUT_MS 10000

/* So much of a stream's messages is kept back, to be written together. RPC__STREAM_BYTES has room
 * for it. */
#define TOGETHER_BYTES_MAX 4096

/* Clients may ping this often, with or without calls. gRPC's own bound of 5 minutes cuts off those
 * of etcd, which ping every 2 or 30 seconds, and our own peers. */
#define CLIENT_PING_MS_MIN 5

/* ---- Settings ------------------------------------------------------------------------------ */

static grpc_arg integer_arg(const char *key, int value) {
    return (
        grpc_arg){.type = GRPC_ARG_INTEGER, .key = (char *)(uintptr_t)key, .value.integer = value};
}

static grpc_arg quota_arg(grpc_resource_quota *quota) {
    return (grpc_arg){.type = GRPC_ARG_POINTER,
                      .key = (char *)(uintptr_t)GRPC_ARG_RESOURCE_QUOTA,
                      .value.pointer = {.p = quota, .vtable = grpc_resource_quota_arg_vtable()}};
}

static size_t within(size_t value, size_t min, size_t max) {
    if (value < min)
        return min;
    return value < max ? value : max;
}

static grpc_server *grpc_new(struct rpc_server *server) {
    size_t memory_bytes = server->memory_bytes;
    size_t window_bytes = within(memory_bytes / WINDOW_PART, WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
    size_t streams = within(memory_bytes / 4 / window_bytes, STREAMS_MIN, STREAMS_MAX);
    grpc_resource_quota *quota = grpc_resource_quota_create("phalanx");
    grpc_resource_quota_resize(quota, memory_bytes / BUFFER_PART);
    grpc_arg list[] = {
        quota_arg(quota),
        rpc__adoption_arg(&server->adoption),
        integer_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH, MESSAGE_BYTES_MAX),
        integer_arg(GRPC_ARG_MAX_SEND_MESSAGE_LENGTH, -1),
        integer_arg(GRPC_ARG_MAX_CONCURRENT_STREAMS, (int)streams),
        /* gRPC's own estimate gives each call a window of 4 MiB and more, wanted or not. */
        integer_arg(GRPC_ARG_HTTP2_BDP_PROBE, 0),
        integer_arg(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, (int)window_bytes),
        integer_arg(GRPC_ARG_HTTP2_WRITE_BUFFER_SIZE, TOGETHER_BYTES_MAX),
        integer_arg(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, HANDSHAKE_MS_MAX),
        integer_arg(GRPC_ARG_KEEPALIVE_TIME_MS, KEEPALIVE_MS),
        integer_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, KEEPALIVE_TIMEOUT_MS),
        integer_arg(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1),
        integer_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
        integer_arg(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, CLIENT_PING_MS_MIN),
        /* No compression: a small message must not unpack into a huge one. */
        integer_arg(GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET, 1),
        integer_arg(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0),
        integer_arg(GRPC_ARG_ENABLE_CHANNELZ, 0),
    };
    grpc_channel_args args = {.num_args = sizeof list / sizeof list[0], .args = list};
    grpc_server *grpc = grpc_server_create(&args, NULL);
    grpc_resource_quota_unref(quota);
    return grpc;
}

/* ---- Start --------------------------------------------------------------------------------- */

static void on_stopped(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* there is no other way to stop */
    struct rpc_server *server = CONTAINER_OF(event, struct rpc_server, stopped);
    pthread_mutex_lock(&server->stop_lock);
    server->has_stopped = true;
    pthread_cond_signal(&server->stop_changed);
    pthread_mutex_unlock(&server->stop_lock);
}

static void init_fields(struct rpc_server *server, const struct rpc_server_config *config) {
    server->handlers = config->handlers;
    server->auth = config->auth;
    server->user_bytes = config->user_bytes;
    server->message_user_bytes = config->message_user_bytes;
    server->leaderless_ms = config->leaderless_ms;
    rpc__leader_changed(server, false);
    server->queue_count = config->threads;
    server->memory_bytes = config->memory_bytes > 0 ? config->memory_bytes : MEMORY_BYTES_UNKNOWN;
    server->leader = grpc_empty_slice();
    server->stopped.run = on_stopped;
    pthread_mutex_init(&server->leader_lock, NULL);
    pthread_mutex_init(&server->stop_lock, NULL);
    pthread_cond_init(&server->stop_changed, NULL);
    rpc__adoption_init(&server->adoption);
    rpc__load_init(&server->load);
}

static void open_door(struct rpc_server *server) {
    grpc_server_credentials *credentials = rpc__server_credentials_new();
    rpc__adoption_open(server, credentials);
    grpc_server_credentials_release(credentials);
}

enum status rpc_server_new(const struct rpc_server_config *config, struct rpc_server **ret_server) {
    CHECK(config->threads >= 1 && config->threads <= RPC__THREADS_MAX);
    struct rpc__listener *listener = NULL;
    enum status status = rpc__listener_new(config->listeners[0].address, &listener);
    if (status != STATUS_OK)
        return status;
    struct rpc_server *server = calloc(1, sizeof *server);
    CHECK(server != NULL);
    init_fields(server, config);
    server->listener = listener;
    server->grpc = grpc_new(server);
    rpc__connections_bound(OWN_DESCRIPTORS + server->memory_bytes / 16 / CONNECTION_BYTES);
    rpc__services_open(server, config);
    for (unsigned i = 0; i < server->queue_count; i++)
        rpc__queue_init(&server->queues[i], server);
    open_door(server);
    *ret_server = server;
    return STATUS_OK;
}

void rpc_server_handle(struct rpc_server *server, const struct rpc_handlers *handlers) {
    CHECK(!server->is_started);
    server->handlers = *handlers;
}

/* On the listener's thread. */
static void take_connection(void *context, enum rpc__protocol protocol, int fd) {
    struct rpc_server *server = context;
    const struct rpc_http_handlers *http = &server->handlers.http;
    if (protocol == RPC__PROTOCOL_GRPC)
        rpc__adopt(server, fd);
    else if (http->on_connection != NULL)
        http->on_connection(http->context, fd);
    else
        close(fd); /* nobody here speaks HTTP/1.1 */
}

void rpc_server_start(struct rpc_server *server) {
    CHECK(!server->is_started);
    server->is_started = true;
    grpc_server_start(server->grpc);
    for (unsigned i = 0; i < server->queue_count; i++)
        rpc__queue_start(&server->queues[i]);
    rpc__guard_start(&server->guard);
    rpc__listener_start(server->listener, rpc__credentials_has_tls(), take_connection, server);
}

int rpc_server_port(const struct rpc_server *server) {
    return rpc__listener_port(server->listener);
}

void rpc_server_set_http_bytes(struct rpc_server *server, size_t bytes) {
    atomic_store_explicit(&server->http_bytes, bytes, memory_order_relaxed);
}

/* ---- The leader's address ------------------------------------------------------------------ */

grpc_slice rpc__leader_ref(struct rpc_server *server) {
    pthread_mutex_lock(&server->leader_lock);
    grpc_slice leader = grpc_slice_ref(server->leader);
    pthread_mutex_unlock(&server->leader_lock);
    return leader;
}

void rpc_server_set_leader(struct rpc_server *server, const char *address) {
    grpc_slice leader = grpc_slice_from_copied_string(address);
    pthread_mutex_lock(&server->leader_lock);
    grpc_slice old = server->leader;
    server->leader = leader;
    pthread_mutex_unlock(&server->leader_lock);
    grpc_slice_unref(old);
    rpc__leader_changed(server, address[0] != '\0');
}

size_t rpc__reply_bytes_max(const struct rpc_server *server) {
    size_t part = server->memory_bytes / 8;
    return part < REPLY_BYTES_MAX ? part : REPLY_BYTES_MAX;
}

void rpc_server_set_member(struct rpc_server *server, uint64_t cluster_id, raft_id id,
                           bool is_learner) {
    atomic_store(&server->is_learner, is_learner);
    atomic_store(&server->cluster_id, cluster_id);
    atomic_store(&server->member_id, id);
}

/* ---- Streams ------------------------------------------------------------------------------- */

void rpc__server_hold(struct rpc_server *server) {
    pthread_mutex_lock(&server->stop_lock);
    server->stream_count++;
    pthread_mutex_unlock(&server->stop_lock);
}

void rpc__server_release(struct rpc_server *server) {
    pthread_mutex_lock(&server->stop_lock);
    server->stream_count--;
    pthread_cond_signal(&server->stop_changed);
    pthread_mutex_unlock(&server->stop_lock);
}

/* ---- Stop ---------------------------------------------------------------------------------- */

/* gRPC's own shutdown would answer CANCELLED, which says nothing, to calls that cross its goodbye
 * on the way, and etcd's clients would end their watches for good. Until rpc_server_free() the
 * server therefore stays, and says UNAVAILABLE; then it cuts the connections before gRPC shuts
 * down. */
void rpc_server_drain(struct rpc_server *server) {
    bool was_draining = atomic_exchange(&server->is_draining, true);
    for (unsigned i = 0; i < server->queue_count && !was_draining; i++)
        rpc__queue_post(&server->queues[i], &server->queues[i].drain);
}

/* Answers already given are on their way for an instant; a caller that does not take its own is not
 * waited for longer than this. */
static void wait_until_sent(struct rpc_server *server) {
    for (int waited_ms = 0; waited_ms < SEND_MS_MAX; waited_ms++) {
        if (atomic_load(&server->in_flight) == 0 && atomic_load(&server->streams) == 0)
            return;
        gpr_sleep_until(
            gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(1, GPR_TIMESPAN)));
    }
}

/* Marks a place in a queue's order: what was in it before has been run. */
struct fence {
    struct rpc__job job;
    struct rpc_server *server;
};

static void on_fence(struct rpc__job *job) {
    struct rpc_server *server = CONTAINER_OF(job, struct fence, job)->server;
    pthread_mutex_lock(&server->stop_lock);
    server->fence_count--;
    pthread_cond_signal(&server->stop_changed);
    pthread_mutex_unlock(&server->stop_lock);
}

/* gRPC has stopped when the connections are gone. A call that arrived before may still be met in a
 * queue, and so may the last events of a stream, which start batches: first those, then the queues'
 * end. */
static void wait_until_stopped(struct rpc_server *server) {
    struct fence fences[RPC__THREADS_MAX];
    pthread_mutex_lock(&server->stop_lock);
    while (!server->has_stopped)
        pthread_cond_wait(&server->stop_changed, &server->stop_lock);
    server->fence_count = server->queue_count;
    pthread_mutex_unlock(&server->stop_lock);
    for (unsigned i = 0; i < server->queue_count; i++) {
        fences[i] = (struct fence){.job.run = on_fence, .server = server};
        rpc__queue_post(&server->queues[i], &fences[i].job);
    }
    pthread_mutex_lock(&server->stop_lock);
    while (server->fence_count > 0 || server->stream_count > 0)
        pthread_cond_wait(&server->stop_changed, &server->stop_lock);
    pthread_mutex_unlock(&server->stop_lock);
}

void rpc_server_free(struct rpc_server *server) {
    if (server == NULL)
        return;
    rpc_server_drain(server);
    wait_until_sent(server);
    rpc__listener_free(server->listener);
    rpc__adoption_end(&server->adoption);
    rpc__connections_cut(server);
    grpc_server_shutdown_and_notify(server->grpc, server->queues[0].cq, &server->stopped);
    grpc_server_cancel_all_calls(server->grpc);
    if (server->is_started) {
        wait_until_stopped(server);
        rpc__guard_stop(&server->guard);
    }
    grpc_server_destroy(server->grpc);
    for (unsigned i = 0; i < server->queue_count; i++)
        rpc__queue_close(&server->queues[i], server->is_started);
    CHECK(atomic_load(&server->in_flight) == 0);
    rpc__services_close(server);
    rpc__adoption_close(&server->adoption);
    rpc__load_close(&server->load);
    grpc_slice_unref(server->leader);
    pthread_cond_destroy(&server->stop_changed);
    pthread_mutex_destroy(&server->stop_lock);
    pthread_mutex_destroy(&server->leader_lock);
    free(server);
}
