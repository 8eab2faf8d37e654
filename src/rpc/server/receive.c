/* Messages on their way in, through the queue's gate (admission/gate.h).
 *
 * gRPC asks a client for all of a message once somebody wants to receive it; until then the client
 * may send no more than a window. So a message is asked for only when it is admitted, and clients
 * wait instead of failing.
 *
 * A sender that is slow or silent must not keep others waiting. A stream may be silent for ever, so
 * it soon stops being counted. A call first leaves the class of small requests, and is then
 * refused. */
#include "os/clock.h"
#include "rpc/server/caller.h"
#include "rpc/server/in_process.h"

#define TICK_MS 50
#define LATE_TICKS 2
#define LATE_BULK_TICKS 15 /* for a message that may be large */
#define REFUSAL_TICKS (ADMISSION_STALL_MS / TICK_MS)

static struct admission *admission_of(const struct rpc__queue *queue) {
    return queue->server->admission;
}

/* ---- Receipts -------------------------------------------------------------------------------- */

static void start_ticking(struct rpc__queue *queue) {
    if (!queue->receipts.tick.is_set)
        rpc__timer_set(queue, &queue->receipts.tick, TICK_MS);
}

static void set_timed(struct rpc__queue *queue, struct rpc__receipt *receipt, bool is_timed) {
    if (receipt->is_timed)
        LIST_REMOVE(receipt, link);
    if (is_timed)
        LIST_INSERT_HEAD(&queue->receipts.timed, receipt, link);
    receipt->is_timed = is_timed;
    receipt->ticks = 0;
}

static void on_admit(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, receipts.admit);
    struct admission_ticket *ticket;
    while ((ticket = admission_gate_next(&queue->receipts.gate)) != NULL) {
        struct rpc__receipt *receipt = CONTAINER_OF(ticket, struct rpc__receipt, ticket);
        receipt->waited_ms = clock_ms() - receipt->waits_since_ms;
        admission_count_wait(admission_of(queue), ticket->class, receipt->waited_ms);
        receipt->on_admitted(receipt);
        queue->unsettled++;
    }
    queue->receipts.is_admitting = false;
}

/* Not at once, as the caller may be in the middle of another call. */
static void admit_later(struct rpc__queue *queue) {
    struct rpc__receipts *receipts = &queue->receipts;
    if (receipts->is_admitting || !admission_gate_has_waiting(&receipts->gate))
        return;
    receipts->is_admitting = true;
    rpc__queue_run_later(queue, &receipts->admit);
}

static void describe(struct rpc__receipt *receipt, const struct rpc_server *server,
                     const struct rpc__route *route, admission_client client, size_t bytes) {
    receipt->ticket.entry.client = client;
    receipt->ticket.method = (uint32_t)(route - server->routes);
    receipt->ticket.is_small_method = route->bytes_max <= ADMISSION_SMALL_BYTES_MAX;
    receipt->ticket.message_bytes = bytes;
}

/* False: it waits. */
static bool try_to_enter(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    if (admission_gate_enter(&queue->receipts.gate, &receipt->ticket))
        return true;
    receipt->waits_since_ms = clock_ms();
    start_ticking(queue);
    return false;
}

static void enter(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    if (try_to_enter(queue, receipt))
        receipt->on_admitted(receipt);
}

void rpc__receipt_arrive(struct rpc__queue *queue, struct rpc__receipt *receipt, size_t bytes) {
    admission_gate_arrive(&queue->receipts.gate, &receipt->ticket, bytes);
    rpc__connection_delivered(receipt->ticket.entry.client, bytes);
    admit_later(queue);
}

void rpc__receipt_leave(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    if (receipt->ticket.place == ADMISSION_OUTSIDE)
        return;
    set_timed(queue, receipt, false);
    receipt->waited_ms = 0;
    admission_gate_leave(&queue->receipts.gate, &receipt->ticket);
    admit_later(queue);
}

/* ---- Calls ----------------------------------------------------------------------------------- */

static void on_message(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* without a message the method says so */
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, received);
    call->is_receiving = false;
    if (call->is_given_up) {
        if (call->is_away)
            rpc__queue_give_back(call->queue, call);
        return;
    }
    call->message_bytes = call->payload != NULL ? grpc_byte_buffer_length(call->payload) : 0;
    set_timed(call->queue, &call->receipt, false);
    rpc__receipt_arrive(call->queue, &call->receipt, call->message_bytes);
    rpc__use_begin(call);
    rpc__call_begin(call);
}

static void start_receiving(struct rpc__receipt *receipt) {
    struct rpc_call *call = CONTAINER_OF(receipt, struct rpc_call, receipt);
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &call->payload};
    set_timed(call->queue, receipt, true);
    call->is_receiving = true;
    call->received.run = on_message;
    rpc__batch_start(call->grpc, &op, 1, &call->received);
}

static void enter_call(struct rpc_call *call, size_t bytes,
                       void (*on_admitted)(struct rpc__receipt *receipt)) {
    describe(&call->receipt, call->queue->server, call->route, call->client, bytes);
    call->receipt.on_admitted = on_admitted;
    enter(call->queue, &call->receipt);
}

void rpc__receive(struct rpc_call *call) {
    enter_call(call, ADMISSION_SIZE_UNKNOWN, start_receiving);
}

/* With the answer, its message comes to an end without having come; the call is given back after
 * both. */
static void give_up(struct rpc_call *call) {
    admission_count_refusal(admission_of(call->queue), ADMISSION_BULK_REQUESTS);
    call->is_given_up = true;
    rpc__use_begin(call);
    rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED,
                     "the message arrived too slowly while other requests were waiting");
}

void rpc__receive_part(struct rpc_call *call, size_t bytes) {
    struct admission_ticket *ticket = &call->receipt.ticket;
    call->message_bytes = bytes;
    describe(&call->receipt, call->queue->server, call->route, call->client, bytes);
    admission_gate_enter_part(&call->queue->receipts.gate, ticket,
                              call->origin != NULL ? call->origin->message : ticket);
}

static void begin_forwarded(struct rpc__receipt *receipt) {
    struct rpc_call *call = CONTAINER_OF(receipt, struct rpc_call, receipt);
    admission_release(&call->memory);
    call->begun = gpr_now(GPR_CLOCK_MONOTONIC);
    call->on_admitted(call);
}

/* The follower's own gate bounds its small requests, so they are never refused here. */
bool rpc__receive_forwarded(struct rpc_call *call, rpc__handler *on_admitted) {
    struct admission *admission = admission_of(call->queue);
    size_t bytes = call->message_bytes;
    admission_reservation_init(&call->memory, admission, ADMISSION_FORWARDED, call->client);
    if (bytes <= ADMISSION_SMALL_BYTES_MAX) {
        admission_resize(&call->memory, bytes);
    } else if (!admission_reserve(&call->memory, bytes, clock_ms())) {
        admission_count_refusal(admission, ADMISSION_FORWARDED);
        return false;
    }
    call->on_admitted = on_admitted;
    enter_call(call, bytes, begin_forwarded);
    return true;
}

/* ---- Streams --------------------------------------------------------------------------------- */

/* A stream that sends small messages is not counted while it is silent. */
static void hold_turn(struct rpc__turn *turn) {
    if (turn->receipt.ticket.lane == ADMISSION_LANE_SMALL) {
        rpc__receipt_leave(turn->queue, &turn->receipt);
    } else {
        set_timed(turn->queue, &turn->receipt, true);
        start_ticking(turn->queue);
    }
}

static void begin_turn(struct rpc__receipt *receipt) {
    struct rpc__turn *turn = CONTAINER_OF(receipt, struct rpc__turn, receipt);
    hold_turn(turn);
    turn->run(turn);
}

bool rpc__turn_take_again(struct rpc__turn *turn) {
    if (!try_to_enter(turn->queue, &turn->receipt))
        return false;
    hold_turn(turn);
    return true;
}

void rpc__turn_take(struct rpc__turn *turn, const struct rpc__route *route,
                    admission_client client) {
    struct rpc__receipt *receipt = &turn->receipt;
    rpc__receipt_leave(turn->queue, receipt);
    describe(receipt, turn->queue->server, route, client, ADMISSION_SIZE_UNKNOWN);
    receipt->is_of_stream = true;
    receipt->on_admitted = begin_turn;
    if (receipt->ticket.is_small_method || route->method->access == RPC__FOR_NODES)
        turn->run(turn);
    else
        enter(turn->queue, receipt);
}

/* ---- Slow senders ---------------------------------------------------------------------------- */

/* Many new streams never send anything. */
static void age_stream(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    bool is_bulk = receipt->ticket.lane == ADMISSION_LANE_BULK;
    if (++receipt->ticks >= (is_bulk ? LATE_BULK_TICKS : LATE_TICKS))
        rpc__receipt_leave(queue, receipt);
}

static void age_call(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    unsigned late_ticks = receipt->ticket.lane == ADMISSION_LANE_NEW ? LATE_BULK_TICKS : LATE_TICKS;
    if (++receipt->ticks == late_ticks && receipt->ticket.class == ADMISSION_SMALL_REQUESTS)
        admission_gate_demote(&queue->receipts.gate, &receipt->ticket);
    /* The gateway has all of a JSON request before it calls, so such a delay is the server's. */
    struct rpc_call *call = CONTAINER_OF(receipt, struct rpc_call, receipt);
    if (receipt->ticks == REFUSAL_TICKS && !rpc__call_is_json(call))
        give_up(call);
}

static void on_tick(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, receipts.tick);
    bool has_waiting = admission_gate_has_waiting(&queue->receipts.gate);
    bool has_streams = false;
    struct rpc__receipt *next = LIST_FIRST(&queue->receipts.timed);
    while (next != NULL) {
        struct rpc__receipt *receipt = next;
        next = LIST_NEXT(receipt, link);
        has_streams = has_streams || receipt->is_of_stream;
        if (receipt->is_of_stream)
            age_stream(queue, receipt);
        else if (has_waiting)
            age_call(queue, receipt);
    }
    if (has_waiting || has_streams)
        start_ticking(queue);
    admit_later(queue);
}

void rpc__receipts_init(struct rpc__queue *queue) {
    admission_gate_init(&queue->receipts.gate, admission_of(queue), queue->server->queue_count);
    queue->receipts.admit.run = on_admit;
    queue->receipts.tick.run = on_tick;
}
