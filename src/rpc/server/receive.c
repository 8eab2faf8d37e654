/* The messages of calls on their way in, as many at a time as there is memory for.
 *
 *   arrived -- rpc__receive --> waiting --> receiving -- its message is here --> on_call()
 *
 * gRPC asks a client for all of a message once somebody wants to receive it; until then the client
 * may send no more than a window. So a call that waits costs a window, one that receives counts as
 * a large value, and one that is being worked on as much as its message has. What does not fit
 * together waits, and the clients with it.
 *
 * Somebody who sends slowly, or nothing, keeps others waiting. While they wait, he has a moment. */
#include "rpc/server/caller.h"

/* How long a message may take while others wait. */
#define SLOW_MS 2000

/* What one that is not here yet counts as. */
#define EXPECTED_BYTES (1 * MIB)

static bool has_room(const struct rpc__receipts *receipts) {
    return receipts->receiving_count * EXPECTED_BYTES + receipts->held_bytes < receipts->bytes_max;
}

static void on_message(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* without a message the method says so */
    struct rpc_call *call = CONTAINER_OF(event, struct rpc_call, received);
    struct rpc__queue *queue = call->queue;
    struct rpc__receipts *receipts = &queue->receipts;
    call->is_receiving = false;
    if (call->is_given_up) {
        if (call->is_away)
            rpc__queue_give_back(queue, call);
        return;
    }
    TAILQ_REMOVE(&receipts->receiving, call, receipt);
    receipts->receiving_count--;
    call->held_bytes = call->payload != NULL ? grpc_byte_buffer_length(call->payload) : 0;
    receipts->held_bytes += call->held_bytes;
    rpc__receive_next(queue);
    rpc__use_begin(call);
    rpc__call_begin(call);
}

static void start(struct rpc_call *call) {
    struct rpc__receipts *receipts = &call->queue->receipts;
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &call->payload};
    TAILQ_INSERT_TAIL(&receipts->receiving, call, receipt);
    receipts->receiving_count++;
    call->is_late = false;
    call->is_receiving = true;
    call->received.run = on_message;
    rpc__batch_start(call->grpc, &op, 1, &call->received);
}

/* With the answer, its message comes to an end without having come; the call is given back after
 * both. */
static void give_up(struct rpc_call *call) {
    struct rpc__receipts *receipts = &call->queue->receipts;
    TAILQ_REMOVE(&receipts->receiving, call, receipt);
    receipts->receiving_count--;
    call->is_given_up = true;
    rpc__use_begin(call);
    rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED,
                     "the message came too slowly while others waited");
}

static bool has_waiting(const struct rpc__receipts *receipts) {
    return !TAILQ_EMPTY(&receipts->waiting) || !TAILQ_EMPTY(&receipts->turns);
}

/* Who was there at the last look already has had his moment. */
static void on_late(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, receipts.late);
    struct rpc_call *call = TAILQ_FIRST(&queue->receipts.receiving);
    if (!has_waiting(&queue->receipts))
        return;
    while (call != NULL) {
        struct rpc_call *next = TAILQ_NEXT(call, receipt);
        if (call->is_late)
            give_up(call);
        call->is_late = true;
        call = next;
    }
    rpc__timer_set(queue, timer, SLOW_MS);
    rpc__receive_next(queue);
}

void rpc__receipts_init(struct rpc__receipts *receipts, size_t bytes_max) {
    TAILQ_INIT(&receipts->waiting);
    TAILQ_INIT(&receipts->receiving);
    TAILQ_INIT(&receipts->turns);
    receipts->bytes_max = bytes_max;
    receipts->late.run = on_late;
}

void rpc__receive_next(struct rpc__queue *queue) {
    struct rpc__receipts *receipts = &queue->receipts;
    while (!TAILQ_EMPTY(&receipts->waiting) && has_room(receipts)) {
        struct rpc_call *call = TAILQ_FIRST(&receipts->waiting);
        TAILQ_REMOVE(&receipts->waiting, call, receipt);
        start(call);
    }
    while (!TAILQ_EMPTY(&receipts->turns) && has_room(receipts)) {
        struct rpc__turn *turn = TAILQ_FIRST(&receipts->turns);
        (void)rpc__turn_give_up(queue, turn);
        turn->run(turn);
    }
}

static void look_for_slow_ones(struct rpc__queue *queue) {
    if (!queue->receipts.late.is_set)
        rpc__timer_set(queue, &queue->receipts.late, SLOW_MS);
}

void rpc__receive(struct rpc_call *call) {
    struct rpc__receipts *receipts = &call->queue->receipts;
    if (TAILQ_EMPTY(&receipts->waiting) && has_room(receipts)) {
        start(call);
        return;
    }
    TAILQ_INSERT_TAIL(&receipts->waiting, call, receipt);
    look_for_slow_ones(call->queue);
}

void rpc__turn_take(struct rpc__queue *queue, struct rpc__turn *turn) {
    struct rpc__receipts *receipts = &queue->receipts;
    if (!has_waiting(receipts) && has_room(receipts)) {
        turn->run(turn);
        return;
    }
    TAILQ_INSERT_TAIL(&receipts->turns, turn, link);
    turn->is_waiting = true;
    look_for_slow_ones(queue);
}

bool rpc__turn_give_up(struct rpc__queue *queue, struct rpc__turn *turn) {
    bool was_waiting = turn->is_waiting;
    if (was_waiting)
        TAILQ_REMOVE(&queue->receipts.turns, turn, link);
    turn->is_waiting = false;
    return was_waiting;
}

bool rpc__receipts_has_room(const struct rpc__queue *queue) {
    return has_room(&queue->receipts);
}

void rpc__receipt_enter(struct rpc_call *call, size_t bytes) {
    call->held_bytes = bytes;
    call->queue->receipts.held_bytes += bytes;
}

void rpc__receipt_over(struct rpc_call *call) {
    call->queue->receipts.held_bytes -= call->held_bytes;
    call->held_bytes = 0;
    rpc__receive_next(call->queue);
}
