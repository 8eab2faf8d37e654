#include "admission/gate.h"

#include "admission/ledger.h"
#include "base/bytes.h"
#include "base/container.h"
#include "base/mix.h"

/* Bytes charged for a message until it arrives. The small estimate allows for mispredictions. */
#define EXPECTED_SMALL_BYTES (256 * KIB)
#define EXPECTED_BULK_BYTES (1 * MIB)

/* After a bulk message, this many small ones restore the client's prediction. */
#define DOUBT_MAX 8

#define FEW_REQUESTS 64

/* A waiting message is charged from this size on, and each client may fill so many windows. */
#define BUFFERED_BYTES_MIN (4 * KIB)
#define FEW_WINDOWS 16

void admission_gate_init(struct admission_gate *gate, struct admission *admission,
                         size_t gate_count) {
    gate->admission = admission;
    gate->small_bytes_max = admission_maximum(admission, ADMISSION_SMALL_REQUESTS) / gate_count;
    gate->bulk_bytes_max = admission_maximum(admission, ADMISSION_BULK_REQUESTS) / gate_count;
    for (size_t i = 0; i < ADMISSION_LANES; i++)
        admission_queue_init(&gate->lanes[i]);
}

/* ---- Predictions ----------------------------------------------------------------------------- */

static struct admission_prediction *slot_of(struct admission_gate *gate,
                                            const struct admission_ticket *ticket) {
    uint64_t hash = mix_bits((uint64_t)ticket->method << 32 | ticket->entry.client);
    return &gate->predictions[hash % ADMISSION_PREDICTIONS];
}

static bool is_about(const struct admission_prediction *prediction,
                     const struct admission_ticket *ticket) {
    return prediction->is_set && prediction->client == ticket->entry.client &&
           prediction->method == (uint16_t)ticket->method;
}

/* Returns the ticket's prediction, replacing that of any other client or method in the slot. */
static struct admission_prediction *prediction_of(struct admission_gate *gate,
                                                  const struct admission_ticket *ticket) {
    struct admission_prediction *prediction = slot_of(gate, ticket);
    if (!is_about(prediction, ticket))
        *prediction = (struct admission_prediction){.client = ticket->entry.client,
                                                    .method = (uint16_t)ticket->method,
                                                    .is_set = true};
    return prediction;
}

static enum admission_lane lane_of_size(size_t bytes) {
    return bytes <= ADMISSION_SMALL_BYTES_MAX ? ADMISSION_LANE_SMALL : ADMISSION_LANE_BULK;
}

static enum admission_lane choose_lane(struct admission_gate *gate,
                                       const struct admission_ticket *ticket) {
    if (ticket->message_bytes != ADMISSION_SIZE_UNKNOWN)
        return lane_of_size(ticket->message_bytes);
    const struct admission_prediction *prediction = slot_of(gate, ticket);
    if (is_about(prediction, ticket))
        return prediction->doubt == 0 ? ADMISSION_LANE_SMALL : ADMISSION_LANE_BULK;
    return ticket->is_small_method ? ADMISSION_LANE_SMALL : ADMISSION_LANE_NEW;
}

/* A message of known size has been received, and its owner has charged it. */
static size_t predict_buffered(struct admission_gate *gate, const struct admission_ticket *ticket) {
    const struct admission_prediction *prediction = slot_of(gate, ticket);
    bool is_charged = ticket->message_bytes == ADMISSION_SIZE_UNKNOWN &&
                      is_about(prediction, ticket) &&
                      prediction->buffered_bytes >= BUFFERED_BYTES_MIN;
    return is_charged ? prediction->buffered_bytes : 0;
}

/* It falls at once but rises in steps, so that a rare large message gets no small ones refused. */
static void note_buffered(const struct admission_gate *gate,
                          struct admission_prediction *prediction, size_t bytes) {
    size_t step_bytes = 2 * (prediction->buffered_bytes + KIB);
    size_t window_bytes = admission_window_bytes(gate->admission->memory_bytes);
    prediction->buffered_bytes = (uint32_t)least(bytes, least(step_bytes, window_bytes));
}

/* ---- Memory ---------------------------------------------------------------------------------- */

static size_t *held_in(struct admission_gate *gate, enum admission_class class) {
    return class == ADMISSION_SMALL_REQUESTS ? &gate->small_bytes : &gate->bulk_bytes;
}

static void take(struct admission_gate *gate, struct admission_ticket *ticket,
                 enum admission_class class) {
    size_t expected =
        ticket->lane == ADMISSION_LANE_SMALL ? EXPECTED_SMALL_BYTES : EXPECTED_BULK_BYTES;
    ticket->place = ADMISSION_ADMITTED;
    ticket->class = class;
    ticket->taken_bytes = ticket->message_bytes == ADMISSION_SIZE_UNKNOWN
                              ? expected
                              : ticket->message_bytes + ADMISSION_REQUEST_BYTES;
    *held_in(gate, class) += ticket->taken_bytes;
    admission__take(gate->admission, class, ticket->entry.client, ticket->taken_bytes);
}

static void give_back(struct admission_gate *gate, const struct admission_ticket *ticket) {
    *held_in(gate, ticket->class) -= ticket->taken_bytes;
    admission__give_back(gate->admission, ticket->class, ticket->entry.client, ticket->taken_bytes);
}

static bool is_empty(const struct admission_gate *gate, enum admission_lane lane) {
    return admission_queue_first(&gate->lanes[lane]) == NULL;
}

static bool has_small_room(const struct admission_gate *gate, enum admission_lane lane) {
    switch (lane) {
    case ADMISSION_LANE_SMALL: return gate->small_bytes < gate->small_bytes_max;
    case ADMISSION_LANE_NEW: return gate->small_bytes < gate->small_bytes_max / 2;
    case ADMISSION_LANE_BULK: break;
    }
    return false;
}

static bool has_bulk_room(const struct admission_gate *gate, enum admission_lane lane) {
    if (gate->bulk_bytes >= gate->bulk_bytes_max)
        return false;
    switch (lane) {
    case ADMISSION_LANE_SMALL:
        return is_empty(gate, ADMISSION_LANE_NEW) && is_empty(gate, ADMISSION_LANE_BULK);
    case ADMISSION_LANE_NEW: return !gate->is_bulks_turn || is_empty(gate, ADMISSION_LANE_BULK);
    case ADMISSION_LANE_BULK: break;
    }
    return gate->is_bulks_turn || is_empty(gate, ADMISSION_LANE_NEW);
}

static bool has_room(const struct admission_gate *gate, enum admission_lane lane) {
    return has_small_room(gate, lane) || has_bulk_room(gate, lane);
}

static void admit(struct admission_gate *gate, struct admission_ticket *ticket) {
    bool is_small = has_small_room(gate, ticket->lane);
    if (!is_small)
        gate->is_bulks_turn = ticket->lane != ADMISSION_LANE_BULK;
    take(gate, ticket, is_small ? ADMISSION_SMALL_REQUESTS : ADMISSION_BULK_REQUESTS);
}

/* ---- Tickets --------------------------------------------------------------------------------- */

bool admission_gate_may_wait(struct admission_gate *gate, const struct admission_ticket *ticket) {
    const struct admission *admission = gate->admission;
    size_t bytes = admission_is_memory_low(admission) ? predict_buffered(gate, ticket) : 0;
    return bytes == 0 ||
           admission__used_by(admission, ADMISSION_WINDOWS, ticket->entry.client) <
               FEW_WINDOWS * admission_window_bytes(admission->memory_bytes) ||
           admission_has_room(admission, ADMISSION_WINDOWS, bytes);
}

bool admission_gate_enter(struct admission_gate *gate, struct admission_ticket *ticket) {
    CHECK(ticket->place == ADMISSION_OUTSIDE);
    ticket->lane = choose_lane(gate, ticket);
    if (ticket->message_bytes <= ADMISSION_EXEMPT_BYTES_MAX) {
        take(gate, ticket, ADMISSION_SMALL_REQUESTS);
    } else if (is_empty(gate, ticket->lane) && has_room(gate, ticket->lane)) {
        admit(gate, ticket);
    } else {
        ticket->place = ADMISSION_WAITING;
        ticket->taken_bytes = predict_buffered(gate, ticket);
        admission__take(gate->admission, ADMISSION_WINDOWS, ticket->entry.client,
                        ticket->taken_bytes);
        admission_queue_add(&gate->lanes[ticket->lane], &ticket->entry);
    }
    return ticket->place == ADMISSION_ADMITTED;
}

void admission_gate_enter_part(struct admission_gate *gate, struct admission_ticket *ticket,
                               const struct admission_ticket *whole) {
    CHECK(ticket->place == ADMISSION_OUTSIDE && ticket->message_bytes <= whole->message_bytes);
    ticket->lane = lane_of_size(whole->message_bytes);
    if (ticket->lane == ADMISSION_LANE_BULK && whole->place == ADMISSION_ADMITTED)
        take(gate, ticket, whole->class);
    else if (has_small_room(gate, ticket->lane))
        take(gate, ticket, ADMISSION_SMALL_REQUESTS);
    else
        take(gate, ticket, ADMISSION_BULK_REQUESTS);
}

bool admission_gate_has_waiting(const struct admission_gate *gate) {
    return !is_empty(gate, ADMISSION_LANE_SMALL) || !is_empty(gate, ADMISSION_LANE_NEW) ||
           !is_empty(gate, ADMISSION_LANE_BULK);
}

static struct admission_ticket *find_next(const struct admission_gate *gate) {
    for (enum admission_lane lane = 0; lane < ADMISSION_LANES; lane++)
        if (!is_empty(gate, lane) && has_room(gate, lane))
            return CONTAINER_OF(admission_queue_first(&gate->lanes[lane]), struct admission_ticket,
                                entry);
    return NULL;
}

/* The prediction may have changed while a ticket waited; it then enters again. */
struct admission_ticket *admission_gate_next(struct admission_gate *gate) {
    struct admission_ticket *ticket;
    while ((ticket = find_next(gate)) != NULL) {
        admission_gate_leave(gate, ticket);
        if (choose_lane(gate, ticket) == ticket->lane) {
            admit(gate, ticket);
            break;
        }
        if (admission_gate_enter(gate, ticket))
            break;
    }
    return ticket;
}

void admission_gate_arrive(struct admission_gate *gate, struct admission_ticket *ticket,
                           size_t bytes) {
    struct admission_prediction *prediction = prediction_of(gate, ticket);
    note_buffered(gate, prediction, bytes);
    ticket->message_bytes = bytes;
    ticket->lane = lane_of_size(bytes);
    if (ticket->lane == ADMISSION_LANE_BULK)
        prediction->doubt = DOUBT_MAX;
    else if (prediction->doubt > 0)
        prediction->doubt--;
    if (ticket->place != ADMISSION_ADMITTED)
        return;
    /* While the bulk class is full, a bulk message keeps its class, so memory stays bounded. */
    bool is_moved = ticket->lane == ADMISSION_LANE_BULK && gate->bulk_bytes < gate->bulk_bytes_max;
    give_back(gate, ticket);
    take(gate, ticket, is_moved ? ADMISSION_BULK_REQUESTS : ticket->class);
}

void admission_gate_demote(struct admission_gate *gate, struct admission_ticket *ticket) {
    CHECK(ticket->place == ADMISSION_ADMITTED);
    struct admission_prediction *prediction = prediction_of(gate, ticket);
    if (prediction->doubt == 0)
        prediction->doubt = 1;
    give_back(gate, ticket);
    take(gate, ticket, ADMISSION_BULK_REQUESTS);
}

void admission_gate_leave(struct admission_gate *gate, struct admission_ticket *ticket) {
    if (ticket->place == ADMISSION_WAITING) {
        admission_queue_remove(&gate->lanes[ticket->lane], &ticket->entry);
        admission__give_back(gate->admission, ADMISSION_WINDOWS, ticket->entry.client,
                             ticket->taken_bytes);
    } else if (ticket->place == ADMISSION_ADMITTED) {
        give_back(gate, ticket);
    }
    ticket->place = ADMISSION_OUTSIDE;
}

bool admission_has_few_requests(const struct admission *admission, admission_client client) {
    return admission__used_by(admission, ADMISSION_SMALL_REQUESTS, client) +
               admission__used_by(admission, ADMISSION_BULK_REQUESTS, client) <=
           FEW_REQUESTS * ADMISSION_REQUEST_BYTES;
}
