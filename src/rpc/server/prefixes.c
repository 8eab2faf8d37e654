#include "rpc/server/prefixes.h"

#include <stdlib.h>

/* Of each key, apart from the empty one. */
#define LEVELS_MAX 4

/* A prefix is listed by itself with this part of all requests. */
#define LISTED_PART 50

_Static_assert(NODE_PREFIX_BYTES_MAX <= HITTER_KEY_BYTES_MAX, "a prefix has room");

static bool is_delimiter(uint8_t byte) {
    return byte == '/' || byte == ':' || byte == '.';
}

void rpc__prefixes_add(struct heavy_hitters *prefixes, struct bytes key, uint64_t count,
                       uint64_t now_ms) {
    unsigned levels = 0;
    heavy_hitters_add(prefixes, bytes_of(key.data, 0), count, 0, now_ms);
    /* A delimiter in front, as of "/registry/", begins the first one. */
    for (size_t i = 1; i < key.len && i < NODE_PREFIX_BYTES_MAX && levels < LEVELS_MAX; i++)
        if (is_delimiter(key.data[i])) {
            heavy_hitters_add(prefixes, bytes_of(key.data, i + 1), count, 0, now_ms);
            levels++;
        }
}

/* ---- The list ------------------------------------------------------------------------------ */

static int longest_first(const void *left, const void *right) {
    const struct hitter *const *a = left;
    const struct hitter *const *b = right;
    return ((*a)->key_len < (*b)->key_len) - ((*a)->key_len > (*b)->key_len);
}

static int busiest_first(const void *left, const void *right) {
    const struct node_prefix *a = left;
    const struct node_prefix *b = right;
    return (a->per_1000s < b->per_1000s) - (a->per_1000s > b->per_1000s);
}

static bool is_below(const struct hitter *longer, const struct hitter *shorter) {
    return shorter->key_len < longer->key_len &&
           memcmp(shorter->key, longer->key, shorter->key_len) == 0;
}

static uint64_t count_of_all(const struct heavy_hitters *prefixes) {
    for (size_t i = 0; i < prefixes->count; i++)
        if (prefixes->hitters[i].key_len == 0)
            return prefixes->hitters[i].count;
    return 0;
}

static uint64_t left_of(const struct hitter *hitter, uint64_t listed) {
    return hitter->count > listed ? hitter->count - listed : 0;
}

/* The requests for listed prefixes that begin with this one. */
static uint64_t listed_below(const struct hitter *const *sorted, const uint64_t *listed,
                             size_t at) {
    uint64_t count = 0;
    for (size_t i = 0; i < at; i++)
        if (is_below(sorted[i], sorted[at]))
            count += listed[i];
    return count;
}

static struct node_prefix prefix_of(const struct hitter *hitter, uint64_t count, uint64_t span_ms) {
    struct node_prefix prefix = {.prefix_len = hitter->key_len,
                                 .per_1000s = count * 1000000 / span_ms};
    memcpy(prefix.prefix, hitter->key, hitter->key_len);
    return prefix;
}

size_t rpc__prefixes_read(struct heavy_hitters *prefixes, uint64_t now_ms, uint64_t span_ms,
                          struct node_prefix *ret_prefixes) {
    const struct hitter *sorted[HITTERS_MAX];
    struct node_prefix found[HITTERS_MAX];
    uint64_t listed[HITTERS_MAX] = {0}; /* requests that count for it and no longer one */
    size_t count = 0;
    heavy_hitters_sort(prefixes, now_ms);
    uint64_t listed_min = count_of_all(prefixes) / LISTED_PART + 1;
    for (size_t i = 0; i < prefixes->count; i++)
        sorted[i] = &prefixes->hitters[i];
    qsort(sorted, prefixes->count, sizeof sorted[0], longest_first);
    for (size_t i = 0; i < prefixes->count; i++) {
        uint64_t left = left_of(sorted[i], listed_below(sorted, listed, i));
        if (left < listed_min)
            continue;
        listed[i] = left;
        found[count++] = prefix_of(sorted[i], left, span_ms);
    }
    qsort(found, count, sizeof found[0], busiest_first);
    if (count > NODE_PREFIXES_MAX)
        count = NODE_PREFIXES_MAX;
    memcpy(ret_prefixes, found, count * sizeof found[0]);
    return count;
}
