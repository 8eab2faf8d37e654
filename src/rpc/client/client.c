/* Channels and queues: calls that start, and completions that come back. */
#include "resolver/resolver.h"
#include "rpc/client/client_internal.h"
#include "rpc/transport/channel.h"
#include "rpc/transport/credentials.h"
#include "rpc/transport/message_paths.h"
#include "rpc/transport/metadata.h"
#include "rpc/transport/tls_client.h"

#include <grpc/byte_buffer.h>
#include <grpc/support/time.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* An answer that a client takes. Those to watches that are far behind are as long as the server
 * likes, as those of an etcd. */
#define ANSWER_BYTES_MAX (1024 * MIB)

#define KEEPALIVE_MS 10000
#define KEEPALIVE_TIMEOUT_MS 5000

/* A watch has no deadline, so pings must find its dead connection quickly. */
#define WATCH_PING_TIMEOUT_MS 4000

/* A missed ping may mean that this host's link is slow. Later connections therefore get a fixed
 * window, with which gRPC pings only while no data arrives. */
static atomic_bool has_missed_ping;

/* A renewal is a stream, and etcd's gRPC proxy cancels it once the client has closed its side.
 * After that has cost a response, renewals stay open, which takes a second round trip. */
#define RENEWAL_METHOD "/etcdserverpb.Lease/LeaseKeepAlive"
static atomic_bool has_lost_renewal;

/* ---- Clients ------------------------------------------------------------------------------- */

/* Replaces the channel; the calls of the old one keep what they need. */
static void open_channel(struct rpc_client *client) {
    const struct rpc__channel_config config = {
        .keepalive_ms = KEEPALIVE_MS,
        .keepalive_timeout_ms = KEEPALIVE_TIMEOUT_MS,
        .ping_timeout_ms = client->use == RPC_USE_WATCHES ? WATCH_PING_TIMEOUT_MS : 0,
        .has_fixed_window = client->use == RPC_USE_RENEWALS ||
                            (client->owns_queue && atomic_load(&has_missed_ping)),
        .is_patient = client->use != RPC_USE_PROBES,
        .is_probe = client->use == RPC_USE_PROBES,
        .receive_bytes_max = ANSWER_BYTES_MAX,
        .route = client->route[0] != '\0' ? client->route : NULL,
    };
    if (client->channel != NULL)
        grpc_channel_destroy(client->channel);
    client->lookup_version = resolver_refresh(client->address, 0);
    client->handshakes = rpc__tls_client_handshakes();
    client->channel = rpc__channel_new(client->address, client->credentials, &config);
}

void rpc_client_set_use(struct rpc_client *client, enum rpc_client_use use) {
    if (use == client->use)
        return;
    client->use = use;
    open_channel(client);
}

void rpc_client_supervise_watches(struct rpc_client *client, rpc_client_should_leave *should_leave,
                                  void *context) {
    client->should_leave = should_leave;
    client->supervisor = context;
}

void rpc__client_review(const struct rpc__call_end *end) {
    static const char missed[] = "ping timeout";
    if (end->code == GRPC_STATUS_UNAVAILABLE &&
        memmem(GRPC_SLICE_START_PTR(end->detail), GRPC_SLICE_LENGTH(end->detail), missed,
               strlen(missed)) != NULL)
        atomic_store(&has_missed_ping, true);
}

bool rpc_client_accepts(const char *address) {
    return rpc__address_is_valid(address);
}

enum status rpc_client_new_on(struct rpc_queue *queue, const char *address,
                              struct rpc_client **ret_client) {
    if (!rpc__address_is_valid(address))
        return STATUS_INVALID;
    struct rpc_client *client = calloc(1, sizeof *client);
    if (client == NULL)
        return STATUS_NO_MEMORY;
    client->queue = queue;
    memcpy(client->address, address, strlen(address) + 1);
    open_channel(client);
    client->token = grpc_empty_slice();
    LIST_INIT(&client->underway);
    pthread_mutex_lock(&queue->lock);
    queue->client_count++;
    pthread_mutex_unlock(&queue->lock);
    *ret_client = client;
    return STATUS_OK;
}

enum status rpc_client_new(const char *address, struct rpc_client **ret_client) {
    struct rpc_queue *queue = NULL;
    enum status status = rpc_queue_new(&queue);
    if (status != STATUS_OK)
        return status;
    status = rpc_client_new_on(queue, address, ret_client);
    if (status != STATUS_OK)
        rpc_queue_free(queue);
    else
        (*ret_client)->owns_queue = true;
    return status;
}

void rpc_client_free(struct rpc_client *client) {
    if (client == NULL)
        return;
    struct rpc_queue *queue = client->queue;
    pthread_mutex_lock(&queue->lock);
    CHECK(LIST_EMPTY(&client->underway));
    queue->client_count--;
    pthread_mutex_unlock(&queue->lock);
    grpc_channel_destroy(client->channel);
    grpc_slice_unref(client->token);
    if (client->owns_queue)
        rpc_queue_free(queue);
    free(client);
}

void rpc_client_set_credentials(struct rpc_client *client, struct rpc_credentials *credentials) {
    uint64_t generation = rpc__credentials_generation(credentials);
    bool has_moved =
        client->route[0] == '\0' &&
        rpc__channel_is_outdated(client->channel, client->address, client->lookup_version);
    if (credentials == client->credentials && generation == client->generation && !has_moved)
        return;
    client->credentials = credentials;
    client->generation = generation;
    open_channel(client);
}

struct node_certificate rpc_client_certificate(struct rpc_credentials *credentials) {
    return rpc__credentials_certificate(credentials);
}

uint64_t rpc_client_credentials_generation(const struct rpc_credentials *credentials) {
    return rpc__credentials_generation(credentials);
}

void rpc_client_set_route(struct rpc_client *client, const char *route) {
    CHECK(rpc__address_is_valid(route));
    memcpy(client->route, route, strlen(route) + 1);
    open_channel(client);
}

bool rpc_client_is_connected(struct rpc_client *client) {
    return grpc_channel_check_connectivity_state(client->channel, 1) == GRPC_CHANNEL_READY;
}

bool rpc_client_is_still_connected(struct rpc_client *client) {
    return grpc_channel_check_connectivity_state(client->channel, 0) == GRPC_CHANNEL_READY;
}

void rpc_client_set_token(struct rpc_client *client, const char *token) {
    grpc_slice_unref(client->token);
    client->token = rpc__credentials_token(token);
}

void rpc_client_set_member(struct rpc_client *client, uint64_t member) {
    (void)snprintf(client->member, sizeof client->member, "%.0" PRIx64, member); /* 0 is empty */
}

size_t rpc__client_metadata(const struct rpc_client *client, grpc_metadata *ret_metadata) {
    if (GRPC_SLICE_IS_EMPTY(client->token))
        return 0;
    *ret_metadata =
        (grpc_metadata){.key = grpc_slice_from_static_string("token"), .value = client->token};
    return 1;
}

/* ---- Attempts ------------------------------------------------------------------------------ */

static struct rpc__attempt *attempt_new(void) {
    struct rpc__attempt *attempt = calloc(1, sizeof *attempt);
    if (attempt == NULL)
        return NULL;
    rpc__call_end_init(&attempt->end);
    attempt->joined = grpc_empty_slice();
    return attempt;
}

static void attempt_free(struct rpc__attempt *attempt) {
    rpc__call_end_close(&attempt->end);
    free(attempt);
}

/* One under way at `client`: an idle one, or a new one. */
static struct rpc__attempt *attempt_take(struct rpc_client *client) {
    struct rpc_queue *queue = client->queue;
    pthread_mutex_lock(&queue->lock);
    struct rpc__attempt *attempt = LIST_FIRST(&queue->idle);
    if (attempt != NULL)
        LIST_REMOVE(attempt, link);
    pthread_mutex_unlock(&queue->lock);
    return attempt != NULL ? attempt : attempt_new();
}

/* Let go of what the core gave us, and keep the rest for the next call. */
static void attempt_release(struct rpc_queue *queue, struct rpc__attempt *attempt) {
    grpc_call_unref(attempt->call);
    grpc_byte_buffer_destroy(attempt->answer);
    grpc_slice_unref(attempt->joined);
    rpc__call_end_clear(&attempt->end);
    attempt->call = NULL;
    attempt->answer = NULL;
    attempt->joined = grpc_empty_slice();
    pthread_mutex_lock(&queue->lock);
    LIST_INSERT_HEAD(&queue->idle, attempt, link);
    pthread_mutex_unlock(&queue->lock);
}

static void attempt_run(struct rpc__attempt *attempt, const grpc_op *ops, size_t count) {
    grpc_call *call = attempt->call;
    atomic_store_explicit(&attempt->is_handed_over, true, memory_order_release);
    CHECK(grpc_call_start_batch(call, ops, count, attempt, NULL) == GRPC_CALL_OK);
}

static void attempt_close(struct rpc__attempt *attempt) {
    const grpc_op ops[] = {{.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT}, rpc__await_end(&attempt->end)};
    attempt->is_open = false;
    attempt_run(attempt, ops, 2);
}

/* The whole call in one batch, unless it stays open. Takes `body`. */
static void attempt_start(struct rpc__attempt *attempt, grpc_slice body,
                          const grpc_metadata *metadata, size_t count) {
    grpc_metadata all[RPC__CLIENT_METADATA_MAX];
    size_t own = rpc__client_metadata(attempt->client, all);
    if (attempt->client->member[0] != '\0')
        all[own++] = (grpc_metadata){.key = grpc_slice_from_static_string(RPC__MEMBER),
                                     .value = grpc_slice_from_copied_string(
                                         attempt->client->member)}; /* so short that it is inline */
    CHECK(own + count <= RPC__CLIENT_METADATA_MAX);
    for (size_t i = 0; i < count; i++)
        all[own + i] = metadata[i];
    grpc_byte_buffer *message = grpc_raw_byte_buffer_create(&body, 1);
    grpc_op ops[6] = {{.op = GRPC_OP_SEND_INITIAL_METADATA}};
    ops[0].data.send_initial_metadata.count = own + count;
    ops[0].data.send_initial_metadata.metadata = all;
    ops[1].op = GRPC_OP_SEND_MESSAGE;
    ops[1].data.send_message.send_message = message;
    ops[2] = rpc__await_opening(&attempt->end);
    ops[3].op = GRPC_OP_RECV_MESSAGE;
    ops[3].data.recv_message.recv_message = &attempt->answer;
    ops[4].op = GRPC_OP_SEND_CLOSE_FROM_CLIENT;
    ops[5] = rpc__await_end(&attempt->end);
    attempt_run(attempt, ops, attempt->is_open ? 4 : 6);
    grpc_byte_buffer_destroy(message);
    grpc_slice_unref(body);
}

enum status rpc__client_start(struct rpc_client *client, const char *method, grpc_slice body,
                              uint64_t timeout_ms, const grpc_metadata *metadata, size_t count,
                              void *tag) {
    struct rpc__attempt *attempt = attempt_take(client);
    if (attempt == NULL) {
        grpc_slice_unref(body);
        return STATUS_NO_MEMORY;
    }
    struct rpc_queue *queue = client->queue;
    attempt->client = client;
    attempt->tag = tag;
    attempt->is_renewal = client->owns_queue && strcmp(method, RENEWAL_METHOD) == 0;
    attempt->is_open = attempt->is_renewal && atomic_load(&has_lost_renewal);
    attempt->call =
        grpc_channel_create_call(client->channel, NULL, GRPC_PROPAGATE_DEFAULTS, queue->completions,
                                 grpc_slice_from_static_string(method), NULL,
                                 rpc__deadline_after(timeout_ms), NULL);
    CHECK(attempt->call != NULL);
    /* In the list before the start: the completion may be taken before the start returns. */
    pthread_mutex_lock(&queue->lock);
    LIST_INSERT_HEAD(&client->underway, attempt, link);
    pthread_mutex_unlock(&queue->lock);
    attempt_start(attempt, body, metadata, count);
    return STATUS_OK;
}

static const char *const methods[] = {
    [KV_PUT] = "/phalanx.v1.KVService/Put",
    [KV_DELETE] = "/phalanx.v1.KVService/Delete",
    [KV_GET] = "/phalanx.v1.KVService/Get",
    [KV_SCAN] = "/phalanx.v1.KVService/Scan",
    [KV_ORIGINS] = "/phalanx.v1.KVService/GetOrigins",
    [KV_REVISION_AT] = "/phalanx.v1.KVService/FindRevision",
};

enum status rpc_client_start(struct rpc_client *client, const struct kv_request *request,
                             uint64_t timeout_ms, void *tag) {
    grpc_slice body;
    enum status status = rpc__encode_kv_request(request, &body);
    if (status != STATUS_OK)
        return status;
    const struct bytes message = request->sender.message;
    const grpc_metadata extra = rpc__message_metadata(message);
    status = rpc__client_start(client, rpc__path_for_message(methods[request->operation], message),
                               body, timeout_ms, &extra, message.len > 0, tag);
    grpc_slice_unref(extra.value);
    return status;
}

enum status rpc_client_start_method(struct rpc_client *client, const char *method,
                                    struct bytes body, uint64_t timeout_ms, void *tag) {
    grpc_slice copy = grpc_slice_from_copied_buffer((const char *)body.data, body.len);
    return rpc__client_start(client, method, copy, timeout_ms, NULL, 0, tag);
}

void rpc_client_cancel(struct rpc_client *client) {
    struct rpc_queue *queue = client->queue;
    pthread_mutex_lock(&queue->lock);
    struct rpc__attempt *attempt;
    LIST_FOREACH (attempt, &client->underway, link)
        (void)grpc_call_cancel(attempt->call, NULL); /* one that has ended is left as it is */
    pthread_mutex_unlock(&queue->lock);
}

/* ---- Queues -------------------------------------------------------------------------------- */

enum status rpc_queue_new(struct rpc_queue **ret_queue) {
    struct rpc_queue *queue = calloc(1, sizeof *queue);
    struct rpc__memory *memory = rpc__memory_new();
    if (queue == NULL || memory == NULL) {
        free(queue);
        rpc__memory_free(memory);
        return STATUS_NO_MEMORY;
    }
    queue->memory = memory;
    queue->completions = grpc_completion_queue_create_for_next(NULL);
    CHECK(pthread_mutex_init(&queue->lock, NULL) == 0);
    LIST_INIT(&queue->idle);
    *ret_queue = queue;
    return STATUS_OK;
}

void rpc_queue_free(struct rpc_queue *queue) {
    if (queue == NULL)
        return;
    CHECK(queue->client_count == 0);
    if (queue->finished != NULL)
        attempt_release(queue, queue->finished);
    struct rpc__attempt *attempt;
    while ((attempt = LIST_FIRST(&queue->idle)) != NULL) {
        LIST_REMOVE(attempt, link);
        attempt_free(attempt);
    }
    rpc__completions_close(queue->completions);
    pthread_mutex_destroy(&queue->lock);
    rpc__memory_free(queue->memory);
    free(queue);
}

static void complete(struct rpc__attempt *attempt, struct rpc_completion *ret_completion) {
    ret_completion->tag = attempt->tag;
    ret_completion->body = bytes_of(NULL, 0);
    rpc__outcome_fill(&attempt->end, &ret_completion->outcome);
    grpc_status_code code = attempt->end.code;
    bool is_ended_renewal =
        attempt->is_renewal && (code == GRPC_STATUS_OK || code == GRPC_STATUS_CANCELLED);
    if (is_ended_renewal && attempt->answer != NULL) {
        ret_completion->outcome = (struct rpc_outcome){RPC_OK};
    } else if (is_ended_renewal) {
        atomic_store(&has_lost_renewal, true);
        rpc__outcome_set(&ret_completion->outcome, RPC_UNAVAILABLE, false,
                         "the renewal got no response");
    }
    if (ret_completion->outcome.code != RPC_OK)
        return;
    if (attempt->answer == NULL)
        rpc__outcome_set(&ret_completion->outcome, RPC_INTERNAL, false,
                         "status OK without a response");
    else
        ret_completion->body = rpc__buffer_bytes(attempt->answer, &attempt->joined);
}

/* NULL: none has completed in time. */
static struct rpc__attempt *await_batch(struct rpc_queue *queue, gpr_timespec until) {
    grpc_event event = grpc_completion_queue_next(queue->completions, until, NULL);
    if (event.type == GRPC_QUEUE_TIMEOUT)
        return NULL;
    CHECK(event.type == GRPC_OP_COMPLETE);
    struct rpc__attempt *attempt = event.tag;
    CHECK(atomic_exchange_explicit(&attempt->is_handed_over, false, memory_order_acquire));
    return attempt;
}

enum status rpc_queue_next(struct rpc_queue *queue, uint64_t timeout_ms,
                           struct rpc_completion *ret_completion) {
    if (queue->finished != NULL)
        attempt_release(queue, queue->finished);
    queue->finished = NULL;
    /* gRPC rounds up to whole milliseconds: "now" would wait for the next one. */
    gpr_timespec until =
        timeout_ms > 0 ? rpc__deadline_after(timeout_ms) : gpr_inf_past(GPR_CLOCK_MONOTONIC);
    struct rpc__attempt *attempt;
    while ((attempt = await_batch(queue, until)) != NULL && attempt->is_open)
        attempt_close(attempt);
    if (attempt == NULL)
        return STATUS_TIMEOUT;
    pthread_mutex_lock(&queue->lock);
    LIST_REMOVE(attempt, link);
    pthread_mutex_unlock(&queue->lock);
    queue->finished = attempt;
    complete(attempt, ret_completion);
    return STATUS_OK;
}

enum status rpc_queue_decode(struct rpc_queue *queue, const struct rpc_completion *completion,
                             enum kv_operation operation, struct kv_response *ret_response) {
    CHECK(completion->outcome.code == RPC_OK);
    return rpc__decode_kv_response(queue->memory, completion->body, operation, ret_response);
}
