/* The most frequent keys of a stream over the last minutes, in bounded memory: Space-Saving
 * (Metwally, Agrawal, El Abbadi 2005), with a sliding window.
 *
 * A key that makes up more than 1/HITTERS_MAX of the window is always in the list. What is shown of
 * a key never exceeds its true count, and is exact while no more than HITTERS_MAX keys come.
 *
 * Not for several threads by itself. */
#ifndef PHALANX_HEAVY_HITTERS_H
#define PHALANX_HEAVY_HITTERS_H

#include "base/bytes.h"

#define HITTERS_MAX ((size_t)64)

/* The longest key; of a longer one only the beginning counts. */
#define HITTER_KEY_BYTES_MAX ((size_t)160)

/* The window, and the steps in which it moves. */
#define HITTERS_WINDOW_MS 300000
#define HITTERS_SLOTS 10
#define HITTERS_SLOT_MS (HITTERS_WINDOW_MS / HITTERS_SLOTS)

struct hitter {
    uint8_t key[HITTER_KEY_BYTES_MAX];
    size_t key_len;
    uint64_t count; /* in the window */
    uint64_t bytes; /* likewise */
    uint64_t total; /* since the key came into the list */
    uint64_t last_ms;
    /* How often other keys were counted in this place before. It keeps a new key in the list until
     * it has had its chance, and leaves the window with `inherited_slot`. */
    uint64_t inherited;
    uint64_t inherited_slot;
    uint64_t counts[HITTERS_SLOTS]; /* by slot */
    uint64_t byte_counts[HITTERS_SLOTS];
};

/* Zeroed before its first use. */
struct heavy_hitters {
    uint64_t slot; /* the newest, counted from the clock's zero */
    size_t count;
    struct hitter hitters[HITTERS_MAX];
};

/* The key came `count` times, with so many bytes all together. */
void heavy_hitters_add(struct heavy_hitters *hitters, struct bytes key, uint64_t count,
                       uint64_t bytes, uint64_t now_ms);

/* Order the list, the most frequent of the window first. Keys that were not seen for longer than
 * the window come last, with `count` 0. */
void heavy_hitters_sort(struct heavy_hitters *hitters, uint64_t now_ms);

/* How long the window is at `now_ms` in a list that was begun at `begun_ms`: for rates. */
uint64_t heavy_hitters_span_ms(uint64_t begun_ms, uint64_t now_ms);

#endif
