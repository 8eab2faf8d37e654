/* Who gets memory, and in which order. */
#include "admission/ledger.h"

#include "base/bytes.h"
#include "base/container.h"
#include "base/plant.h"

/* Only a client that holds at most this much of a class may use the class's last eighth. */
#define LITTLE_BYTES (256 * KIB)
/* Long enough for a backlog of writes to run. Busy writers would otherwise starve a list. */
#define YIELD_MS 2000

void admission_reservation_init(struct admission_reservation *r, struct admission *admission,
                                enum admission_class class, admission_client client) {
    *r = (struct admission_reservation){.admission = admission,
                                        .entry.client = client,
                                        .class = class};
}

/* Books that `r` now holds `bytes` instead of `held`. The unsigned difference may wrap around. */
static void book(const struct admission_reservation *r, size_t held, size_t bytes) {
    if (bytes == held)
        return;
    struct admission *admission = r->admission;
    atomic_size_t *own = &admission->accounts[admission_account(r->entry.client)].bytes[r->class];
    CHECK(atomic_fetch_add_explicit(own, bytes - held, memory_order_relaxed) + bytes >= held);
    atomic_fetch_add_explicit(&admission->classes[r->class].used_bytes, bytes - held,
                              memory_order_relaxed);
}

void admission_resize(struct admission_reservation *r, size_t bytes) {
    size_t held = atomic_load_explicit(&r->bytes, memory_order_relaxed);
    atomic_store_explicit(&r->bytes, bytes, memory_order_relaxed);
    book(r, held, bytes);
}

void admission_move(struct admission_reservation *r, enum admission_class class, size_t bytes) {
    if (class != r->class)
        admission_release(r);
    r->class = class;
    admission_resize(r, bytes);
}

void admission_shrink_by(struct admission_reservation *r, size_t bytes) {
    size_t held = atomic_load(&r->bytes);
    while (!atomic_compare_exchange_weak(&r->bytes, &held, admission__excess(held, bytes)))
        ;
    book(r, held, admission__excess(held, bytes));
}

/* ---- The rules of the classes ---------------------------------------------------------------- */

static bool is_within_share(const struct admission_reservation *r, size_t bytes) {
    const struct admission *admission = r->admission;
    size_t own = admission_used_by(admission, r->class, r->entry.client);
    size_t more = bytes - r->bytes;
    switch (admission->classes[r->class].rule) {
    case ADMISSION_IN_TURN:
    case ADMISSION_UNTIL_FULL: break;
    case ADMISSION_HALF_EACH:
        return own == r->bytes || own + more <= admission_limit(admission, r->class) / 2 ||
               PLANTED(client_takes_whole_class);
    case ADMISSION_FEW_FIRST:
    case ADMISSION_LONG_LIVED:
        return own + more <= LITTLE_BYTES || admission_used(admission, r->class) + more <=
                                                 admission_limit(admission, r->class) / 8 * 7;
    }
    return true;
}

static bool fits(const struct admission_reservation *r, size_t bytes) {
    const struct admission__class *class = &r->admission->classes[r->class];
    if (class->rule == ADMISSION_FEW_FIRST &&
        admission_used_by(r->admission, r->class, r->entry.client) == 0)
        return true;
    if (class->rule == ADMISSION_UNTIL_FULL || class->rule == ADMISSION_FEW_FIRST)
        return class->used_bytes <= class->maximum_bytes;
    return admission__fits(r->admission, r->class, r->bytes, bytes);
}

/* A backlog of writes takes more than its charge when it runs, so a list lets it go first. */
static bool yield_to_writes(struct admission_reservation *r, size_t bytes, uint64_t now_ms) {
    if (r->class != ADMISSION_LISTS || r->has_waited ||
        !admission_has_waiting(r->admission, ADMISSION_WRITE_PAGES) ||
        !admission__is_memory_low_with(r->admission, bytes))
        return false;
    if (r->yields_until_ms == 0)
        r->yields_until_ms = now_ms + YIELD_MS;
    return now_ms < r->yields_until_ms;
}

/* A new request queues behind its client's waiters, and leaves space for the next waiter. */
static bool may_overtake(const struct admission_reservation *r, size_t bytes) {
    struct admission__class *class = &r->admission->classes[r->class];
    if (r->has_waited || class->waiting_bytes == 0 || PLANTED(newcomer_overtakes))
        return true;
    pthread_mutex_lock(&r->admission->lock);
    bool is_behind = admission_queue_find(&class->waiting, r->entry.client) != NULL;
    pthread_mutex_unlock(&r->admission->lock);
    return !is_behind && fits(r, bytes + class->awaited_bytes);
}

bool admission_reserve(struct admission_reservation *r, size_t bytes, uint64_t now_ms) {
    CHECK(r->wanted_bytes == 0);
    if (bytes <= r->bytes)
        return true;
    if (is_within_share(r, bytes) && fits(r, bytes) && may_overtake(r, bytes) &&
        !yield_to_writes(r, bytes, now_ms)) {
        admission_resize(r, bytes);
        return true;
    }
    /* Pages and lists queue next. Events are shared, so other clients may pin this client's. */
    bool is_queued =
        r->admission->classes[r->class].rule == ADMISSION_HALF_EACH && r->class != ADMISSION_EVENTS;
    if (!is_queued)
        admission_relieve(r->admission, r->class, bytes - r->bytes, now_ms);
    return false;
}

/* Such responses get a quarter of the class, because streams slow down once a third is used. */
bool admission_pass(struct admission_reservation *r, size_t bytes) {
    const struct admission__class *responses = &r->admission->classes[ADMISSION_RESPONSES];
    admission_release(r);
    if (admission_used_by(r->admission, r->class, r->entry.client) > 0 ||
        !admission_has_room(r->admission, ADMISSION_RESPONSES, bytes) ||
        responses->used_bytes + bytes > responses->maximum_bytes / 4)
        return false;
    admission_move(r, ADMISSION_RESPONSES, bytes);
    return true;
}

/* ---- Waiting --------------------------------------------------------------------------------- */

void admission_wait(struct admission_reservation *r, size_t bytes, uint64_t now_ms) {
    struct admission__class *class = &r->admission->classes[r->class];
    CHECK(bytes > 0);
    admission_release(r);
    r->wanted_bytes = bytes;
    r->waits_since_ms = now_ms;
    pthread_mutex_lock(&r->admission->lock);
    admission_queue_add(&class->waiting, &r->entry);
    class->waiting_bytes += bytes;
    pthread_mutex_unlock(&r->admission->lock);
}

bool admission_has_waiting(const struct admission *admission, enum admission_class class) {
    return admission->classes[class].waiting_bytes > 0;
}

/* The caller holds the lock. The next call of admission_next() selects the next waiter. */
static void stop_waiting(struct admission_reservation *r) {
    struct admission__class *class = &r->admission->classes[r->class];
    admission_queue_remove(&class->waiting, &r->entry);
    class->waiting_bytes -= r->wanted_bytes;
    if (!PLANTED(departed_waiter_is_awaited))
        class->awaited_bytes = 0;
    r->wanted_bytes = 0;
}

/* The caller holds the lock. A client that has used up its share is skipped. A client that waits
 * because the class is full is not skipped, or smaller items could starve it. */
static struct admission_reservation *grant(struct admission *admission, enum admission_class class,
                                           uint64_t now_ms) {
    for (struct admission_entry *entry = admission_queue_first(&admission->classes[class].waiting);
         entry != NULL; entry = admission_queue_next(entry)) {
        struct admission_reservation *r = CONTAINER_OF(entry, struct admission_reservation, entry);
        size_t bytes = r->wanted_bytes;
        if (class == ADMISSION_LISTS) /* the limit may have fallen, and its owner will notice */
            bytes = least(bytes, admission_limit(admission, class));
        if (!is_within_share(r, bytes))
            continue;
        if (!fits(r, bytes) || yield_to_writes(r, bytes, now_ms)) {
            admission->classes[class].awaited_bytes = bytes;
            return NULL;
        }
        stop_waiting(r);
        admission_resize(r, bytes);
        return r;
    }
    admission->classes[class].awaited_bytes = 0;
    return NULL;
}

struct admission_reservation *admission_next(struct admission *admission,
                                             enum admission_class class, uint64_t now_ms) {
    if (!admission_has_waiting(admission, class))
        return NULL;
    pthread_mutex_lock(&admission->lock);
    struct admission_reservation *r = grant(admission, class, now_ms);
    pthread_mutex_unlock(&admission->lock);
    if (r == NULL) {
        admission_relieve(admission, class, admission->classes[class].awaited_bytes, now_ms);
        return NULL;
    }
    r->has_waited = true;
    admission_count_wait(admission, class, now_ms - least(now_ms, r->waits_since_ms));
    return r;
}

void admission_release(struct admission_reservation *r) {
    if (r->wanted_bytes > 0) {
        pthread_mutex_lock(&r->admission->lock);
        stop_waiting(r);
        pthread_mutex_unlock(&r->admission->lock);
    }
    admission_stop_awaiting(r);
    admission_resize(r, 0);
    r->has_waited = false;
    r->yields_until_ms = 0;
}
