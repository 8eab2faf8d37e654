#include "rpc/server/internal.h"

#include "os/clock.h"
#include "rpc/server/caller.h"
#include "rpc/server/denial.h"
#include "rpc/server/in_process.h"
#include "rpc/server/large_reply.h"
#include "rpc/server/reply_buffer.h"
#include "rpc/transport/credentials.h"
#include "rpc/transport/grpc_release.h"

#include <grpc/byte_buffer_reader.h>
#include <grpc/support/alloc.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The response to a write takes the usual path below this size, unless many responses wait. */
#define LARGE_WRITE_BYTES_MIN MIB

/* A call's life:
 *
 *   FREE -- rpc__call_arm --> ARMED -- on_arrival --> OPEN -- rpc__call_answer --> ANSWERED
 *     ^                         |                     |  |                          ^   |
 *     |                         |                     |  +- rpc__call_return        |   |
 *     |                         |                     |        --> RETURNED --------+   |
 *     +--- shutdown ------------+-- rpc__call_detach -+------------------- on_away -----+
 *
 * Another thread's answer is sent by the queue's thread: gRPC would otherwise do its own work,
 * sending and receiving for everybody, on the loop. It is faster too, as the queue is woken once
 * for many answers.
 *
 * gRPC's own hand-over between threads would do; the phase also catches a call that is answered
 * twice, and lets the race detector see the hand-over. */
static void to_phase(struct rpc_call *call, enum rpc__phase from, enum rpc__phase to) {
    enum rpc__phase was = atomic_exchange_explicit(&call->phase, to, memory_order_acq_rel);
    CHECK(was == from);
}

void rpc__batch_start(grpc_call *call, const grpc_op *ops, size_t count, struct rpc__event *event) {
    rpc__hand_over(event);
    CHECK(grpc_call_start_batch(call, ops, count, event, NULL) == GRPC_CALL_OK);
}

/* ---- Arrival ------------------------------------------------------------------------------- */

static admission_client client_of(const struct rpc_call *call) {
    if (!call->endpoint->is_in_process)
        return rpc__connection_client(rpc__connection_of(call->grpc));
    char text[16] = "";
    (void)rpc__in_process_metadata(call, RPC_CLIENT_NUMBER, text, sizeof text - 1); /* or 0 */
    return (admission_client)strtoul(text, NULL, 10);
}

static void on_arrival(struct rpc__event *event, bool is_ok) {
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, event);
    to_phase(call, RPC__PHASE_ARMED, RPC__PHASE_OPEN);
    if (!is_ok) { /* the server is shutting down */
        rpc__queue_give_back(call->queue, call);
        return;
    }
    rpc__call_arm(call->queue, call->endpoint);
    call->has_arrived = true;
    atomic_fetch_add_explicit(&call->queue->open_calls, 1, memory_order_relaxed);
    atomic_store_explicit(&call->queue->called_at_ms, clock_ms(), memory_order_relaxed);
    call->route = rpc__route_find(call->queue->server, rpc__slice_bytes(&call->details.method));
    call->method = call->route->method;
    call->deadline = call->details.deadline;
    if (!call->endpoint->is_in_process) /* see endpoint.c */
        rpc__grpc_stop_deadline_timer(call->grpc);
    call->client = client_of(call);
    if (rpc__method_has_body(call->method)) {
        rpc__receive(call);
        return;
    }
    rpc__use_begin(call);
    rpc__call_begin(call);
}

void rpc__call_arm(struct rpc__queue *queue, struct rpc__endpoint *endpoint) {
    struct rpc_call *call = rpc__queue_take(queue);
    call->endpoint = endpoint;
    call->event.run = on_arrival;
    to_phase(call, RPC__PHASE_FREE, RPC__PHASE_ARMED);
    grpc_server *grpc = endpoint->shards[queue - queue->server->queues].grpc;
    CHECK(grpc_server_request_call(grpc, &call->grpc, &call->details, &call->metadata, queue->cq,
                                   queue->cq, &call->event) == GRPC_CALL_OK);
}

/* A message that came in several pieces becomes one, and the pieces go. */
static void join_pieces(struct rpc_call *call) {
    grpc_byte_buffer_reader reader;
    CHECK(grpc_byte_buffer_reader_init(&reader, call->payload) != 0);
    grpc_slice whole = grpc_byte_buffer_reader_readall(&reader);
    grpc_byte_buffer_reader_destroy(&reader);
    grpc_byte_buffer_destroy(call->payload);
    call->payload = grpc_raw_byte_buffer_create(&whole, 1);
    grpc_slice_unref(whole);
}

/* gRPC says "ipv4:10.0.0.1:4321", "ipv6:%5B::1%5D:4321" or "unix:PATH". Older releases have plain
 * brackets. */
void rpc__call_address(const struct rpc_call *call,
                       char ret_address[static NODE_CLIENT_BYTES_MAX]) {
    size_t len =
        rpc__in_process_metadata(call, RPC_CLIENT_HOST, ret_address, NODE_CLIENT_BYTES_MAX - 1);
    char *peer = len == 0 && call->grpc != NULL ? grpc_call_get_peer(call->grpc) : NULL;
    ret_address[len] = '\0';
    if (peer != NULL && strrchr(peer, ':') != NULL) {
        const char *host = strncmp(peer, "ipv", 3) == 0 ? peer + strlen("ipv4:") : peer;
        host += strncmp(host, "%5B", 3) == 0 ? 3 : *host == '[';
        *strrchr(peer, ':') = '\0';
        snprintf(ret_address, NODE_CLIENT_BYTES_MAX, "%s", host);
    }
    ret_address[strcspn(ret_address, "%]")] = '\0';
    gpr_free(peer);
}

size_t rpc__call_certificate_name(const struct rpc_call *call, uint8_t *name, size_t capacity) {
    if (call->endpoint == NULL || call->endpoint->is_in_process)
        return rpc__in_process_metadata(call, RPC_CLIENT_NAME, name, capacity);
    return rpc__credentials_common_name(call->grpc, name, capacity);
}

bool rpc__call_body(struct rpc_call *call, struct bytes *ret_body) {
    if (call->payload == NULL)
        return false;
    if (call->payload->data.raw.slice_buffer.count != 1)
        join_pieces(call);
    const grpc_slice *body = &call->payload->data.raw.slice_buffer.slices[0];
    *ret_body = bytes_of(GRPC_SLICE_START_PTR(*body), GRPC_SLICE_LENGTH(*body));
    return true;
}

grpc_slice rpc__call_message_ref(struct rpc_call *call) {
    struct bytes body;
    if (!rpc__call_body(call, &body))
        return grpc_empty_slice();
    return grpc_slice_ref(call->payload->data.raw.slice_buffer.slices[0]);
}

void *rpc_call_context(const struct rpc_call *call) {
    return call->queue->server->handlers.context;
}

struct rpc_server *rpc_call_server(const struct rpc_call *call) {
    return call->queue->server;
}

grpc_call *rpc__call_detach(struct rpc_call *call) {
    grpc_call *grpc = call->grpc;
    call->grpc = NULL;
    rpc__queue_give_back(call->queue, call);
    return grpc;
}

struct rpc_call *rpc__call_inside(struct rpc__queue *queue, struct rpc__route *route,
                                  struct rpc__caller *caller, grpc_slice message,
                                  rpc__on_answer *on_answer, void *asker) {
    struct rpc_call *call = rpc__queue_take(queue);
    to_phase(call, RPC__PHASE_FREE, RPC__PHASE_OPEN);
    call->route = route;
    call->method = route->method;
    call->caller = rpc__caller_ref(caller);
    call->payload = grpc_raw_byte_buffer_create(&message, 1);
    call->deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    call->on_answer = on_answer;
    call->asker = asker;
    rpc__use_begin(call);
    return call;
}

/* ---- Answer -------------------------------------------------------------------------------- */

static grpc_metadata applied_metadata(const struct rpc__answer *answer) {
    char text[RPC__APPLIED_BYTES];
    snprintf(text, sizeof text, "%" PRIx64 "-%" PRIx64 "-%" PRIx64, answer->cluster_id,
             answer->term, answer->index);
    return (grpc_metadata){.key = grpc_slice_from_static_string(RPC__APPLIED),
                           .value = grpc_slice_from_copied_string(text)};
}

grpc_op rpc__ending_init(struct rpc__ending *ending, struct rpc_server *server,
                         const struct rpc__answer *answer, bool names_leader) {
    *ending = (struct rpc__ending){.detail = grpc_empty_slice()};
    grpc_op op = {.op = GRPC_OP_SEND_STATUS_FROM_SERVER};
    op.data.send_status_from_server.status = answer->code;
    op.data.send_status_from_server.trailing_metadata = ending->trailer;
    size_t count = 0;
    grpc_slice leader = names_leader ? rpc__leader_ref(server) : grpc_empty_slice();
    if (!GRPC_SLICE_IS_EMPTY(leader))
        ending->trailer[count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string("phalanx-leader"),
                            .value = leader};
    if (answer->is_not_applied)
        ending->trailer[count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string("phalanx-outcome"),
                            .value = grpc_slice_from_static_string("not-applied")};
    if (answer->index != 0)
        ending->trailer[count++] = applied_metadata(answer);
    op.data.send_status_from_server.trailing_metadata_count = count;
    if (answer->detail != NULL) {
        ending->detail = grpc_slice_from_copied_string(answer->detail);
        op.data.send_status_from_server.status_details = &ending->detail;
    }
    return op;
}

void rpc__ending_close(struct rpc__ending *ending) {
    for (size_t i = 0; i < sizeof ending->trailer / sizeof ending->trailer[0]; i++)
        grpc_slice_unref(ending->trailer[i].value);
    grpc_slice_unref(ending->detail);
}

/* The answer is away, or its caller is gone: nobody needs the call any more. */
static void end(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    to_phase(call, RPC__PHASE_ANSWERED, RPC__PHASE_OPEN);
    if (call->is_counted)
        atomic_fetch_sub_explicit(&server->in_flight, 1, memory_order_relaxed);
    admission_release(&call->memory);
    call->is_away = true;
    if (!call->is_receiving)
        rpc__queue_give_back(call->queue, call);
}

static void on_away(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* a caller that is gone gets no other treatment */
    end(CONTAINER_OF(event, struct rpc_call, event));
}

static grpc_op close_op(struct rpc_call *call) {
    return (grpc_op){.op = GRPC_OP_RECV_CLOSE_ON_SERVER,
                     .data.recv_close_on_server.cancelled = &call->cancelled};
}

static void on_close(struct rpc__event *event, bool is_ok) {
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, received);
    (void)is_ok; /* before the answer, only a cancellation closes a call */
    CHECK(atomic_load(&call->awaits_close));
    atomic_store(&call->is_closed, true);
    call->is_receiving = false;
    if (call->is_away)
        rpc__queue_give_back(call->queue, call);
}

void rpc__call_await_close(struct rpc_call *call) {
    if (call->grpc == NULL || atomic_load(&call->awaits_close))
        return;
    const grpc_op op = close_op(call);
    call->is_receiving = true;
    call->received.run = on_close;
    atomic_store(&call->awaits_close, true);
    rpc__batch_start(call->grpc, &op, 1, &call->received);
}

static size_t answer_ops(struct rpc_call *call, const struct rpc__answer *answer, grpc_op *ops) {
    size_t count = 0;
    ops[count++] = (grpc_op){.op = GRPC_OP_SEND_INITIAL_METADATA};
    if (answer->has_body) {
        grpc_slice_buffer_add(&call->reply.data.raw.slice_buffer, answer->body);
        ops[count++] =
            (grpc_op){.op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = &call->reply};
    }
    if (!atomic_load(&call->awaits_close))
        ops[count++] = close_op(call);
    return count;
}

/* A client that does not read its response must not keep the memory of its request. */
static void release_request(struct rpc_call *call) {
    rpc__receipt_leave(call->queue, &call->receipt);
    if (call->message_bytes <= ADMISSION_EXEMPT_BYTES_MAX)
        return;
    grpc_byte_buffer_destroy(call->payload);
    free(call->request_memory);
    call->payload = NULL;
    call->request_memory = NULL;
    call->has_request = false;
}

/* The response to a JSON request may queue in the gateway, which evicts stalled clients itself. */
static void watch_for_stall(struct rpc_call *call) {
    grpc_call *grpc = call->origin != NULL ? call->origin->grpc : call->grpc;
    if (call->charge != NULL && grpc != NULL && !rpc__call_is_json(call))
        rpc__charge_watch(call->charge, grpc);
}

/* All in one batch. */
void rpc__call_send(struct rpc_call *call) {
    const struct rpc__answer *answer = &call->answer;
    rpc__use_end(call, answer);
    watch_for_stall(call);
    if (call->on_answer != NULL) {
        call->on_answer(call->asker, answer);
        end(call);
        return;
    }
    grpc_op ops[4];
    struct rpc__ending ending;
    size_t count = answer_ops(call, answer, ops);
    bool names_leader = rpc__api(call)->names_leader || answer->code != GRPC_STATUS_OK;
    ops[count++] = rpc__ending_init(&ending, call->queue->server, answer, names_leader);
    if (answer->code == GRPC_STATUS_PERMISSION_DENIED && !rpc_call_is_forwarded(call))
        rpc__denial_add_trailer(&ops[count - 1], call->caller);
    call->event.run = on_away;
    if (call->client != 0 && !call->endpoint->is_in_process)
        rpc__burst_join(&call->queue->burst, (int)admission_account(call->client));
    rpc__batch_start(call->grpc, ops, count, &call->event);
    rpc__ending_close(&ending);
    release_request(call);
}

size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results) {
    struct wire_writer counter = wire_counter();
    if (call->method->appender != NULL && results != NULL)
        call->method->appender->put_results(&counter, results);
    return counter.len;
}

static bool is_write(const struct rpc_call *call) {
    return call->has_request && kv_request_is_write(&call->request);
}

bool rpc_call_is_congested(const struct rpc_call *call) {
    return admission_level(call->queue->server->admission, ADMISSION_RESPONSES) >=
           ADMISSION_CONGESTED;
}

bool rpc__is_large_write(const struct rpc_call *call, size_t bytes) {
    return bytes > REPLY_SMALL_BYTES_MAX && is_write(call) &&
           (bytes >= LARGE_WRITE_BYTES_MIN || rpc_call_is_congested(call));
}

void rpc__answer_take_buffer(struct rpc_call *call, struct rpc__answer *answer,
                             struct rpc__reply_buffer *buffer) {
    answer->has_body = true;
    answer->charge = call->charge = rpc__charge_ref(buffer->charge);
    answer->body =
        rpc__reply_buffer_take(buffer,
                               call->grpc != NULL ? &call->reply.data.raw.slice_buffer : NULL);
}

/* The write has taken effect and its results are only borrowed, so its response cannot wait for
 * memory as that of a read does. */
static void charge_large_write(struct rpc_call *call, struct rpc__answer *answer, size_t bytes) {
    struct rpc__charge *charge =
        rpc__charge_new(call->queue->server->admission, ADMISSION_LISTS, call->client);
    struct rpc__reply_buffer buffer = {0};
    const grpc_slice head = answer->body;
    charge->is_of_write = true;
    bool is_reserved = admission_reserve_by_force(&charge->memory, bytes, clock_ms());
    rpc__charges_cancel_evicted();
    if (is_reserved)
        buffer = rpc__reply_buffer_new(charge, bytes);
    if (buffer.writer.data != NULL) {
        wire_put(&buffer.writer, GRPC_SLICE_START_PTR(head), GRPC_SLICE_LENGTH(head));
        if (answer->results != NULL)
            call->method->appender->put_results(&buffer.writer, answer->results);
        rpc__answer_take_buffer(call, answer, &buffer);
    } else {
        *answer =
            (struct rpc__answer){.code = GRPC_STATUS_ABORTED, .detail = RPC__RESPONSE_DROPPED};
    }
    grpc_slice_unref(head);
    rpc__charge_unref(charge);
}

/* Only a response that is not small, to a request that has changed nothing, can be refused. */
static void charge_encoded(struct rpc_call *call, struct rpc__answer *answer, size_t bytes) {
    struct admission *admission = call->queue->server->admission;
    admission_reservation_init(&call->memory, admission, ADMISSION_RESPONSES, call->client);
    if (bytes <= REPLY_SMALL_BYTES_MAX || is_write(call) || (call->method->flags & RPC__AUDITED))
        admission_resize(&call->memory, bytes);
    if (bytes == call->memory.bytes || admission_reserve(&call->memory, bytes, clock_ms()))
        return;
    admission_count_refusal(admission, ADMISSION_RESPONSES);
    grpc_slice_unref(answer->body);
    struct rpc__error error =
        rpc__api(call)->error_of(call->method, STATUS_OVERLOAD, KV_PROBLEM_NONE,
                                 "too many responses are waiting for slow clients");
    *answer =
        (struct rpc__answer){.code = error.code, .detail = error.detail, .is_not_applied = true};
}

/* A link sends a copy of a large read's response, which outlasts its charge. */
static void charge_body(struct rpc_call *call, struct rpc__answer *answer) {
    size_t bytes = GRPC_SLICE_LENGTH(answer->body) + rpc__appended_bytes(call, answer->results);
    if (answer->results != NULL || rpc__is_large_write(call, bytes))
        charge_large_write(call, answer, bytes);
    else if (answer->charge == NULL || (call->grpc == NULL && call->origin == NULL))
        charge_encoded(call, answer, bytes);
}

void rpc__call_respond(struct rpc_call *call, const struct rpc__answer *answer) {
    call->answer = *answer;
    if (answer->has_body)
        charge_body(call, &call->answer);
    if (call->answer.detail != NULL)
        call->answer.detail = rpc__call_keep_detail(call, call->answer.detail);
    to_phase(call, RPC__PHASE_OPEN, RPC__PHASE_RETURNED);
    if (rpc__queue_is_own(call->queue) && !call->queue->is_pausing)
        rpc__call_answer_returned(call);
    else
        rpc__queue_return(call->queue, call);
}

void rpc__call_answer_returned(struct rpc_call *call) {
    to_phase(call, RPC__PHASE_RETURNED, RPC__PHASE_ANSWERED);
    if (!rpc__timeout_delay(call) && !rpc__response_hold(call))
        rpc__call_send(call);
}

const char *rpc__call_keep_detail(struct rpc_call *call, const char *detail) {
    char *copy = strdup(detail);
    CHECK(copy != NULL);
    free(call->detail);
    call->detail = copy;
    return copy;
}

void rpc__call_refuse(struct rpc_call *call, grpc_status_code code, const char *detail) {
    rpc__call_respond(call, &(struct rpc__answer){.code = code,
                                                  .detail = detail,
                                                  .is_not_applied = true});
}

void rpc__call_refuse_status(struct rpc_call *call, enum status status, const char *detail) {
    struct rpc__error error =
        rpc__api(call)->error_of(call->method, status, KV_PROBLEM_NONE, detail);
    rpc__call_refuse(call, error.code, error.detail);
}

bool rpc__refuse_if_draining(struct rpc_call *call) {
    if (!atomic_load_explicit(&call->queue->server->is_draining, memory_order_relaxed))
        return false;
    rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE, rpc__api(call)->stopping);
    return true;
}

bool rpc__call_agent_is(const struct rpc_call *call, const char *prefix) {
    struct bytes agent = rpc__metadata_find(&call->metadata, "user-agent");
    return agent.len >= strlen(prefix) && memcmp(agent.data, prefix, strlen(prefix)) == 0;
}

bool rpc__call_needs_leader(const struct rpc_call *call) {
    return bytes_equal(rpc__metadata_find(&call->metadata, "hasleader"), bytes_of_text("true"));
}
