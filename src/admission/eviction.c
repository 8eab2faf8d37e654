/* The eviction policy. During a memory shortage, reservations whose clients have stalled are
 * evicted, oldest first, until they cover the shortfall. This file only marks them: the owner of
 * a reservation ends its call. */
#include "admission/ledger.h"

#include "base/bytes.h"
#include "base/plant.h"

/* After an eviction, its owner gets this long to free the memory before others are evicted. */
#define SETTLE_MS 100

/* A connection sends its responses largely in order. While a client makes progress, its stall
 * deadlines are extended by the time needed to send all of its responses at this rate. */
#define SLOWEST_BYTES_PER_MS KIB

/* A client is receiving pages if it has over RECEIVING_BYTES pending and made recent progress. */
#define RECEIVING_BYTES (6 * MIB)
#define RECEIVING_MS 100

/* What a running read counts for, because it reserves memory only once it knows its size. */
#define RUNNING_BYTES (4 * MIB)

/* A client has a backlog if it holds this much of the lists, and they take this part of their
 * limit, which falls as connections, streams and leases fill the pool. */
#define BACKLOG_BYTES_MIN MIB
#define BACKLOG_PART 4

static uint64_t client_progress_at_ms(const struct admission *admission, admission_client client) {
    return admission->accounts[admission_account(client)].progress_at_ms;
}

/* The classes of responses are adjacent in shares.h. */
static bool has_stalled(const struct admission_reservation *r, uint64_t now_ms) {
    const struct admission *admission = r->admission;
    uint64_t due_at_ms = r->progress_at_ms + ADMISSION_STALL_MS;
    if (now_ms < client_progress_at_ms(admission, r->entry.client) + ADMISSION_STALL_MS)
        for (enum admission_class class = ADMISSION_RESPONSES; class <= ADMISSION_HTTP_LISTS;
             class ++)
            due_at_ms +=
                admission__used_by(admission, class, r->entry.client) / SLOWEST_BYTES_PER_MS;
    return now_ms >= due_at_ms && !PLANTED(stalled_are_kept);
}

/* ---- Holders --------------------------------------------------------------------------------- */

void admission_await_client(struct admission_reservation *r, uint64_t since_ms) {
    if (r->awaits_client)
        return;
    r->awaits_client = true;
    r->progress_at_ms = since_ms;
    pthread_mutex_lock(&r->admission->lock);
    TAILQ_INSERT_TAIL(&r->admission->awaiting, r, link);
    pthread_mutex_unlock(&r->admission->lock);
}

void admission_stop_awaiting(struct admission_reservation *r) {
    if (!r->awaits_client)
        return;
    pthread_mutex_lock(&r->admission->lock);
    TAILQ_REMOVE(&r->admission->awaiting, r, link);
    pthread_mutex_unlock(&r->admission->lock);
    r->awaits_client = false;
    r->verdict = ADMISSION_KEPT;
}

void admission_note_progress(struct admission_reservation *r, uint64_t at_ms) {
    if (!PLANTED(progress_is_ignored))
        r->progress_at_ms = at_ms;
    r->admission->accounts[admission_account(r->entry.client)].progress_at_ms = at_ms;
}

bool admission_take_eviction(struct admission_reservation *r, uint64_t now_ms) {
    enum admission_verdict verdict = ADMISSION_STALLED;
    if (r->verdict == ADMISSION_STALLED && !has_stalled(r, now_ms)) /* the client has resumed */
        atomic_compare_exchange_strong(&r->verdict, &verdict, ADMISSION_KEPT);
    if (r->verdict == ADMISSION_KEPT)
        return false;
    admission_stop_awaiting(r);
    admission_count_refusal(r->admission, r->class);
    return true;
}

bool admission_is_receiving_pages(const struct admission *admission, admission_client client,
                                  size_t running_count, uint64_t now_ms) {
    return now_ms < client_progress_at_ms(admission, client) + RECEIVING_MS &&
           admission__used_by(admission, ADMISSION_PAGES, client) + running_count * RUNNING_BYTES >
               RECEIVING_BYTES;
}

/* ---- Choosing victims; the caller holds the lock --------------------------------------------- */

enum lack {
    LACKS_SHARE, /* the class has free space, but each waiting client has used up its share */
    LACKS_CLASS,
    LACKS_POOL,
};

static bool is_in_the_way(const struct admission_reservation *r, enum admission_class class,
                          enum lack lack) {
    const struct admission_queue *waiting = &r->admission->classes[class].waiting;
    if (r->class == class || PLANTED(any_class_is_evicted))
        return lack != LACKS_SHARE || admission_queue_find(waiting, r->entry.client) != NULL;
    return lack == LACKS_POOL && admission__borrowed(r->admission, r->class) > 0;
}

/* Returns the number of bytes that are still needed. */
static size_t evict_stalled(struct admission *admission, enum admission_class class, enum lack lack,
                            size_t lacking_bytes, uint64_t now_ms) {
    for (struct admission_reservation *r = TAILQ_FIRST(&admission->awaiting);
         r != NULL && lacking_bytes > 0; r = TAILQ_NEXT(r, link)) {
        if (!is_in_the_way(r, class, lack) || r->verdict != ADMISSION_KEPT ||
            !has_stalled(r, now_ms))
            continue;
        r->verdict = ADMISSION_STALLED;
        lacking_bytes = admission__excess(lacking_bytes, r->bytes);
    }
    return lacking_bytes;
}

/* The newest list of the client that holds the most, if that is more than `most_bytes`. */
static struct admission_reservation *find_heaviest(struct admission *admission, size_t most_bytes) {
    struct admission_reservation *heaviest = NULL;
    struct admission_reservation *r;
    TAILQ_FOREACH_REVERSE(r, &admission->awaiting, admission__holders, link) {
        size_t held = admission__used_by(admission, ADMISSION_LISTS, r->entry.client);
        if (r->class == ADMISSION_LISTS && r->verdict == ADMISSION_KEPT && r->bytes > 0 &&
            held > most_bytes) {
            most_bytes = held;
            heaviest = r;
        }
    }
    return heaviest;
}

/* ---- Shortages ------------------------------------------------------------------------------- */

uint64_t admission_shortages(const struct admission *admission) {
    return admission->shortages;
}

void admission__relieve(struct admission *admission, enum admission_class class, size_t bytes,
                        uint64_t now_ms) {
    struct admission__class *ledger = &admission->classes[class];
    if (ledger->rule == ADMISSION_LONG_LIVED) /* these classes take no part in eviction */
        return;
    if (now_ms >= ledger->evict_at_ms) {
        size_t wanted = ledger->used_bytes + bytes;
        size_t waiting = ledger->waiting_bytes;
        bool is_pool_short = wanted > admission__limit_now(admission, class) &&
                             wanted <= admission_limit(admission, class);
        enum lack lack = bytes == 0 ? LACKS_SHARE : is_pool_short ? LACKS_POOL : LACKS_CLASS;
        pthread_mutex_lock(&admission->lock);
        ledger->evict_at_ms = now_ms + SETTLE_MS;
        (void)evict_stalled(admission, class, lack, bytes > waiting ? bytes : waiting,
                            now_ms); /* a caller that still lacks memory retries */
        pthread_mutex_unlock(&admission->lock);
    }
    admission->shortages++;
}

static bool has_backlog(const struct admission *admission, admission_client client) {
    return admission__used_by(admission, ADMISSION_LISTS, client) > BACKLOG_BYTES_MIN &&
           admission_used(admission, ADMISSION_LISTS) >
               admission_limit(admission, ADMISSION_LISTS) / BACKLOG_PART;
}

bool admission_reserve_by_force(struct admission_reservation *r, size_t bytes, uint64_t now_ms) {
    struct admission *admission = r->admission;
    struct admission_reservation *victim;
    CHECK(r->bytes == 0 && r->wanted_bytes == 0);
    r->class = ADMISSION_LISTS;
    if (admission_is_memory_low(admission) && has_backlog(admission, r->entry.client)) {
        admission_count_refusal(admission, ADMISSION_LISTS);
        return false;
    }
    pthread_mutex_lock(&admission->lock);
    /* Copies of such responses wait on the links to other nodes, and nothing else bounds those. */
    size_t used = admission_used(admission, ADMISSION_LISTS) +
                  admission__excess(admission__used_by(admission, ADMISSION_RESPONSES, 0),
                                    admission_maximum(admission, ADMISSION_RESPONSES));
    size_t own = admission__used_by(admission, ADMISSION_LISTS, r->entry.client) + bytes;
    size_t lacking = least(used, admission__excess(used + bytes, admission->pool_bytes));
    lacking = evict_stalled(admission, ADMISSION_LISTS, LACKS_CLASS, lacking, now_ms);
    while (lacking > 0 && (victim = find_heaviest(admission, own)) != NULL) {
        victim->verdict = ADMISSION_DISPLACED;
        lacking = admission__excess(lacking, victim->bytes);
    }
    if (lacking == 0)
        admission_resize(r, bytes);
    else
        admission_count_refusal(admission, ADMISSION_LISTS);
    pthread_mutex_unlock(&admission->lock);
    return lacking == 0;
}
