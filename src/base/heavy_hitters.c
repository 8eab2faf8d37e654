#include "base/heavy_hitters.h"

#include <stdlib.h>

/* ---- The window ---------------------------------------------------------------------------- */

static void forget_slot(struct hitter *hitter, uint64_t slot) {
    size_t at = slot % HITTERS_SLOTS;
    hitter->count -= hitter->counts[at];
    hitter->bytes -= hitter->byte_counts[at];
    hitter->counts[at] = 0;
    hitter->byte_counts[at] = 0;
    if (hitter->inherited_slot + HITTERS_SLOTS <= slot)
        hitter->inherited = 0;
}

/* Each new slot takes the place of the oldest. */
static void move_to(struct heavy_hitters *hitters, uint64_t now_ms) {
    uint64_t now = now_ms / HITTERS_SLOT_MS;
    if (now > hitters->slot + HITTERS_SLOTS)
        hitters->slot = now - HITTERS_SLOTS; /* all are forgotten below */
    while (hitters->slot < now) {
        hitters->slot++;
        for (size_t i = 0; i < hitters->count; i++)
            forget_slot(&hitters->hitters[i], hitters->slot);
    }
}

/* ---- Keys ---------------------------------------------------------------------------------- */

static struct hitter *find(struct heavy_hitters *hitters, struct bytes key) {
    for (size_t i = 0; i < hitters->count; i++) {
        struct hitter *hitter = &hitters->hitters[i];
        if (bytes_equal(bytes_of(hitter->key, hitter->key_len), key))
            return hitter;
    }
    return NULL;
}

/* What decides who stays. */
static uint64_t weight(const struct hitter *hitter) {
    return hitter->count + hitter->inherited;
}

static struct hitter *lightest(struct heavy_hitters *hitters) {
    struct hitter *lightest = &hitters->hitters[0];
    for (size_t i = 1; i < hitters->count; i++) {
        struct hitter *hitter = &hitters->hitters[i];
        bool is_older = hitter->last_ms < lightest->last_ms;
        if (weight(hitter) < weight(lightest) || (weight(hitter) == weight(lightest) && is_older))
            lightest = hitter;
    }
    return lightest;
}

static struct hitter *enter(struct heavy_hitters *hitters, struct bytes key) {
    bool is_full = hitters->count == HITTERS_MAX;
    struct hitter *hitter = is_full ? lightest(hitters) : &hitters->hitters[hitters->count++];
    *hitter = (struct hitter){.key_len = key.len,
                              .inherited = is_full ? weight(hitter) : 0,
                              .inherited_slot = hitters->slot};
    if (key.len > 0)
        memcpy(hitter->key, key.data, key.len);
    return hitter;
}

void heavy_hitters_add(struct heavy_hitters *hitters, struct bytes key, uint64_t count,
                       uint64_t bytes, uint64_t now_ms) {
    move_to(hitters, now_ms);
    if (key.len > HITTER_KEY_BYTES_MAX)
        key.len = HITTER_KEY_BYTES_MAX;
    struct hitter *hitter = find(hitters, key);
    if (!hitter)
        hitter = enter(hitters, key);
    size_t at = hitters->slot % HITTERS_SLOTS;
    hitter->count += count;
    hitter->counts[at] += count;
    hitter->bytes += bytes;
    hitter->byte_counts[at] += bytes;
    hitter->total += count;
    hitter->last_ms = now_ms;
}

/* ---- The list ------------------------------------------------------------------------------ */

static int compare(const void *left, const void *right) {
    const struct hitter *a = left;
    const struct hitter *b = right;
    if (a->count != b->count)
        return a->count < b->count ? 1 : -1;
    return (a->last_ms < b->last_ms) - (a->last_ms > b->last_ms);
}

void heavy_hitters_sort(struct heavy_hitters *hitters, uint64_t now_ms) {
    move_to(hitters, now_ms);
    qsort(hitters->hitters, hitters->count, sizeof hitters->hitters[0], compare);
}

/* The newest slot is not over yet. */
uint64_t heavy_hitters_span_ms(uint64_t begun_ms, uint64_t now_ms) {
    uint64_t window_ms = HITTERS_WINDOW_MS - HITTERS_SLOT_MS + now_ms % HITTERS_SLOT_MS + 1;
    uint64_t lived_ms = now_ms - begun_ms + 1;
    return lived_ms < window_ms ? lived_ms : window_ms;
}
