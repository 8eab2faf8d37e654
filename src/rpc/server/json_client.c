#include "rpc/server/json_client.h"

#include "os/thread.h"
#include "rpc/server/codec_json.h"
#include "rpc/server/internal.h"
#include "rpc/server/stream.h"
#include "rpc/transport/credentials.h"

#include <grpc/byte_buffer.h>
#include <grpc/grpc_posix.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

_Static_assert(RPC_JSON_PROBLEM_BYTES_MAX == RPC__JSON_PROBLEM_BYTES_MAX, "the same text");

/* A connection carries no more calls than the server lets in on one: others would wait for them. */
#define CALLS_PER_CONNECTION 1024

#define KV_PREFIX "/etcdserverpb.KV/"

struct connection {
    LIST_ENTRY(connection) link;
    grpc_channel *channel;
    int end; /* a second descriptor of the socket, to see when gRPC has given it up */
    size_t call_count;
};

/* Four batches are under way at most: the one that tells of the beginning of the answer, the one
 * that brings the status, one that sends and one that receives. The call has ended when none is.
 *
 * What KV reads may be as large as the store. So its answers are received one after the other, each
 * once the one before has become a text. Until then an answer stays with the server, where it
 * counts (rpc__reply_bytes_max()). */
struct rpc_json_call {
    struct rpc_json_client *client;
    struct connection *connection;
    struct rpc__json_method method;
    bool takes_turns; /* it reads from KV */
    void *tag;
    grpc_call *grpc;
    char *body; /* what is to be sent of it: */
    struct bytes rest;

    struct rpc__event begun;
    struct rpc__event ended;
    struct rpc__event sent;
    struct rpc__event received;
    /* Under the client's lock. */
    bool has_begun;
    bool has_status;
    bool is_sending;
    bool is_receiving;
    bool has_all; /* no further answer will come, or none is wanted */
    bool is_queued;
    TAILQ_ENTRY(rpc_json_call) link; /* while it has an event for the client's user */
    bool is_waiting;
    TAILQ_ENTRY(rpc_json_call) turn; /* while it waits to receive its answer */
    char *text;                      /* the newest answer, until it is taken */
    size_t len;

    grpc_metadata_array initial;
    grpc_metadata_array trailing;
    grpc_byte_buffer *message;
    grpc_status_code code;
    grpc_slice detail;
    const char *problem; /* of our own making, instead of the status */
};

struct rpc_json_client {
    struct rpc_server *server;
    struct rpc__json *json;
    grpc_completion_queue *completions;
    pthread_t thread;
    LIST_HEAD(, connection) connections;
    int news; /* an eventfd, set while `calls` has some */
    pthread_mutex_t lock;
    pthread_cond_t changed; /* there are batches again, or the thread must stop */
    size_t batch_count;     /* under way */
    bool is_stopping;
    TAILQ_HEAD(, rpc_json_call) calls; /* that have an event */
    TAILQ_HEAD(, rpc_json_call) waiting;
    bool is_receiving; /* one whose turn it is */
};

/* With the lock. */
static void start_batch(struct rpc_json_client *client, grpc_call *call, const grpc_op *ops,
                        size_t count, struct rpc__event *event) {
    if (client->batch_count++ == 0)
        pthread_cond_signal(&client->changed);
    rpc__batch_start(call, ops, count, event);
}

/* ---- Connections ----------------------------------------------------------------------------- */

static grpc_channel *channel_new(int fd) {
    grpc_arg args[] = {
        {.type = GRPC_ARG_STRING,
         .key = (char *)(uintptr_t)GRPC_ARG_PRIMARY_USER_AGENT_STRING,
         .value.string = (char *)(uintptr_t)RPC_JSON_USER_AGENT},
        /* What has not been asked for stays with the server, and there is no distance to bridge. */
        {.type = GRPC_ARG_INTEGER,
         .key = (char *)(uintptr_t)GRPC_ARG_HTTP2_BDP_PROBE,
         .value.integer = 0},
        {.type = GRPC_ARG_INTEGER,
         .key = (char *)(uintptr_t)GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH,
         .value.integer = -1},
        {.type = GRPC_ARG_INTEGER,
         .key = (char *)(uintptr_t)GRPC_ARG_MAX_SEND_MESSAGE_LENGTH,
         .value.integer = -1},
    };
    grpc_channel_args list = {.num_args = sizeof args / sizeof args[0], .args = args};
    grpc_channel_credentials *credentials = grpc_insecure_credentials_create();
    grpc_channel *channel = grpc_channel_create_from_fd("gateway", fd, credentials, &list);
    grpc_channel_credentials_release(credentials);
    CHECK(channel != NULL);
    return channel;
}

/* NULL: there are no descriptors. */
static struct connection *connection_new(struct rpc_json_client *client) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return NULL;
    int end = dup(ends[0]);
    if (end < 0) {
        close(ends[0]);
        close(ends[1]);
        return NULL;
    }
    struct connection *connection = calloc(1, sizeof *connection);
    CHECK(connection != NULL);
    connection->end = end;
    grpc_server_credentials *credentials = grpc_insecure_server_credentials_create();
    grpc_server_add_channel_from_fd(client->server->grpc, ends[1], credentials);
    grpc_server_credentials_release(credentials);
    connection->channel = channel_new(ends[0]);
    LIST_INSERT_HEAD(&client->connections, connection, link);
    return connection;
}

static void connection_free(struct connection *connection) {
    LIST_REMOVE(connection, link);
    grpc_channel_destroy(connection->channel);
    close(connection->end);
    free(connection);
}

static bool is_alive(const struct connection *connection) {
    struct pollfd end = {.fd = connection->end, .events = POLLRDHUP};
    return poll(&end, 1, 0) == 0;
}

static struct connection *connection_for_call(struct rpc_json_client *client) {
    struct connection *connection = LIST_FIRST(&client->connections);
    while (connection != NULL) {
        struct connection *next = LIST_NEXT(connection, link);
        bool can_serve = is_alive(connection);
        if (can_serve && connection->call_count < CALLS_PER_CONNECTION)
            return connection;
        if (!can_serve && connection->call_count == 0)
            connection_free(connection);
        connection = next;
    }
    return connection_new(client);
}

/* ---- Events ---------------------------------------------------------------------------------- */

static bool has_ended(const struct rpc_json_call *call) {
    return call->has_begun && call->has_status && call->has_all && !call->is_sending &&
           !call->is_receiving;
}

/* With the lock held. */
static void tell(struct rpc_json_call *call) {
    static const uint64_t one = 1;
    struct rpc_json_client *client = call->client;
    if (call->is_queued || (call->text == NULL && !has_ended(call)))
        return;
    if (TAILQ_EMPTY(&client->calls))
        CHECK(write(client->news, &one, sizeof one) == sizeof one);
    TAILQ_INSERT_TAIL(&client->calls, call, link);
    call->is_queued = true;
}

/* Calls that were cancelled meanwhile are passed over: their end is told later. */
static struct rpc_json_call *take_first(struct rpc_json_client *client) {
    struct rpc_json_call *call;
    uint64_t count;
    while ((call = TAILQ_FIRST(&client->calls)) != NULL) {
        TAILQ_REMOVE(&client->calls, call, link);
        call->is_queued = false;
        if (TAILQ_EMPTY(&client->calls))
            CHECK(read(client->news, &count, sizeof count) == sizeof count);
        if (call->text != NULL || has_ended(call))
            return call;
    }
    return NULL;
}

static void put_end(struct rpc_json_call *call, struct rpc_json_event *event) {
    bool is_ours = call->problem != NULL;
    struct bytes detail = is_ours ? bytes_of_text(call->problem) : rpc__slice_bytes(&call->detail);
    event->code = is_ours ? RPC_INVALID_ARGUMENT : (enum rpc_code)call->code;
    size_t len = detail.len < sizeof event->detail ? detail.len : sizeof event->detail - 1;
    memcpy(event->detail, detail.data, len);
    event->detail[len] = '\0';
}

static void call_free(struct rpc_json_call *call) {
    call->connection->call_count--;
    grpc_call_unref(call->grpc);
    grpc_metadata_array_destroy(&call->initial);
    grpc_metadata_array_destroy(&call->trailing);
    grpc_slice_unref(call->detail);
    free(call->body);
    free(call);
}

bool rpc_json_next(struct rpc_json_client *client, struct rpc_json_event *ret_event) {
    pthread_mutex_lock(&client->lock);
    struct rpc_json_call *call = take_first(client);
    if (call == NULL) {
        pthread_mutex_unlock(&client->lock);
        return false;
    }
    *ret_event = (struct rpc_json_event){.tag = call->tag, .text = call->text, .len = call->len};
    call->text = NULL;
    if (ret_event->text != NULL)
        tell(call); /* its end may be there, too */
    pthread_mutex_unlock(&client->lock);
    if (ret_event->text != NULL)
        return true;
    put_end(call, ret_event);
    call_free(call);
    return true;
}

int rpc_json_descriptor(const struct rpc_json_client *client) {
    return client->news;
}

/* ---- Receiving: gRPC's thread, but for the first ask ----------------------------------------- */

/* With the lock held, as all that starts batches: the call might end otherwise. */
static void receive(struct rpc_json_call *call) {
    if (call->is_receiving || call->has_all)
        return;
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};
    op.data.recv_message.recv_message = &call->message;
    call->is_receiving = true;
    start_batch(call->client, call->grpc, &op, 1, &call->received);
}

/* With the lock held, like the next. */
static void wait_for_turn(struct rpc_json_call *call) {
    struct rpc_json_client *client = call->client;
    if (call->has_all)
        return;
    call->is_waiting = client->is_receiving;
    if (call->is_waiting) {
        TAILQ_INSERT_TAIL(&client->waiting, call, turn);
        return;
    }
    client->is_receiving = true;
    receive(call);
}

static void stop_waiting(struct rpc_json_call *call) {
    if (call->is_waiting)
        TAILQ_REMOVE(&call->client->waiting, call, turn);
    call->is_waiting = false;
}

static void pass_turn(struct rpc_json_client *client) {
    struct rpc_json_call *next = TAILQ_FIRST(&client->waiting);
    client->is_receiving = next != NULL;
    if (next == NULL)
        return;
    stop_waiting(next);
    receive(next);
}

void rpc_json_ask(struct rpc_json_call *call) {
    pthread_mutex_lock(&call->client->lock);
    receive(call);
    pthread_mutex_unlock(&call->client->lock);
}

static char *text_of(struct rpc_json_call *call, grpc_byte_buffer *message, size_t *ret_len) {
    bool is_one_of_many = call->method.answers_many;
    grpc_slice slice = rpc__message_take(message);
    char *text =
        rpc__json_write(call->client->json, &call->method, rpc__slice_bytes(&slice),
                        is_one_of_many ? "{\"result\":" : "", is_one_of_many ? "}\n" : "", ret_len);
    CHECK(text != NULL); /* the server made it */
    grpc_slice_unref(slice);
    return text;
}

static void on_received(struct rpc__event *event, bool is_ok) {
    struct rpc_json_call *call = CONTAINER_OF(event, struct rpc_json_call, received);
    grpc_byte_buffer *message = is_ok ? call->message : NULL;
    size_t len = 0;
    char *text = message == NULL ? NULL : text_of(call, message, &len);
    call->message = NULL;
    pthread_mutex_lock(&call->client->lock);
    call->is_receiving = false;
    if (text == NULL || call->has_all) {
        free(text); /* nobody wants it any more */
        call->has_all = true;
    } else {
        call->text = text;
        call->len = len;
        call->has_all = !call->method.answers_many;
    }
    if (call->takes_turns)
        pass_turn(call->client);
    tell(call);
    pthread_mutex_unlock(&call->client->lock);
}

static void on_begun(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* then there is a status, and no answer */
    struct rpc_json_call *call = CONTAINER_OF(event, struct rpc_json_call, begun);
    pthread_mutex_lock(&call->client->lock);
    call->has_begun = true;
    if (call->takes_turns) /* and its answer is here */
        wait_for_turn(call);
    tell(call);
    pthread_mutex_unlock(&call->client->lock);
}

static void on_ended(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* a status always comes */
    struct rpc_json_call *call = CONTAINER_OF(event, struct rpc_json_call, ended);
    pthread_mutex_lock(&call->client->lock);
    call->has_status = true;
    tell(call);
    pthread_mutex_unlock(&call->client->lock);
}

void rpc_json_cancel(struct rpc_json_call *call) {
    pthread_mutex_lock(&call->client->lock);
    call->has_all = true;
    stop_waiting(call);
    free(call->text);
    call->text = NULL;
    (void)grpc_call_cancel(call->grpc, NULL); /* one that has ended stays as it is */
    tell(call);
    pthread_mutex_unlock(&call->client->lock);
}

/* ---- Sending --------------------------------------------------------------------------------- */

/* The next message of the body. False: there is none, or it is malformed. */
static bool take_message(struct rpc_json_call *call, grpc_slice *ret_message,
                         char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]) {
    size_t len = rpc__json_measure(call->rest);
    struct bytes text = bytes_of(call->rest.data, len);
    call->rest = bytes_of(call->rest.data + len, call->rest.len - len);
    ret_problem[0] = '\0';
    if (len == 0 && call->method.sends_many)
        return false;
    return rpc__json_read(call->client->json, &call->method, text, ret_message, ret_problem) ==
           STATUS_OK;
}

/* Send a message, or NULL: none is left. A method that takes one has no more. */
static void send_message(struct rpc_json_call *call, grpc_slice *message) {
    grpc_op ops[2] = {{.op = GRPC_OP_SEND_MESSAGE}, {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT}};
    bool is_last =
        message == NULL || !call->method.sends_many || rpc__json_measure(call->rest) == 0;
    grpc_byte_buffer *buffer = message == NULL ? NULL : grpc_raw_byte_buffer_create(message, 1);
    ops[0].data.send_message.send_message = buffer;
    call->is_sending = true;
    if (is_last)
        call->rest.len = 0;
    start_batch(call->client, call->grpc, ops + (buffer == NULL),
                (buffer != NULL) + (size_t)is_last, &call->sent);
    if (buffer != NULL)
        grpc_byte_buffer_destroy(buffer);
}

static void send_next(struct rpc_json_call *call) {
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    grpc_slice message;
    if (take_message(call, &message, problem)) {
        send_message(call, &message);
        grpc_slice_unref(message);
        return;
    }
    call->rest.len = 0;
    call->problem = "a later message of the body is malformed";
    (void)grpc_call_cancel(call->grpc, NULL);
}

static void on_sent(struct rpc__event *event, bool is_ok) {
    struct rpc_json_call *call = CONTAINER_OF(event, struct rpc_json_call, sent);
    pthread_mutex_lock(&call->client->lock);
    call->is_sending = false;
    if (is_ok && call->rest.len > 0)
        send_next(call);
    tell(call);
    pthread_mutex_unlock(&call->client->lock);
}

/* ---- Calls ----------------------------------------------------------------------------------- */

static struct rpc_json_call *call_new(struct rpc_json_client *client,
                                      const struct rpc_json_request *request) {
    struct rpc_json_call *call = calloc(1, sizeof *call);
    CHECK(call != NULL);
    call->client = client;
    call->takes_turns = strncmp(request->method, KV_PREFIX, sizeof KV_PREFIX - 1) == 0;
    call->tag = request->tag;
    call->begun.run = on_begun;
    call->ended.run = on_ended;
    call->sent.run = on_sent;
    call->received.run = on_received;
    call->detail = grpc_empty_slice();
    grpc_metadata_array_init(&call->initial);
    grpc_metadata_array_init(&call->trailing);
    CHECK(rpc__json_find(client->json, request->method, &call->method));
    call->body = malloc(request->body.len + 1);
    CHECK(call->body != NULL);
    if (request->body.len > 0)
        memcpy(call->body, request->body.data, request->body.len);
    call->rest = bytes_of(call->body, request->body.len);
    return call;
}

static void begin(struct rpc_json_call *call, const char *token) {
    grpc_metadata metadata = {.key = grpc_slice_from_static_string("token")};
    grpc_op beginning = {.op = GRPC_OP_RECV_INITIAL_METADATA};
    grpc_op ops[2] = {{.op = GRPC_OP_SEND_INITIAL_METADATA}, {.op = GRPC_OP_RECV_STATUS_ON_CLIENT}};
    if (token != NULL) {
        metadata.value = rpc__credentials_token(token);
        ops[0].data.send_initial_metadata.count = 1;
        ops[0].data.send_initial_metadata.metadata = &metadata;
    }
    ops[1].data.recv_status_on_client.trailing_metadata = &call->trailing;
    ops[1].data.recv_status_on_client.status = &call->code;
    ops[1].data.recv_status_on_client.status_details = &call->detail;
    start_batch(call->client, call->grpc, ops, 2, &call->ended);
    beginning.data.recv_initial_metadata.recv_initial_metadata = &call->initial;
    start_batch(call->client, call->grpc, &beginning, 1, &call->begun);
    if (token != NULL)
        grpc_slice_unref(metadata.value);
}

static bool connect_call(struct rpc_json_call *call, const char *method) {
    struct rpc_json_client *client = call->client;
    call->connection = connection_for_call(client);
    if (call->connection == NULL)
        return false;
    call->connection->call_count++;
    call->grpc =
        grpc_channel_create_call(call->connection->channel, NULL, GRPC_PROPAGATE_DEFAULTS,
                                 client->completions, grpc_slice_from_static_string(method), NULL,
                                 gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    CHECK(call->grpc != NULL);
    return true;
}

enum status rpc_json_start(struct rpc_json_client *client, const struct rpc_json_request *request,
                           struct rpc_json_call **ret_call,
                           char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]) {
    struct rpc_json_call *call = call_new(client, request);
    grpc_slice message;
    bool has_message = take_message(call, &message, ret_problem);
    enum status status = ret_problem[0] == '\0' ? STATUS_OK : STATUS_INVALID;
    if (status == STATUS_OK && !connect_call(call, request->method))
        status = STATUS_OVERLOAD;
    if (status != STATUS_OK) {
        if (has_message)
            grpc_slice_unref(message);
        free(call->body);
        free(call);
        return status;
    }
    pthread_mutex_lock(&client->lock);
    begin(call, request->token);
    send_message(call, has_message ? &message : NULL);
    if (!call->takes_turns)
        receive(call);
    pthread_mutex_unlock(&client->lock);
    if (has_message)
        grpc_slice_unref(message);
    *ret_call = call;
    return STATUS_OK;
}

bool rpc_json_has_method(const struct rpc_json_client *client, const char *method,
                         bool *ret_answers_many) {
    struct rpc__json_method found;
    if (!rpc__json_find(client->json, method, &found))
        return false;
    *ret_answers_many = found.answers_many;
    return true;
}

/* ---- Clients --------------------------------------------------------------------------------- */

/* A thread that polls gRPC's queue also takes events of the server's, and wakes its threads to hand
 * them over. So this one only polls while calls are under way. */
static void await_batches(struct rpc_json_client *client) {
    pthread_mutex_lock(&client->lock);
    while (client->batch_count == 0 && !client->is_stopping)
        pthread_cond_wait(&client->changed, &client->lock);
    pthread_mutex_unlock(&client->lock);
}

static void *run(void *argument) {
    struct rpc_json_client *client = argument;
    for (;;) {
        await_batches(client);
        grpc_event event = grpc_completion_queue_next(client->completions,
                                                      gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
        if (event.type == GRPC_QUEUE_SHUTDOWN)
            return NULL;
        pthread_mutex_lock(&client->lock);
        client->batch_count--;
        pthread_mutex_unlock(&client->lock);
        struct rpc__event *completed = event.tag;
        completed->run(completed, event.success != 0);
    }
}

struct rpc_json_client *rpc_json_client_new(struct rpc_server *server) {
    struct rpc_json_client *client = calloc(1, sizeof *client);
    CHECK(client != NULL);
    client->server = server;
    client->json = rpc__json_new();
    client->completions = grpc_completion_queue_create_for_next(NULL);
    client->news = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(client->news >= 0);
    TAILQ_INIT(&client->calls);
    TAILQ_INIT(&client->waiting);
    pthread_mutex_init(&client->lock, NULL);
    pthread_cond_init(&client->changed, NULL);
    client->thread = thread_start("json client", run, client);
    return client;
}

void rpc_json_client_free(struct rpc_json_client *client) {
    if (client == NULL)
        return;
    struct connection *connection;
    while ((connection = LIST_FIRST(&client->connections)) != NULL) {
        CHECK(connection->call_count == 0);
        connection_free(connection);
    }
    grpc_completion_queue_shutdown(client->completions);
    pthread_mutex_lock(&client->lock);
    client->is_stopping = true;
    pthread_cond_signal(&client->changed);
    pthread_mutex_unlock(&client->lock);
    CHECK(pthread_join(client->thread, NULL) == 0);
    grpc_completion_queue_destroy(client->completions);
    rpc__json_free(client->json);
    pthread_cond_destroy(&client->changed);
    pthread_mutex_destroy(&client->lock);
    close(client->news);
    free(client);
}
