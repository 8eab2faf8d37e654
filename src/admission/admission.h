/* The owner of a node's memory: who holds how much of each class in shares.h, who waits for more,
 * and who is evicted. Pure.
 *
 * Everything that a client causes is held by a reservation in that client's name:
 *
 *   empty -- reserve -----------------> holding -- await_client --> holding, and can be evicted
 *     +----- wait --> waiting -- next -----^
 *
 * admission_release() empties it from any state. Requests wait at a gate instead (gate.h).
 *
 * Any thread; one at a time for each reservation, except where a function says otherwise. Only
 * waiting takes a lock, so each thread can exceed a limit by one item. */
#ifndef PHALANX_ADMISSION_H
#define PHALANX_ADMISSION_H

#include "admission/queue.h"
#include "admission/shares.h"
#include "base/check.h"
#include "node/node_report.h"

#include <stdatomic.h>

/* A client has stalled if it moves less than ADMISSION_PROGRESS_BYTES in ADMISSION_STALL_MS. One
 * that keeps the minimal rate never does. */
#define ADMISSION_STALL_MS 3000
#define ADMISSION_BYTES_PER_MS_MIN ((size_t)16)
#define ADMISSION_PROGRESS_BYTES (ADMISSION_BYTES_PER_MS_MIN * ADMISSION_STALL_MS * 2 / 3)

enum admission_direction { ADMISSION_FROM_CLIENT, ADMISSION_TO_CLIENT };

/* Returns when another ADMISSION_PROGRESS_BYTES had last passed the client's socket, or 0.
 * NODE_UNKNOWN, like a NULL meter: the socket counts no bytes. */
typedef uint64_t admission_meter(admission_client client, enum admission_direction direction,
                                 uint64_t now_ms);

struct admission;

/* The caller gets one reference. A reservation that may outlive the caller needs its own. */
struct admission *admission_new(size_t memory_bytes, admission_meter *meter);
void admission_ref(struct admission *admission);
void admission_unref(struct admission *admission);

/* ---- Reservations ---------------------------------------------------------------------------- */

struct admission_reservation {
    struct admission *admission;
    struct admission_entry entry; /* its client, and its place while it waits */
    enum admission_class class;   /* may be changed while it is empty */
    void *owner;                  /* for the caller of admission_next() */
    /* Read-only for the owner. */
    atomic_size_t bytes;
    size_t wanted_bytes; /* 0: it does not wait */
    uint64_t waits_since_ms;
    /* Private. */
    bool has_waited;
    uint64_t yields_until_ms; /* 0: it has not let writes go first */
    uint64_t awaits_since_ms; /* 0: it does not wait for its client */
    size_t backlog_bytes;     /* the most that its connection has had to move since then */
};

void admission_reservation_init(struct admission_reservation *r, struct admission *admission,
                                enum admission_class class, admission_client client);

/* Grows `r` to `bytes` if the class's rule allows that now. Overtakes waiting reservations only
 * if that cannot starve them. False: `r` is unchanged, and stalled holders may be evicted. */
MUST_USE bool admission_reserve(struct admission_reservation *r, size_t bytes, uint64_t now_ms);

/* Slow readers can fill a class for minutes. A response of about one value then passes them in
 * ADMISSION_RESPONSES, unless its client is among them. False: `r` is empty. */
#define ADMISSION_PASSING_BYTES_MAX (2 * MIB)
MUST_USE bool admission_pass(struct admission_reservation *r, size_t bytes);

/* Releases the memory of `r` and queues `r` for `bytes`. Clients are served round-robin. */
void admission_wait(struct admission_reservation *r, size_t bytes, uint64_t now_ms);
/* Grants the reservation whose turn it is, and returns it. NULL: none waits or fits. Other threads
 * free memory too, so repeat it every few milliseconds. One thread serves a class. */
struct admission_reservation *admission_next(struct admission *admission,
                                             enum admission_class class, uint64_t now_ms);
bool admission_has_waiting(const struct admission *admission, enum admission_class class);

/* Sets the size without checking limits. Use this for memory that is already allocated. */
void admission_resize(struct admission_reservation *r, size_t bytes);
/* The same, in a class that may be another one. */
void admission_move(struct admission_reservation *r, enum admission_class class, size_t bytes);
/* Releases up to `bytes`. Several threads may do this at once. */
void admission_shrink_by(struct admission_reservation *r, size_t bytes);
void admission_release(struct admission_reservation *r);

/* ---- Eviction -------------------------------------------------------------------------------- */

/* From `since_ms` on, only the client keeps this memory in use: it has to read or to send. Calling
 * it again changes nothing. A reservation of 0 bytes stands for memory that clients share. */
void admission_await_client(struct admission_reservation *r, uint64_t since_ms);
void admission_stop_awaiting(struct admission_reservation *r);

/* Whether `r` awaits a client that has stalled. */
bool admission_has_stalled(struct admission_reservation *r, uint64_t now_ms);
/* Somebody lacks `bytes` of a class. 0: its waiters have only used up their own shares. */
void admission_relieve(struct admission *admission, enum admission_class class, size_t bytes,
                       uint64_t now_ms);
/* True: its client has stalled and holds memory that others lack. End the call that owns `r`. */
MUST_USE bool admission_take_eviction(struct admission_reservation *r, uint64_t now_ms);
/* Rises when a reservation does not fit. The owners of reservations then look for evictions. */
uint64_t admission_shortages(const struct admission *admission);

/* ---- Queries --------------------------------------------------------------------------------- */

/* gRPC's buffers are in no class, so the process's memory is measured. Above 3/4, it is low. */
void admission_note_resident(struct admission *admission, size_t bytes);
bool admission_is_memory_low(const struct admission *admission);

enum admission_level {
    ADMISSION_CALM,
    ADMISSION_A_THIRD_USED,
    ADMISSION_CONGESTED, /* half is used, or other classes have the pool */
    ADMISSION_NEARLY_FULL,
};
enum admission_level admission_level(const struct admission *admission, enum admission_class class);

/* Whether the class as a whole has `bytes` free. An empty class accepts one item of any size, so
 * that it makes progress; lists and the long-lived classes are excepted. */
bool admission_has_room(const struct admission *admission, enum admission_class class,
                        size_t bytes);

/* The class's maximum, and the part of it that the long-lived classes leave at present. */
size_t admission_maximum(const struct admission *admission, enum admission_class class);
size_t admission_limit(const struct admission *admission, enum admission_class class);

/* ---- Metrics --------------------------------------------------------------------------------- */

size_t admission_used(const struct admission *admission, enum admission_class class);
size_t admission_used_by(const struct admission *admission, enum admission_class class,
                         admission_client client);
size_t admission_used_total(const struct admission *admission);
/* Pages and lists, of reads and of writes. */
size_t admission_used_for_large_responses(const struct admission *admission);
void admission_count_wait(struct admission *admission, enum admission_class class,
                          uint64_t wait_ms);
void admission_count_refusal(struct admission *admission, enum admission_class class);
void admission_read(const struct admission *admission,
                    struct node_admission_class ret_classes[static NODE_ADMISSION_CLASSES_MAX]);

#endif
