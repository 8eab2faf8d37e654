#include "admission/gate.h"

#include "admission/ledger.h"
#include "base/container.h"
#include "base/mix.h"

/* Bytes charged for a small message until it arrives. This allows for mispredictions. */
#define EXPECTED_SMALL_BYTES (256 * KIB)

/* After a bulk message, this many small ones restore the client's prediction. */
#define DOUBT_MAX 8

/* A client that was fast may have turned slow, so only this many incomplete messages overtake. */
#define OVERTAKING_MAX 4

/* So many requests may wait at each gate, however little memory is free. */
#define WAITING_MIN 16

/* The gate is narrower than the log. That also holds while one gate has taken a whole class and the
 * others take their parts, which is less than twice the class. */
_Static_assert(2 * (ADMISSION_SMALL_CEILING + ADMISSION_BULK_CEILING) <= UNAPPLIED_BYTES_MAX,
               "the admitted bytes fit the log");
_Static_assert(2 * ADMISSION_REQUESTS_MAX <= UNAPPLIED_ENTRIES_MAX,
               "the admitted requests fit the log");

void admission_gate_init(struct admission_gate *gate, struct admission *admission,
                         size_t gate_count) {
    size_t bytes = admission_maximum(admission, ADMISSION_SMALL_REQUESTS) +
                   admission_maximum(admission, ADMISSION_BULK_REQUESTS);
    CHECK(bytes <= admission_parts(admission->memory_bytes, ADMISSION_UNAPPLIED_PARTS));
    gate->admission = admission;
    gate->gate_count = gate_count;
    gate->request_bytes = bytes / ADMISSION_REQUESTS_MAX;
    for (size_t i = 0; i < ADMISSION_LANES; i++)
        admission_queue_init(&gate->lanes[i]);
}

/* ---- Predictions ----------------------------------------------------------------------------- */

static struct admission_prediction *slot_of(struct admission_gate *gate,
                                            const struct admission_ticket *ticket) {
    uint64_t hash = mix_bits((uint64_t)ticket->method << 32 | ticket->memory.entry.client);
    return &gate->predictions[hash % ADMISSION_PREDICTIONS];
}

static bool is_about(const struct admission_prediction *prediction,
                     const struct admission_ticket *ticket) {
    return prediction->is_set && prediction->client == ticket->memory.entry.client &&
           prediction->method == (uint16_t)ticket->method;
}

/* Returns the ticket's prediction, replacing that of any other client or method in the slot. */
static struct admission_prediction *prediction_of(struct admission_gate *gate,
                                                  const struct admission_ticket *ticket) {
    struct admission_prediction *prediction = slot_of(gate, ticket);
    if (!is_about(prediction, ticket))
        *prediction = (struct admission_prediction){.client = ticket->memory.entry.client,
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

/* ---- Memory ---------------------------------------------------------------------------------- */

/* Whether less than 1/`part` of a class is in use, or of this gate's share of it. */
static bool is_below(const struct admission_gate *gate, enum admission_class class, size_t part) {
    size_t limit = admission_maximum(gate->admission, class) / part;
    return gate->held_bytes[class] * gate->gate_count < limit ||
           admission_used(gate->admission, class) < limit;
}

static void take(struct admission_gate *gate, struct admission_ticket *ticket,
                 enum admission_class class) {
    size_t bytes =
        ticket->lane == ADMISSION_LANE_SMALL ? EXPECTED_SMALL_BYTES : ADMISSION_EXPECTED_BYTES;
    if (ticket->message_bytes != ADMISSION_SIZE_UNKNOWN)
        bytes = ticket->message_bytes + gate->request_bytes;
    ticket->place = ADMISSION_ADMITTED;
    gate->held_bytes[class] += bytes;
    admission_move(&ticket->memory, class, bytes);
}

static bool is_empty(const struct admission_gate *gate, enum admission_lane lane) {
    return admission_queue_first(&gate->lanes[lane]) == NULL;
}

static bool has_small_room(const struct admission_gate *gate, enum admission_lane lane) {
    return lane != ADMISSION_LANE_BULK &&
           is_below(gate, ADMISSION_SMALL_REQUESTS, lane == ADMISSION_LANE_NEW ? 2 : 1);
}

/* An admitted write takes several times its size, so the gate narrows while memory is low. */
static bool has_bulk_room(const struct admission_gate *gate, enum admission_lane lane) {
    if (!is_below(gate, ADMISSION_BULK_REQUESTS, admission_is_memory_low(gate->admission) ? 4 : 1))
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

static struct admission__account *account_of(struct admission_gate *gate,
                                             const struct admission_ticket *ticket) {
    return &gate->admission->accounts[admission_account(ticket->memory.entry.client)];
}

static struct admission_ticket *ticket_of(struct admission_entry *entry) {
    return CONTAINER_OF(entry, struct admission_ticket, memory.entry);
}

/* The ticket gives up its place, but keeps its memory. */
static void vacate(struct admission_gate *gate, struct admission_ticket *ticket) {
    if (ticket->place == ADMISSION_WAITING) {
        admission_queue_remove(&gate->lanes[ticket->lane], &ticket->memory.entry);
        gate->refusable_count -= ticket->is_refusable;
        account_of(gate, ticket)->refusable_count -= ticket->is_refusable;
    } else if (ticket->place == ADMISSION_ADMITTED) {
        gate->held_bytes[ticket->memory.class] -= ticket->memory.bytes;
    }
    ticket->place = ADMISSION_OUTSIDE;
}

bool admission_gate_enter(struct admission_gate *gate, struct admission_ticket *ticket) {
    CHECK(ticket->place == ADMISSION_OUTSIDE);
    ticket->lane = choose_lane(gate, ticket);
    if (ticket->is_small_method && ticket->message_bytes <= ADMISSION_EXEMPT_BYTES_MAX) {
        take(gate, ticket, ADMISSION_SMALL_REQUESTS);
    } else if (is_empty(gate, ticket->lane) && has_room(gate, ticket->lane)) {
        admit(gate, ticket);
    } else {
        ticket->place = ADMISSION_WAITING;
        gate->refusable_count += ticket->is_refusable;
        account_of(gate, ticket)->refusable_count += ticket->is_refusable;
        admission_queue_add(&gate->lanes[ticket->lane], &ticket->memory.entry);
    }
    return ticket->place == ADMISSION_ADMITTED;
}

void admission_gate_enter_part(struct admission_gate *gate, struct admission_ticket *ticket,
                               const struct admission_ticket *whole) {
    CHECK(ticket->place == ADMISSION_OUTSIDE && ticket->message_bytes <= whole->message_bytes);
    ticket->lane = lane_of_size(whole->message_bytes);
    if (ticket->lane == ADMISSION_LANE_BULK && whole->place == ADMISSION_ADMITTED)
        take(gate, ticket, whole->memory.class);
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
            return ticket_of(admission_queue_first(&gate->lanes[lane]));
    return NULL;
}

static void set_overtaking(struct admission_gate *gate, struct admission_ticket *ticket,
                           bool is_overtaking) {
    gate->overtaking_count -= ticket->is_overtaking;
    gate->overtaking_count += is_overtaking;
    ticket->is_overtaking = is_overtaking;
}

static bool may_overtake(struct admission_gate *gate, const struct admission_ticket *ticket) {
    const struct admission_prediction *prediction = slot_of(gate, ticket);
    return ticket->message_bytes != ADMISSION_SIZE_UNKNOWN ||
           (gate->overtaking_count < OVERTAKING_MAX && is_about(prediction, ticket) &&
            prediction->is_fast);
}

static struct admission_ticket *admit_past_slow_senders(struct admission_gate *gate) {
    if (!gate->has_slow_senders || !has_small_room(gate, ADMISSION_LANE_NEW))
        return NULL;
    struct admission_entry *oldest = admission_queue_first(&gate->lanes[ADMISSION_LANE_BULK]);
    while (oldest != NULL && !may_overtake(gate, ticket_of(oldest)))
        oldest = admission_queue_next(oldest);
    if (oldest == NULL)
        return NULL;
    struct admission_ticket *ticket = ticket_of(oldest);
    vacate(gate, ticket);
    take(gate, ticket, ADMISSION_SMALL_REQUESTS);
    set_overtaking(gate, ticket, ticket->message_bytes == ADMISSION_SIZE_UNKNOWN);
    return ticket;
}

/* The prediction may have changed while a ticket waited; it then enters again. It never returns to
 * the new lane, or two clients that share a slot would be demoted in turn, without end. */
struct admission_ticket *admission_gate_next(struct admission_gate *gate) {
    struct admission_ticket *ticket;
    while ((ticket = find_next(gate)) != NULL) {
        vacate(gate, ticket);
        enum admission_lane lane = choose_lane(gate, ticket);
        if (lane == ticket->lane || lane == ADMISSION_LANE_NEW) {
            admit(gate, ticket);
            break;
        }
        if (admission_gate_enter(gate, ticket))
            break;
    }
    return ticket != NULL ? ticket : admit_past_slow_senders(gate);
}

void admission_gate_arrive(struct admission_gate *gate, struct admission_ticket *ticket,
                           size_t bytes) {
    struct admission_prediction *prediction = prediction_of(gate, ticket);
    prediction->is_fast = !ticket->has_arrived_late;
    set_overtaking(gate, ticket, false);
    ticket->message_bytes = bytes;
    ticket->lane = lane_of_size(bytes);
    if (ticket->lane == ADMISSION_LANE_BULK)
        prediction->doubt = DOUBT_MAX;
    else if (prediction->doubt > 0)
        prediction->doubt--;
    if (ticket->place != ADMISSION_ADMITTED) {
        admission_resize(&ticket->memory, ticket->memory.bytes > 0 ? bytes : 0);
        return;
    }
    /* While the bulk class is full, a bulk message keeps its class, so memory stays bounded. */
    bool is_moved =
        ticket->lane == ADMISSION_LANE_BULK && is_below(gate, ADMISSION_BULK_REQUESTS, 1);
    vacate(gate, ticket);
    take(gate, ticket, is_moved ? ADMISSION_BULK_REQUESTS : ticket->memory.class);
}

void admission_gate_demote(struct admission_gate *gate, struct admission_ticket *ticket) {
    CHECK(ticket->place == ADMISSION_ADMITTED);
    struct admission_prediction *prediction = prediction_of(gate, ticket);
    prediction->is_fast = false;
    if (prediction->doubt == 0)
        prediction->doubt = 1;
    vacate(gate, ticket);
    admission_release(&ticket->memory);
}

/* A request that has arrived is kept both as its message and decoded. */
bool admission_gate_step_aside(struct admission_gate *gate, struct admission_ticket *ticket) {
    bool has_arrived = ticket->message_bytes != ADMISSION_SIZE_UNKNOWN;
    size_t bytes = has_arrived ? 2 * ticket->memory.bytes : ADMISSION_EXPECTED_BYTES;
    bool is_bulk =
        ticket->memory.class == ADMISSION_BULK_REQUESTS && ticket->lane != ADMISSION_LANE_SMALL;
    bool needs_room = has_arrived ? ticket->message_bytes > ADMISSION_EXEMPT_BYTES_MAX : is_bulk;
    if (needs_room && !admission_has_room(gate->admission, ADMISSION_SLOW_REQUESTS, bytes))
        return false;
    (has_arrived ? vacate : admission_gate_demote)(gate, ticket);
    admission_move(&ticket->memory, ADMISSION_SLOW_REQUESTS, bytes);
    return true;
}

void admission_gate_leave(struct admission_gate *gate, struct admission_ticket *ticket) {
    set_overtaking(gate, ticket, false);
    vacate(gate, ticket);
    admission_release(&ticket->memory);
}

size_t admission_refusable_count(const struct admission *admission, admission_client client) {
    return admission->accounts[admission_account(client)].refusable_count;
}

bool admission_has_too_many_slow_senders(const struct admission *admission) {
    size_t limit = admission__limit_now(admission, ADMISSION_SLOW_REQUESTS);
    size_t used = admission_used(admission, ADMISSION_SLOW_REQUESTS);
    return admission_is_memory_low(admission) && used > limit + limit / 4;
}

struct admission_ticket *admission_gate_find_excess(const struct admission_gate *gate) {
    const struct admission *admission = gate->admission;
    if (gate->refusable_count <= WAITING_MIN || !admission_is_memory_low(admission))
        return NULL;
    size_t free_bytes = admission__excess(admission->memory_bytes, admission->resident_bytes);
    size_t windows = free_bytes / 2 / admission_window_bytes(admission->memory_bytes);
    if (gate->refusable_count * gate->gate_count <= windows)
        return NULL;
    struct admission_ticket *excess = NULL;
    size_t most = 0;
    for (enum admission_lane lane = 0; lane < ADMISSION_LANES; lane++) {
        for (struct admission_entry *oldest = admission_queue_first(&gate->lanes[lane]);
             oldest != NULL; oldest = admission_queue_next(oldest)) {
            struct admission_ticket *newest = ticket_of(oldest->older);
            while (!newest->is_refusable && &newest->memory.entry != oldest)
                newest = ticket_of(newest->memory.entry.older);
            size_t count = admission_refusable_count(admission, oldest->client);
            if (newest->is_refusable && count >= most) {
                most = count;
                excess = newest;
            }
        }
    }
    return excess;
}
