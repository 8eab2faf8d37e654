/* Messages on their way in, through the queue's gate (admission/gate.h).
 *
 * gRPC asks a client for all of a message once somebody wants to receive it; until then the client
 * may send no more than a window. So a message is asked for only when it is admitted, and clients
 * wait instead of failing.
 *
 * A sender that is slow or silent must not keep others waiting. A stream may be silent for ever, so
 * it soon stops being counted. A call first leaves the class of small requests, and is then
 * refused. */
#include "rpc/server/receipt.h"

#include "os/clock.h"
#include "rpc/server/call.h"
#include "rpc/transport/connections.h"

#define TICK_MS 50
#define LATE_TICKS 2
#define LATE_BULK_TICKS 15     /* for a message that may be large */
#define LONG_TURN_TICKS_MAX 40 /* of all new streams together, until nobody waits */
#define REFUSAL_TICKS (ADMISSION_STALL_MS / TICK_MS)

/* More than a TLS handshake and headers take, and less than a bulk message may send unasked. */
#define BEGUN_BYTES_MIN (ADMISSION_WINDOW_BYTES_MIN / 2)

static struct admission *admission_of(const struct rpc__queue *queue) {
    return queue->server->admission;
}

/* ---- Receipts -------------------------------------------------------------------------------- */

static void start_ticking(struct rpc__queue *queue) {
    if (!queue->receipts.tick.is_set)
        rpc__timer_set(queue, &queue->receipts.tick, TICK_MS);
}

void rpc__receipt_set_timed(struct rpc__queue *queue, struct rpc__receipt *receipt, bool is_timed) {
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

/* Defers admission, because the caller may be in the middle of another call. */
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

/* False: the message has to wait for admission. */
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
    admit_later(queue);
}

void rpc__receipt_leave(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    if (receipt->ticket.place == ADMISSION_OUTSIDE)
        return;
    rpc__receipt_set_timed(queue, receipt, false);
    receipt->waited_ms = 0;
    admission_gate_leave(&queue->receipts.gate, &receipt->ticket);
    admit_later(queue);
}

bool rpc__receipt_may_wait(const struct rpc_call *call) {
    struct rpc__receipt receipt = {0};
    describe(&receipt, call->queue->server, call->route, call->client, ADMISSION_SIZE_UNKNOWN);
    return admission_gate_may_wait(&call->queue->receipts.gate, &receipt.ticket);
}

void rpc__receipt_enter(struct rpc_call *call, size_t bytes,
                        void (*on_admitted)(struct rpc__receipt *receipt)) {
    describe(&call->receipt, call->queue->server, call->route, call->client, bytes);
    call->receipt.on_admitted = on_admitted;
    enter(call->queue, &call->receipt);
}

void rpc__receive_part(struct rpc_call *call, size_t bytes) {
    struct admission_ticket *ticket = &call->receipt.ticket;
    call->message_bytes = bytes;
    describe(&call->receipt, call->queue->server, call->route, call->client, bytes);
    admission_gate_enter_part(&call->queue->receipts.gate, ticket,
                              call->origin != NULL ? call->origin->message : ticket);
}

/* ---- Streams --------------------------------------------------------------------------------- */

/* A stream that sends small messages is not counted while it is silent. */
static void hold_turn(struct rpc__turn *turn) {
    if (turn->receipt.ticket.lane == ADMISSION_LANE_SMALL) {
        rpc__receipt_leave(turn->queue, &turn->receipt);
    } else {
        rpc__receipt_set_timed(turn->queue, &turn->receipt, true);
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
    receipt->on_admitted = begin_turn;
    if (receipt->ticket.is_small_method || route->method->access == RPC__FOR_NODES)
        turn->run(turn);
    else
        enter(turn->queue, receipt);
}

/* ---- Slow senders ---------------------------------------------------------------------------- */

/* Many new streams never send anything, so their turn is short. One that has begun a bulk message
 * keeps its turn, or the gate would ask for more messages than can wait in memory. These long turns
 * delay other new clients, so their total time is limited, and one that expires uses it up.
 * Returns whether the stream is in a long turn. */
static bool age_stream(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    const struct admission_ticket *ticket = &receipt->ticket;
    bool is_bulk = ticket->lane == ADMISSION_LANE_BULK;
    if (++receipt->ticks < (is_bulk ? LATE_BULK_TICKS : LATE_TICKS))
        return false;
    if (!is_bulk && queue->receipts.long_turn_ticks < LONG_TURN_TICKS_MAX &&
        rpc__connection_undelivered_bytes(ticket->entry.client) >= BEGUN_BYTES_MIN) {
        if (receipt->ticks < LATE_BULK_TICKS)
            return true;
        queue->receipts.long_turn_ticks = LONG_TURN_TICKS_MAX;
    }
    rpc__receipt_leave(queue, receipt);
    return false;
}

static void age_call(struct rpc__queue *queue, struct rpc__receipt *receipt) {
    unsigned late_ticks = receipt->ticket.lane == ADMISSION_LANE_NEW ? LATE_BULK_TICKS : LATE_TICKS;
    if (++receipt->ticks == late_ticks && receipt->ticket.class == ADMISSION_SMALL_REQUESTS)
        admission_gate_demote(&queue->receipts.gate, &receipt->ticket);
    if (receipt->ticks == REFUSAL_TICKS)
        receipt->on_stalled(receipt);
}

static void on_tick(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, receipts.tick);
    bool has_waiting = admission_gate_has_waiting(&queue->receipts.gate);
    bool has_streams = false;
    bool has_long_turn = false;
    struct rpc__receipt *next = LIST_FIRST(&queue->receipts.timed);
    while (next != NULL) {
        struct rpc__receipt *receipt = next;
        next = LIST_NEXT(receipt, link);
        has_streams = has_streams || receipt->on_stalled == NULL;
        if (receipt->on_stalled == NULL)
            has_long_turn |= age_stream(queue, receipt);
        else if (has_waiting)
            age_call(queue, receipt);
    }
    queue->receipts.long_turn_ticks =
        has_waiting ? queue->receipts.long_turn_ticks + has_long_turn : 0;
    if (has_waiting || has_streams)
        start_ticking(queue);
    admit_later(queue);
}

void rpc__receipts_init(struct rpc__queue *queue) {
    admission_gate_init(&queue->receipts.gate, admission_of(queue), queue->server->queue_count);
    queue->receipts.admit.run = on_admit;
    queue->receipts.tick.run = on_tick;
}
