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
 * Within a lane, clients take turns. Each thread that receives has a gate of its own, with an equal
 * part of both classes, and only that thread may use it. */
#ifndef PHALANX_ADMISSION_GATE_H
#define PHALANX_ADMISSION_GATE_H

#include "admission/admission.h"

/* A small message fits the smallest HTTP/2 window, so it is in memory before it is asked for. */
#define ADMISSION_SMALL_BYTES_MAX ADMISSION_WINDOW_BYTES_MIN

/* A message that is known to be this small, such as a forwarded renewal, never waits. */
#define ADMISSION_EXEMPT_BYTES_MAX ((size_t)256)

/* Each request counts this much more than its message. */
#define ADMISSION_REQUEST_BYTES ((size_t)256)

#define ADMISSION_SIZE_UNKNOWN SIZE_MAX

#define ADMISSION_PREDICTIONS 4096

enum admission_lane { ADMISSION_LANE_SMALL, ADMISSION_LANE_NEW, ADMISSION_LANE_BULK };
#define ADMISSION_LANES 3

enum admission_place { ADMISSION_OUTSIDE, ADMISSION_WAITING, ADMISSION_ADMITTED };

/* Tracks one message. The owner sets the first four fields while the ticket is outside. */
struct admission_ticket {
    struct admission_entry entry; /* its client */
    uint32_t method;              /* any number that tells the methods apart */
    bool is_small_method;         /* its messages are small unless the client shows otherwise */
    size_t message_bytes;         /* or ADMISSION_SIZE_UNKNOWN */

    enum admission_place place;
    enum admission_lane lane;
    enum admission_class class; /* valid once admitted */
    size_t taken_bytes;         /* of `class`, or of ADMISSION_WINDOWS while it waits */
};

struct admission_prediction {
    admission_client client;
    uint16_t method;
    uint8_t doubt; /* small messages that must still come before the next counts as small */
    bool is_set;
    uint32_t buffered_bytes; /* how much of its window the next message fills */
};

struct admission_gate {
    struct admission *admission;
    size_t small_bytes, small_bytes_max;
    size_t bulk_bytes, bulk_bytes_max;
    bool is_bulks_turn; /* the bulk lane goes before the new lane */
    struct admission_queue lanes[ADMISSION_LANES];
    struct admission_prediction predictions[ADMISSION_PREDICTIONS];
};

/* Initializes a zeroed gate. `gate_count` gates share the classes. */
void admission_gate_init(struct admission_gate *gate, struct admission *admission,
                         size_t gate_count);

/* False: memory is low, and many large messages of this client wait. Refuse its new call. */
bool admission_gate_may_wait(struct admission_gate *gate, const struct admission_ticket *ticket);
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

/* Reports that the message has arrived. Corrects the prediction and, if the ticket is admitted,
 * the bytes charged to it. */
void admission_gate_arrive(struct admission_gate *gate, struct admission_ticket *ticket,
                           size_t bytes);
/* The message of an admitted ticket is late: it and its client's next one count as bulk. */
void admission_gate_demote(struct admission_gate *gate, struct admission_ticket *ticket);
/* Removes a ticket from the gate and releases its memory. Valid in every state. */
void admission_gate_leave(struct admission_gate *gate, struct admission_ticket *ticket);

/* Whether a client has only a few small requests in flight, at all gates together. */
bool admission_has_few_requests(const struct admission *admission, admission_client client);

#endif
