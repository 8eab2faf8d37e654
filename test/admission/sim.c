/* A seeded simulation of admission: clients that read quickly, slowly or not at all compete for
 * pages, lists and the gateway's copies. The checks use a model of their own.
 *
 *   admission-sim FIRST LAST    these seeds must pass, and some of them must catch each planted bug
 */
#include "admission/admission.h"
#include "base/bytes.h"
#include "base/mix.h"
#include "base/plant.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PART MIB
#define CLIENTS 8
#define ITEMS 48
#define TICK_MS 20
#define BUSY_MS 60000

/* Far more than all items need, one after the other. */
#define DRAIN_MS_MAX 900000

static const enum admission_class classes[] = {ADMISSION_PAGES, ADMISSION_LISTS,
                                               ADMISSION_HTTP_PAGES};
#define CLASSES (sizeof classes / sizeof classes[0])

static const char *const plants[] = {"client_takes_whole_class",   "newcomer_overtakes",
                                     "departed_waiter_is_awaited", "progress_is_ignored",
                                     "any_class_is_evicted",       "stalled_are_kept"};
static const char *planted = "";

bool plant_is(const char *name) {
    return strcmp(name, planted) == 0;
}

static uint64_t read_at_ms[CLIENTS + 1];

static uint64_t meter(admission_client client, enum admission_direction direction,
                      uint64_t now_ms) {
    (void)now_ms;
    return direction == ADMISSION_TO_CLIENT ? read_at_ms[client] : 0;
}

struct client {
    uint64_t pause_ms; /* between two pieces of each of its responses */
    uint64_t stalls_at_ms;
};

struct item {
    enum { UNUSED, WAITING, SENDING } state;
    struct admission_reservation memory;
    admission_client client;
    enum admission_class class;
    size_t bytes, sent_bytes;
    uint64_t number;
    uint64_t progress_at_ms;
};

struct world {
    uint64_t random;
    uint64_t now_ms;
    uint64_t item_count;
    struct admission *admission;
    struct client clients[CLIENTS + 1];
    struct item items[ITEMS];
    uint64_t short_until_ms[ADMISSION_CLASSES];
    const char *broken; /* the first rule that was */
};

static uint64_t below(struct world *w, uint64_t end) {
    return mix_next(&w->random) % end;
}

static void require(struct world *w, bool holds, const char *rule) {
    if (!holds && w->broken == NULL)
        w->broken = rule;
}

/* ---- The model ------------------------------------------------------------------------------- */

/* Of one client, or with 0 of all. */
static size_t held(const struct world *w, enum admission_class class, admission_client client) {
    size_t bytes = 0;
    for (const struct item *item = w->items; item < w->items + ITEMS; item++)
        if (item->state == SENDING && item->class == class && (!client || item->client == client))
            bytes += item->bytes;
    return bytes;
}

static bool is_borrowing(const struct world *w, enum admission_class class) {
    size_t reserve_parts = class == ADMISSION_PAGES ? 4 : class == ADMISSION_HTTP_PAGES;
    return held(w, class, 0) > reserve_parts * PART;
}

/* Only these classes can be in the way of somebody who lacks memory of a class. */
static void note_shortage(struct world *w, enum admission_class class) {
    for (size_t i = 0; i < CLASSES; i++)
        if (classes[i] == class || is_borrowing(w, classes[i]))
            w->short_until_ms[classes[i]] = w->now_ms + 1000;
}

static bool may_be_evicted(const struct world *w, const struct item *item) {
    bool is_in_the_way = false;
    for (size_t i = 0; i < CLASSES; i++)
        is_in_the_way |=
            w->now_ms < w->short_until_ms[classes[i]] && held(w, classes[i], item->client) > 0;
    return is_in_the_way && w->now_ms >= w->clients[item->client].stalls_at_ms;
}

static void check_grant(struct world *w, const struct item *item) {
    size_t limit = admission_maximum(w->admission, item->class);
    size_t own = held(w, item->class, item->client);
    size_t all = held(w, item->class, 0);
    require(w, own == 0 || own + item->bytes <= limit / 2, "a client gets half of a class");
    require(w, all == 0 || all + item->bytes <= limit, "a class stays within its maximum");
    for (const struct item *other = w->items; other < w->items + ITEMS; other++)
        require(w,
                other->state != WAITING || other->client != item->client ||
                    other->class != item->class || other->number >= item->number,
                "a client's items are granted in order");
}

/* ---- What owners do -------------------------------------------------------------------------- */

static void start_sending(struct world *w, struct item *item) {
    item->state = SENDING;
    item->progress_at_ms = w->now_ms;
    admission_await_client(&item->memory, w->now_ms);
}

static void end(struct item *item) {
    admission_release(&item->memory);
    item->state = UNUSED;
}

static void arrive(struct world *w, struct item *item) {
    *item = (struct item){.client = (admission_client)(1 + below(w, CLIENTS)),
                          .class = classes[below(w, CLASSES)],
                          .number = ++w->item_count};
    item->bytes = item->class == ADMISSION_LISTS ? (8 + below(w, 41)) * MIB
                                                 : 1 + below(w, 1 + below(w, 8 * MIB));
    admission_reservation_init(&item->memory, w->admission, item->class, item->client);
    item->memory.owner = item;
    if (admission_reserve(&item->memory, item->bytes, w->now_ms)) {
        check_grant(w, item);
        start_sending(w, item);
    } else {
        note_shortage(w, item->class);
        admission_wait(&item->memory, item->bytes, w->now_ms);
        item->state = WAITING;
    }
}

static void serve_waiting(struct world *w, enum admission_class class) {
    struct admission_reservation *granted;
    while ((granted = admission_next(w->admission, class, w->now_ms)) != NULL) {
        check_grant(w, granted->owner);
        start_sending(w, granted->owner);
    }
    if (admission_has_waiting(w->admission, class))
        note_shortage(w, class);
}

static void send_piece(struct world *w, struct item *item) {
    const struct client *client = &w->clients[item->client];
    if (w->now_ms >= client->stalls_at_ms || w->now_ms < item->progress_at_ms + client->pause_ms)
        return;
    item->sent_bytes += MIB; /* as in gRPC, nothing is freed before the end */
    item->progress_at_ms = read_at_ms[item->client] = w->now_ms;
    if (item->sent_bytes >= item->bytes)
        end(item);
}

static void take_evictions(struct world *w) {
    for (struct item *item = w->items; item < w->items + ITEMS; item++) {
        if (item->state != SENDING || !admission_take_eviction(&item->memory, w->now_ms))
            continue;
        require(w, may_be_evicted(w, item), "only a stalled holder in the way is evicted");
        end(item);
    }
}

/* ---- A run ----------------------------------------------------------------------------------- */

static bool tick(struct world *w, bool is_busy) {
    struct item *chosen = &w->items[below(w, ITEMS)];
    bool has_waiting = false;
    w->now_ms += TICK_MS;
    if (is_busy && chosen->state == UNUSED && below(w, 4) == 0)
        arrive(w, chosen);
    else if (is_busy && chosen->state == WAITING && below(w, 8) == 0)
        end(chosen); /* its deadline has passed */
    take_evictions(w);
    for (size_t i = 0; i < CLASSES; i++) {
        serve_waiting(w, classes[i]);
        take_evictions(w);
        has_waiting |= admission_has_waiting(w->admission, classes[i]);
        require(w, admission_used(w->admission, classes[i]) == held(w, classes[i], 0),
                "the ledger equals what is held");
    }
    require(w, held(w, ADMISSION_LISTS, 0) <= ADMISSION_POOL_PARTS * PART, "lists fit the pool");
    for (struct item *item = w->items; item < w->items + ITEMS; item++)
        if (item->state == SENDING)
            send_piece(w, item);
    return has_waiting;
}

static const char *run(uint64_t seed) {
    struct world w = {.random = seed, .now_ms = BUSY_MS};
    w.admission = admission_new(ADMISSION_PARTS * PART, meter);
    memset(read_at_ms, 0, sizeof read_at_ms);
    for (struct client *client = w.clients; client <= w.clients + CLIENTS; client++)
        *client =
            (struct client){.pause_ms = below(&w, 4) == 0 ? below(&w, ADMISSION_STALL_MS / 2) : 0,
                            .stalls_at_ms =
                                below(&w, 3) == 0 ? w.now_ms + below(&w, BUSY_MS) : UINT64_MAX};
    for (uint64_t end_ms = w.now_ms + BUSY_MS; w.now_ms < end_ms;)
        (void)tick(&w, true);
    /* Half of the runs end with all clients leaving at once. */
    for (uint64_t end_ms = w.now_ms + DRAIN_MS_MAX; seed % 2 == 0 && !w.broken && tick(&w, false);)
        require(&w, w.now_ms < end_ms, "everybody who waits is served");
    for (struct item *item = w.items; item < w.items + ITEMS; item++)
        if (item->state != UNUSED)
            end(item);
    struct item *page = &w.items[0];
    admission_reservation_init(&page->memory, w.admission, ADMISSION_PAGES, 1);
    admission_resize(&page->memory, PART);
    require(&w, admission_has_room(w.admission, ADMISSION_PAGES, 29 * PART),
            "what nobody holds or awaits is free");
    end(page);
    require(&w, admission_used_total(w.admission) == 0, "all memory returns");
    admission_unref(w.admission);
    return w.broken;
}

/* The first seed that breaks a rule, or 0. */
static uint64_t search(uint64_t first, uint64_t last) {
    for (uint64_t seed = first; seed <= last; seed++) {
        const char *broken = run(seed);
        if (broken == NULL)
            continue;
        printf("%-28s seed %" PRIu64 " breaks: %s\n", planted, seed, broken);
        return seed;
    }
    return 0;
}

int main(int argc, char **argv) {
    uint64_t first = argc == 3 ? strtoull(argv[1], NULL, 10) : 0;
    uint64_t last = argc == 3 ? strtoull(argv[2], NULL, 10) : 0;
    if (first == 0 || last < first) {
        (void)fprintf(stderr, "usage: admission-sim FIRST_SEED LAST_SEED\n");
        return 2;
    }
    uint64_t seed = search(first, last);
    if (seed != 0) {
        printf("replay: admission-sim %" PRIu64 " %" PRIu64 "\n", seed, seed);
        return 1;
    }
    int missed = 0;
    for (size_t i = 0; i < sizeof plants / sizeof plants[0]; i++) {
        planted = plants[i];
        if (search(first, last) == 0) {
            printf("%-28s was not caught\n", planted);
            missed++;
        }
    }
    return missed > 0;
}
