/* Where requests wait for memory, so that small ones never wait for bulk data.
 *
 *   outside -- enter --> waiting -- next --> admitted -- arrive --> admitted -- leave --> outside
 *
 * gRPC reveals the size of a message only after it has received all of it. So the gate predicts the
 * size from what the same client last sent to the same method, and has three lanes:
 *
 *   small    uses the class of small requests, or that of bulk requests while nobody waits there
 *   new      no prediction yet: uses half of the small class, or alternates with the bulk lane
 *   bulk     uses the class of bulk requests only
 *
 * While slow senders hold the bulk class, messages that are complete or come from a fast client
 * overtake the rest of the bulk lane. They use what the new lane leaves of its half.
 *
 * Within a lane, clients take turns. Each thread that receives has a gate of its own, and only that
 * thread may use it, except for admission_gate_step_aside(). A gate always gets its equal part of a
 * class, and more while some is free. */
#ifndef PHALANX_ADMISSION_GATE_H
#define PHALANX_ADMISSION_GATE_H

#include "admission/admission.h"

/* A small message fits the smallest HTTP/2 window, so it is in memory before it is asked for. */
#define ADMISSION_SMALL_BYTES_MAX ADMISSION_WINDOW_BYTES_MIN

/* A message of a small method never waits if it is known to be this small: a forwarded renewal. */
#define ADMISSION_EXEMPT_BYTES_MAX ((size_t)256)

/* Beside its message, each request is charged so much that this many fill both classes. */
#define ADMISSION_REQUESTS_MAX (2 * REQUESTS_MAX)

#define ADMISSION_SIZE_UNKNOWN SIZE_MAX
#define ADMISSION_EXPECTED_BYTES MIB /* charged for a message that may be large, until it arrives */

#define ADMISSION_PREDICTIONS 4096

enum admission_lane { ADMISSION_LANE_SMALL, ADMISSION_LANE_NEW, ADMISSION_LANE_BULK };
#define ADMISSION_LANES 3

enum admission_place { ADMISSION_OUTSIDE, ADMISSION_WAITING, ADMISSION_ADMITTED };

/* Tracks one message. The owner sets the first five fields while the ticket is outside. */
struct admission_ticket {
    /* While the ticket is not admitted, this may cover its message in a class outside the gate. */
    struct admission_reservation memory;
    uint32_t method;      /* any number that tells the methods apart */
    bool is_small_method; /* its messages are small unless the client shows otherwise */
    bool is_refusable;    /* while it waits, its message may fill an uncharged window */
    size_t message_bytes; /* or ADMISSION_SIZE_UNKNOWN */

    bool has_arrived_late; /* the owner sets this before admission_gate_arrive() */
    bool is_overtaking;    /* until its message arrives, also if it has stepped aside */
    enum admission_place place;
    enum admission_lane lane;
};

struct admission_prediction {
    admission_client client;
    uint16_t method;
    uint8_t doubt; /* small messages that must still come before the next counts as small */
    bool is_fast;  /* its last message arrived in time, and none has been demoted since */
    bool is_set;
};

struct admission_gate {
    struct admission *admission;
    size_t gate_count;
    size_t request_bytes; /* charged for each request beside its message */
    atomic_size_t held_bytes[ADMISSION_CLASSES];
    size_t refusable_count; /* among the waiting tickets */
    size_t overtaking_count;
    bool is_bulks_turn;    /* the bulk lane goes before the new lane */
    bool has_slow_senders; /* in the bulk class; the owner keeps this current */
    struct admission_queue lanes[ADMISSION_LANES];
    struct admission_prediction predictions[ADMISSION_PREDICTIONS];
};

/* Initializes a zeroed gate. `gate_count` gates share the classes. */
void admission_gate_init(struct admission_gate *gate, struct admission *admission,
                         size_t gate_count);

/* True: the ticket is admitted. Otherwise it waits for admission_gate_next(). */
MUST_USE bool admission_gate_enter(struct admission_gate *gate, struct admission_ticket *ticket);
/* Admits a part of a message that has arrived, without waiting. While `whole` is admitted, the part
 * stays in its class: else the small class would let one bulk message after another through. */
void admission_gate_enter_part(struct admission_gate *gate, struct admission_ticket *ticket,
                               const struct admission_ticket *whole);

bool admission_gate_has_waiting(const struct admission_gate *gate);
/* Admits and returns the next ticket, or returns NULL. After each of the functions below, call
 * this until it returns NULL. */
struct admission_ticket *admission_gate_next(struct admission_gate *gate);

/* While memory is low, the windows of waiting requests must fit in half of the free memory.
 * Returns a waiting ticket beyond that, the newest of the client with the most; or NULL. */
struct admission_ticket *admission_gate_find_excess(const struct admission_gate *gate);
/* Whether memory is low, and ADMISSION_SLOW_REQUESTS is overfilled by more than a quarter. */
bool admission_has_too_many_slow_senders(const struct admission *admission);

/* Reports that the message has arrived. Corrects the prediction, and the ticket's memory. */
void admission_gate_arrive(struct admission_gate *gate, struct admission_ticket *ticket,
                           size_t bytes);
/* Like admission_gate_leave(), and the client's next message to this method counts as bulk. */
void admission_gate_demote(struct admission_gate *gate, struct admission_ticket *ticket);
/* Moves an admitted ticket to ADMISSION_SLOW_REQUESTS. False: that class is full. A tiny request
 * always moves, and so does a slow sender in the small class or lane, where it would delay small
 * requests or be charged too little. Any thread, once it has arrived. */
bool admission_gate_step_aside(struct admission_gate *gate, struct admission_ticket *ticket);
/* Removes a ticket from the gate and releases its memory. Valid in every state. */
void admission_gate_leave(struct admission_gate *gate, struct admission_ticket *ticket);

/* The refusable tickets of a client that wait, at all gates together. Any thread. */
size_t admission_refusable_count(const struct admission *admission, admission_client client);

#endif
