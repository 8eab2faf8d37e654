/* Recent key counts. Every page of a list reports how many keys remain, and counting them for each
 * page would make paging quadratic. The count of a span at a revision never changes, so a later
 * request starts from it and counts only the difference (pin_count.c). */
#ifndef PHALANX_KV_COUNTS_H
#define PHALANX_KV_COUNTS_H

#include "kv/machine.h"

/* Reading one change from the history costs about as much as counting this many keys. */
#define KV_KEYS_PER_CHANGE 8

struct kv_count {
    int64_t revision; /* 0: empty */
    int64_t keys;
    size_t key_len;
    size_t end_len;
    uint8_t bounds[2 * KEY_BYTES_MAX]; /* the span's key, then its end */
};

/* Sets the span. Returns false if the span is too long to store or has an empty end. */
bool kv__count_set_span(struct kv_count *count, struct kv_span span);
struct kv_span kv__count_span(const struct kv_count *count);

/* Remembers a count in place of the oldest, unless it is empty or memory is short. */
void kv__counts_add(struct kv_machine *m, const struct kv_count *count);

/* Copies the nearest count with the range's end that starts at or before its key, if there is one.
 * The changes between the two revisions are not compacted. */
void kv__counts_find(const struct kv_machine *m, const struct kv_range *range,
                     struct kv_count *ret_count);

#endif
