#include "rpc/server/clients.h"

#include "base/check.h"
#include "base/heavy_hitters.h"
#include "base/mix.h"

#include <pthread.h>
#include <stdlib.h>

/* Streams cannot take all rows, so that a new heavy client always finds one. */
#define STREAM_ROWS_MAX (NODE_CLIENT_ROWS_MAX / 4 * 3)

/* For eviction, this many bytes or microseconds weigh as much as one call or message. */
#define BYTES_PER_WEIGHT (4 * KIB)
#define WAIT_US_PER_WEIGHT 1000

struct rpc__client_row {
    struct node_client_row shown; /* its measures include the sums of `slots` */
    uint64_t slots[HITTERS_SLOTS][NODE_WINDOW_MEASURES];
    struct second {
        uint64_t at_s;
        uint64_t requests;
        uint64_t bytes;
    } seconds[NODE_CURRENT_S + 1]; /* a ring, which includes the second that has begun */
};

struct rpc__clients {
    pthread_mutex_t lock;
    uint64_t slot; /* the newest, counted from the clock's zero */
    size_t count;
    size_t stream_row_count;
    uint64_t hashes[NODE_CLIENT_ROWS_MAX];
    struct rpc__client_row rows[NODE_CLIENT_ROWS_MAX]; /* row 0 sums up all other clients */
};

struct rpc__clients *rpc__clients_new(void) {
    struct rpc__clients *clients = calloc(1, sizeof *clients);
    CHECK(clients != NULL);
    CHECK(pthread_mutex_init(&clients->lock, NULL) == 0);
    clients->count = 1;
    return clients;
}

void rpc__clients_free(struct rpc__clients *clients) {
    CHECK(pthread_mutex_destroy(&clients->lock) == 0);
    free(clients);
}

/* ---- Rows; all with the lock ----------------------------------------------------------------- */

static void add(struct rpc__client_row *row, size_t slot, const uint64_t *measures) {
    for (size_t i = 0; i < NODE_WINDOW_MEASURES; i++) {
        row->slots[slot][i] += measures[i];
        row->shown.measures[i] += measures[i];
    }
}

static void add_now(struct rpc__client_row *row, const uint64_t *measures, uint64_t now_ms) {
    uint64_t now_s = now_ms / 1000;
    struct second *second = &row->seconds[now_s % (NODE_CURRENT_S + 1)];
    if (second->at_s != now_s)
        *second = (struct second){.at_s = now_s};
    second->requests += measures[NODE_CALLS] + measures[NODE_MESSAGES];
    second->bytes += measures[NODE_BYTES];
}

static struct node_client_row shown_at(const struct rpc__client_row *row, uint64_t now_ms) {
    struct node_client_row shown = row->shown;
    for (size_t i = 0; i <= NODE_CURRENT_S; i++) {
        uint64_t age_s = now_ms / 1000 - row->seconds[i].at_s;
        if (age_s == 0 || age_s > NODE_CURRENT_S)
            continue;
        shown.current_requests += row->seconds[i].requests;
        shown.current_bytes += row->seconds[i].bytes;
    }
    return shown;
}

static void forget(struct rpc__client_row *row, size_t slot) {
    for (size_t i = 0; i < NODE_WINDOW_MEASURES; i++) {
        row->shown.measures[i] -= row->slots[slot][i];
        row->slots[slot][i] = 0;
    }
}

static void move_window(struct rpc__clients *clients, uint64_t now_ms) {
    uint64_t now = now_ms / HITTERS_SLOT_MS;
    if (now > clients->slot + HITTERS_SLOTS)
        clients->slot = now - HITTERS_SLOTS;
    while (clients->slot < now) {
        clients->slot++;
        for (size_t i = 0; i < clients->count; i++)
            forget(&clients->rows[i], clients->slot % HITTERS_SLOTS);
    }
}

static uint64_t weight_of(const struct rpc__client_row *row) {
    const uint64_t *measures = row->shown.measures;
    if (measures[NODE_STREAMS] > 0)
        return UINT64_MAX;
    return measures[NODE_CALLS] + measures[NODE_MESSAGES] +
           measures[NODE_BYTES] / BYTES_PER_WEIGHT + measures[NODE_WAIT_US] / WAIT_US_PER_WEIGHT;
}

static size_t evict_lightest(struct rpc__clients *clients) {
    size_t lightest = 1;
    for (size_t i = 2; i < clients->count; i++)
        if (weight_of(&clients->rows[i]) < weight_of(&clients->rows[lightest]))
            lightest = i;
    struct rpc__client_row *row = &clients->rows[lightest];
    CHECK(row->shown.measures[NODE_STREAMS] == 0);
    for (size_t slot = 0; slot < HITTERS_SLOTS; slot++)
        add(&clients->rows[0], slot, row->slots[slot]);
    *row = (struct rpc__client_row){0};
    return lightest;
}

static struct rpc__client_row *row_of(struct rpc__clients *clients, const struct rpc__identity *who,
                                      uint64_t now_ms) {
    uint64_t hash = mix_fnv(mix_fnv(MIX_FNV_BASIS, bytes_of_text(who->address)), who->user);
    move_window(clients, now_ms);
    for (size_t i = 1; i < clients->count; i++) {
        const struct node_client_row *shown = &clients->rows[i].shown;
        if (clients->hashes[i] == hash && strcmp(shown->address, who->address) == 0 &&
            bytes_equal(bytes_of(shown->user, shown->user_len), who->user))
            return &clients->rows[i];
    }
    size_t at = clients->count < NODE_CLIENT_ROWS_MAX ? clients->count++ : evict_lightest(clients);
    struct node_client_row *shown = &clients->rows[at].shown;
    CHECK(who->user.len <= sizeof shown->user);
    clients->hashes[at] = hash;
    memcpy(shown->address, who->address, sizeof shown->address);
    shown->user_len = who->user.len;
    if (who->user.len > 0)
        memcpy(shown->user, who->user.data, who->user.len);
    return &clients->rows[at];
}

/* ---- Counting -------------------------------------------------------------------------------- */

void rpc__clients_add(struct rpc__clients *clients, const struct rpc__identity *who,
                      const uint64_t measures[static NODE_WINDOW_MEASURES], uint64_t now_ms) {
    pthread_mutex_lock(&clients->lock);
    struct rpc__client_row *row = row_of(clients, who, now_ms);
    add(row, clients->slot % HITTERS_SLOTS, measures);
    add_now(row, measures, now_ms);
    pthread_mutex_unlock(&clients->lock);
}

struct rpc__client_row *rpc__clients_open_stream(struct rpc__clients *clients,
                                                 const struct rpc__identity *who, uint64_t now_ms) {
    static const uint64_t one_call[NODE_WINDOW_MEASURES] = {[NODE_CALLS] = 1};
    pthread_mutex_lock(&clients->lock);
    struct rpc__client_row *row = row_of(clients, who, now_ms);
    add(row, clients->slot % HITTERS_SLOTS, one_call);
    add_now(row, one_call, now_ms);
    if (row->shown.measures[NODE_STREAMS] == 0 && clients->stream_row_count >= STREAM_ROWS_MAX)
        row = &clients->rows[0];
    clients->stream_row_count += row->shown.measures[NODE_STREAMS]++ == 0;
    pthread_mutex_unlock(&clients->lock);
    return row;
}

void rpc__clients_add_watches(struct rpc__clients *clients, struct rpc__client_row *row,
                              int64_t watches) {
    pthread_mutex_lock(&clients->lock);
    row->shown.measures[NODE_WATCHES] += (uint64_t)watches;
    pthread_mutex_unlock(&clients->lock);
}

void rpc__clients_close_stream(struct rpc__clients *clients, struct rpc__client_row *row,
                               int64_t watches) {
    pthread_mutex_lock(&clients->lock);
    row->shown.measures[NODE_WATCHES] -= (uint64_t)watches;
    clients->stream_row_count -= --row->shown.measures[NODE_STREAMS] == 0;
    pthread_mutex_unlock(&clients->lock);
}

struct node_clients *rpc__clients_read(struct rpc__clients *clients, uint64_t now_ms) {
    static const uint64_t zeros[NODE_MEASURES];
    struct node_clients *list = malloc(sizeof *list);
    CHECK(list != NULL);
    list->member = list->count = 0;
    pthread_mutex_lock(&clients->lock);
    move_window(clients, now_ms);
    for (size_t i = 0; i < clients->count; i++)
        if (memcmp(clients->rows[i].shown.measures, zeros, sizeof zeros) != 0)
            list->rows[list->count++] = shown_at(&clients->rows[i], now_ms);
    pthread_mutex_unlock(&clients->lock);
    return list;
}
