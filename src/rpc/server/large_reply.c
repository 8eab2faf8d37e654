#include "rpc/server/large_reply.h"

#include "base/arena.h"
#include "os/clock.h"
#include "rpc/server/caller.h"
#include "rpc/server/denial.h"
#include "rpc/server/finish.h"
#include "rpc/server/reply_buffer.h"
#include "rpc/server/response_memory.h"
#include "rpc/server/send.h"
#include "rpc/transport/connections.h"

#include <stdio.h>

/* A response that becomes JSON, or part of another message, is copied on its way. */
#define RELAYED_COPIES 4

/* Protocol Buffers cannot be longer. */
#define RESPONSE_BYTES_MAX ((size_t)INT32_MAX)

/* The longest that a large read waits and runs, whatever its deadline says. */
#define WAIT_MS_MAX 300000

/* A large read waits up to YIELD_MS_MAX while its client has over YIELD_BYTES of unsent pages. A
 * running read counts as RUNNING_BYTES, because it reserves memory only once it knows its size. */
#define YIELD_MS_MAX 1000
#define YIELD_BYTES (6 * MIB)
#define RECEIVING_MS 100 /* a client whose socket has been idle for longer is not waited for */
#define RUNNING_BYTES (4 * MIB)

/* After a shorter wait for memory, a request still has its place, which slows its client down. */
#define LATE_MS 750

/* Values that just fit the limit are served with their keys and encoding. */
#define EXCESS_BYTES_MAX (2 * MIB)

/* A response that waits asks for this part more, as the data may grow meanwhile. */
#define MARGIN_PART 32

/* One run. The output's statuses: STATUS_BUSY, it has to wait; STATUS_ABORTED, `error` is set. */
struct building {
    struct rpc_large_reply *reply;
    const struct rpc__appender *appender; /* NULL: the items are collected and encoded together */
    const atomic_bool *is_stopping;
    size_t held_bytes;
    struct rpc__reply_buffer buffer;
    struct rpc__error error;
    struct arena memory;
    struct kv_collector items;
};

/* ---- Before it runs -------------------------------------------------------------------------- */

static bool is_relayed(const struct rpc_call *call) {
    if (call->grpc == NULL)
        return call->request.page_bytes == 0;
    return call->endpoint->is_in_process || rpc_call_is_forwarded(call);
}

void rpc_large_reply_init(struct rpc_large_reply *reply, struct rpc_call *call, bool is_local) {
    int32_t left_ms = rpc__ms_until(call->deadline);
    uint64_t wait_ms = least(left_ms > 0 ? (uint64_t)left_ms : 0, WAIT_MS_MAX);
    call->is_for_leader = call->is_for_leader && !is_local;
    rpc__call_await_close(call);
    struct rpc__charge *charge =
        rpc__charge_new(call->queue->server->admission, ADMISSION_PAGES, call->client);
    *reply = (struct rpc_large_reply){
        .call = call,
        .client = call->client,
        .deadline_at_ms = clock_ms() + wait_ms,
        /* A stream has one page under way at a time. */
        .yields_until_ms = call->grpc != NULL ? clock_ms() + least(wait_ms / 4, YIELD_MS_MAX) : 0,
        .memory = &charge->memory,
        .charge = charge,
        .copies = is_relayed(call) ? RELAYED_COPIES : 1,
    };
}

bool rpc_large_reply_is_wanted(const struct rpc_large_reply *reply, uint64_t now_ms) {
    const struct rpc__origin *origin = reply->call->origin;
    return now_ms < reply->deadline_at_ms && !atomic_load(&reply->call->is_closed) &&
           (origin == NULL || atomic_load(&origin->grpc) != NULL);
}

bool rpc_large_reply_yields(const struct rpc_large_reply *reply, size_t running_count,
                            uint64_t now_ms) {
    if (now_ms >= reply->yields_until_ms)
        return false;
    size_t bytes = admission_used_by(reply->memory->admission, ADMISSION_PAGES, reply->client);
    return bytes > 0 && bytes + running_count * RUNNING_BYTES > YIELD_BYTES &&
           rpc__connection_progress_at_ms(reply->client, ADMISSION_TO_CLIENT, now_ms) >
               now_ms - RECEIVING_MS;
}

bool rpc_large_reply_step_aside(struct rpc_large_reply *reply, uint64_t now_ms) {
    struct admission *admission = reply->memory->admission;
    struct admission_ticket *ticket = &reply->call->receipt.ticket;
    if (ticket->place != ADMISSION_ADMITTED || now_ms < reply->memory->waits_since_ms + LATE_MS)
        return true;
    if (admission_gate_step_aside(&reply->call->queue->receipts.gate, ticket) ||
        ticket->memory.class == ADMISSION_BULK_REQUESTS ||
        admission_level(admission, ADMISSION_SMALL_REQUESTS) < ADMISSION_CONGESTED)
        return true;
    admission_count_refusal(admission, ADMISSION_SLOW_REQUESTS);
    return false;
}

enum status rpc_large_reply_resume_write(struct rpc_large_reply *reply) {
    struct rpc_call *call = reply->call;
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    uint64_t left_ms = reply->deadline_at_ms - least(reply->deadline_at_ms, clock_ms());
    admission_move(&call->memory, reply->memory->class, reply->memory->bytes);
    return handlers->on_request(handlers->context, call, &call->request,
                                least(rpc__call_wait_ms(call), left_ms));
}

void rpc_large_reply_close(struct rpc_large_reply *reply) {
    rpc__charge_unref(reply->charge);
}

/* ---- Memory ---------------------------------------------------------------------------------- */

static enum status refuse_too_large(struct building *b, size_t bytes, size_t limit) {
    char text[256];
    struct admission *admission = b->reply->call->queue->server->admission;
    bool is_reduced =
        admission_limit(admission, ADMISSION_LISTS) < admission_maximum(admission, ADMISSION_LISTS);
    admission_count_refusal(admission, ADMISSION_LISTS);
    const char *reason = limit == RESPONSE_BYTES_MAX ? "the largest gRPC message"
                         : is_reduced ? "what open connections and streams leave of MEMORY_MB"
                         : b->reply->copies == 1 ? "half of MEMORY_MB"
                                                 : "an eighth of MEMORY_MB when it is relayed";
    (void)snprintf(text, sizeof text,
                   "the response needs %zu MiB and the limit is %zu MiB (%s): use paging with a "
                   "limit%s",
                   (bytes + MIB - 1) / MIB, limit / MIB, reason,
                   b->reply->copies == 1 ? ", or RangeStream" : "");
    /* The follower retries the read, and serves it locally once it has caught up. Lease reads are
     * excluded, because only the leader serves them. */
    bool is_temporary = rpc_call_is_forwarded(b->reply->call) &&
                        b->reply->call->request.operation != KV_LEASE_READ &&
                        bytes <= limit * RELAYED_COPIES;
    b->error =
        (struct rpc__error){is_temporary ? GRPC_STATUS_UNAVAILABLE : GRPC_STATUS_RESOURCE_EXHAUSTED,
                            rpc__call_keep_detail(b->reply->call, text)};
    return STATUS_ABORTED;
}

static enum status reserve(struct building *b, size_t response_bytes) {
    struct rpc_large_reply *reply = b->reply;
    size_t list_max = admission_limit(reply->memory->admission, ADMISSION_LISTS);
    size_t bytes_max = list_max > ADMISSION_PAGE_BYTES_MAX ? list_max : ADMISSION_PAGE_BYTES_MAX;
    size_t limit = least(bytes_max / reply->copies, RESPONSE_BYTES_MAX);
    size_t bytes = response_bytes + b->held_bytes / reply->copies; /* held bytes are not copied */
    if (bytes > least(limit + EXCESS_BYTES_MAX, RESPONSE_BYTES_MAX))
        return refuse_too_large(b, bytes, limit);
    bytes = least(bytes * reply->copies, bytes_max);
    enum admission_class class = rpc_large_reply_class(reply->call, bytes);
    if (bytes > reply->memory->bytes && class != reply->memory->class)
        admission_move(reply->memory, class, 0);
    if (bytes <= REPLY_SMALL_BYTES_MAX || admission_reserve(reply->memory, bytes, clock_ms()))
        return STATUS_OK;
    if (bytes <= ADMISSION_PASSING_BYTES_MAX * reply->copies &&
        admission_pass(reply->memory, bytes))
        return STATUS_OK;
    reply->needed_bytes = least(bytes + bytes / MARGIN_PART, bytes_max);
    return STATUS_BUSY;
}

/* Encodes the response into a buffer that has space for `more_bytes`. */
static enum status open_buffer(struct building *b, const struct kv_response *response,
                               size_t more_bytes) {
    grpc_slice head;
    b->error = rpc__api(b->reply->call)->encode(b->reply->call, response, &head);
    if (b->error.code != GRPC_STATUS_OK)
        return STATUS_ABORTED;
    struct bytes bytes = rpc__slice_bytes(&head);
    enum status status = reserve(b, bytes.len + more_bytes);
    if (status == STATUS_OK) {
        b->buffer = rpc__reply_buffer_new(b->reply->charge, bytes.len + more_bytes);
        wire_put(&b->buffer.writer, bytes.data, bytes.len);
        status = b->buffer.writer.data != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    }
    grpc_slice_unref(head);
    return status;
}

/* ---- The pin's output ------------------------------------------------------------------------ */

static enum status on_check(void *context) {
    struct building *b = context;
    if (!atomic_load(b->is_stopping))
        return rpc_large_reply_is_wanted(b->reply, clock_ms()) ? STATUS_OK : STATUS_TIMEOUT;
    b->error = (struct rpc__error){GRPC_STATUS_UNAVAILABLE, rpc__api(b->reply->call)->stopping};
    return STATUS_ABORTED;
}

static enum status on_reserve(void *context, size_t bytes) {
    struct building *b = context;
    b->held_bytes = bytes;
    return reserve(b, 0);
}

static enum status on_begin(void *context, const struct kv_response *response, size_t bytes) {
    struct building *b = context;
    if (b->appender != NULL)
        return open_buffer(b, response, bytes);
    enum status status = reserve(b, bytes);
    return status == STATUS_OK ? kv_collector_init(&b->items, &b->memory, bytes) : status;
}

static void append_item(void *context, const struct kv_item *item) {
    struct building *b = context;
    b->appender->put_item(&b->buffer.writer, item);
}

static size_t collected_bytes(const struct kv_item *item) {
    return sizeof *item + item->key.len + item->value.len;
}

static void collect_item(void *context, const struct kv_item *item) {
    struct building *b = context;
    kv_collector_add(&b->items, item, collected_bytes(item));
}

/* ---- Running --------------------------------------------------------------------------------- */

static enum status encode_txn(struct building *b, struct kv_response response) {
    const struct kv_result result = response.result;
    struct wire_writer counter = wire_counter();
    b->appender->put_results(&counter, &result);
    response.result.result_count = 0;
    enum status status = open_buffer(b, &response, counter.len);
    if (status == STATUS_OK)
        b->appender->put_results(&b->buffer.writer, &result);
    return status;
}

/* Encodes what has not gone through the appender. Items fill their buffer exactly, unless the key
 * index disagrees with the versions. */
static enum status complete(struct building *b, struct kv_response *response) {
    if (b->buffer.writer.data != NULL)
        return b->buffer.writer.has_failed || b->buffer.writer.len < b->buffer.writer.capacity
                   ? STATUS_CORRUPT
                   : STATUS_OK;
    if (b->appender != NULL)
        return encode_txn(b, *response);
    enum status status = kv_collector_finish(&b->items, &response->result);
    return status == STATUS_OK ? open_buffer(b, response, 0) : status;
}

static void send_buffer(struct building *b) {
    struct rpc_call *call = b->reply->call;
    struct rpc__answer answer = {0};
    struct admission_reservation *memory = b->reply->memory;
    admission_resize(memory, least(memory->bytes, b->buffer.writer.len * b->reply->copies));
    rpc__answer_take_buffer(call, &answer, &b->buffer);
    rpc__call_respond(call, &answer);
}

static void send_error(struct building *b, const struct kv_response *response) {
    struct rpc_call *call = b->reply->call;
    const struct rpc__api *api = rpc__api(call);
    struct rpc__error error = b->error;
    if (response->status == STATUS_CORRUPT) /* another node has a valid copy */
        error = api->error_of(call->method, STATUS_UNAVAILABLE, KV_PROBLEM_NONE,
                              "this node's state is corrupt");
    else if (error.code == GRPC_STATUS_OK)
        error = api->error_of(call->method, response->status, response->problem, response->detail);
    error.detail = rpc__denial_detail(call, error);
    rpc__call_fail(call, error);
}

bool rpc_large_reply_run(struct rpc_large_reply *reply, struct kv_pin *pin,
                         const atomic_bool *is_stopping) {
    const struct rpc__appender *appender = reply->call->method->appender;
    struct building b = {.reply = reply, .appender = appender, .is_stopping = is_stopping};
    const struct kv_output output = {
        .context = &b,
        .check = on_check,
        .measure = appender != NULL ? appender->item_bytes : collected_bytes,
        .reserve = on_reserve,
        .begin = on_begin,
        .add = appender != NULL ? append_item : collect_item,
    };
    struct kv_response response = {.status = STATUS_INVALID, .problem = KV_PROBLEM_LOGIN_ENDED};
    const struct kv_response *refusal = rpc__stale_read_refusal(reply->call);
    if (refusal != NULL)
        response = *refusal;
    else if (!rpc__call_has_lost_login(reply->call))
        kv_pin_read(pin, &output, &response);
    if (response.status == STATUS_OK)
        response.status = complete(&b, &response);
    if (response.status != STATUS_OK && response.status != STATUS_BUSY)
        send_error(&b, &response);
    /* The items go before their reservation does, or the next read would add its own to them. */
    kv_pin_free_response(pin);
    arena_close(&b.memory);
    if (response.status == STATUS_OK)
        send_buffer(&b);
    else if (response.status == STATUS_BUSY)
        admission_release(reply->memory);
    rpc__reply_buffer_free(&b.buffer);
    return response.status != STATUS_BUSY;
}
