/* The eviction policy: a client that has stalled loses its calls while it holds memory that others
 * lack. The owner of a reservation asks, and ends the call on its own thread. */
#include "admission/ledger.h"

#include "base/plant.h"

/* How long a shortage lasts after its last report, so that every owner gets to see it. */
#define SHORTAGE_MS 1000

/* The rate that is assumed where no bytes are counted: on Unix sockets, and under gVisor. */
#define UNMETERED_BYTES_PER_MS KIB

static bool is_request(enum admission_class class) {
    return class >= ADMISSION_SMALL_REQUESTS && class <= ADMISSION_HTTP_UPLOADS;
}

/* An item may be behind all others that its connection moves in the same direction. One message is
 * added for a request, whose size is a guess, and for events, which another client may pay for. */
static void note_backlog(struct admission_reservation *r) {
    size_t bytes = is_request(r->class)           ? REQUEST_BYTES_MAX
                   : r->class == ADMISSION_EVENTS ? WATCH_READ_BYTES_MAX
                                                  : 0;
    for (enum admission_class i = ADMISSION_BULK_REQUESTS; i <= ADMISSION_HTTP_LISTS; i++)
        if (is_request(i) == is_request(r->class))
            bytes += admission_used_by(r->admission, i, r->entry.client);
    if (bytes > r->backlog_bytes)
        r->backlog_bytes = bytes;
}

/* A socket does not tell which call its bytes belong to. So other traffic on the connection covers
 * for a stalled call, but only for as long as its backlog takes at the minimal rate. */
bool admission_has_stalled(struct admission_reservation *r, uint64_t now_ms) {
    uint64_t due_at_ms = r->awaits_since_ms + ADMISSION_STALL_MS;
    note_backlog(r);
    if (r->awaits_since_ms == 0 || now_ms < due_at_ms || PLANTED(stalled_are_kept))
        return false;
    admission_meter *meter = r->admission->meter;
    enum admission_direction direction =
        is_request(r->class) ? ADMISSION_FROM_CLIENT : ADMISSION_TO_CLIENT;
    uint64_t at_ms = meter != NULL ? meter(r->entry.client, direction, now_ms) : NODE_UNKNOWN;
    if (at_ms == NODE_UNKNOWN)
        return now_ms >= due_at_ms + r->backlog_bytes / UNMETERED_BYTES_PER_MS;
    return now_ms >= at_ms + ADMISSION_STALL_MS || PLANTED(progress_is_ignored) ||
           now_ms >= due_at_ms + r->backlog_bytes / ADMISSION_BYTES_PER_MS_MIN;
}

/* ---- Holders --------------------------------------------------------------------------------- */

void admission_await_client(struct admission_reservation *r, uint64_t since_ms) {
    if (r->awaits_since_ms == 0)
        r->awaits_since_ms = since_ms;
    note_backlog(r);
}

void admission_stop_awaiting(struct admission_reservation *r) {
    r->awaits_since_ms = r->backlog_bytes = 0;
}

/* ---- Shortages ------------------------------------------------------------------------------- */

uint64_t admission_shortages(const struct admission *admission) {
    return admission->shortages;
}

void admission_relieve(struct admission *admission, enum admission_class class, size_t bytes,
                       uint64_t now_ms) {
    if (admission->classes[class].rule == ADMISSION_LONG_LIVED) /* no part in eviction */
        return;
    size_t wanted = admission_used(admission, class) + bytes;
    bool is_pool_short = wanted > admission__limit_now(admission, class) &&
                         wanted <= admission_limit(admission, class);
    for (enum admission_class i = ADMISSION_CALLS; i <= ADMISSION_HTTP_LISTS && bytes > 0; i++)
        if (i == class || (is_pool_short && admission__borrowed(admission, i) > 0))
            admission->classes[i].short_until_ms = now_ms + SHORTAGE_MS;
    admission->shortages++;
}

/* A client that waits for a class is also in its own way. */
static bool is_in_the_way(const struct admission_reservation *r, enum admission_class class,
                          uint64_t now_ms) {
    const struct admission__class *ledger = &r->admission->classes[class];
    if (class != r->class && admission_used_by(r->admission, class, r->entry.client) == 0)
        return false;
    pthread_mutex_lock(&r->admission->lock);
    bool is_waiting = admission_queue_find(&ledger->waiting, r->entry.client) != NULL;
    pthread_mutex_unlock(&r->admission->lock);
    return is_waiting || now_ms < ledger->short_until_ms || PLANTED(any_class_is_evicted);
}

bool admission_take_eviction(struct admission_reservation *r, uint64_t now_ms) {
    if (!admission_has_stalled(r, now_ms))
        return false;
    for (enum admission_class class = ADMISSION_HTTP_LISTS; class >= ADMISSION_CALLS; class --) {
        if (is_in_the_way(r, class, now_ms)) {
            admission_stop_awaiting(r);
            admission_count_refusal(r->admission, class);
            return true;
        }
    }
    return false;
}
