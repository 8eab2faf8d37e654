/* The keys that some permissions grant together, as sorted spans. A check is one binary search. */
#ifndef PHALANX_KV_SPAN_SET_H
#define PHALANX_KV_SPAN_SET_H

#include "base/sha256.h"
#include "kv/kv.h"

struct kv_span_set {
    /* The spans neither overlap nor touch. `end` is exclusive, and empty if there is no bound. */
    struct kv_span *spans;
    size_t count;
    size_t bytes;                 /* allocated memory */
    uint8_t digest[SHA256_BYTES]; /* sets with the same digest have the same keys */
};

/* The keys for which `permissions` grant `kind`. The set has its own copies. STATUS_NO_MEMORY. */
enum status kv__span_set_init(struct kv_span_set *set, const struct kv_permission *permissions,
                              size_t count, enum kv_permission_kind kind);
void kv__span_set_close(struct kv_span_set *set);

/* For an empty span, whose end is not after its key, only the key is checked. */
bool kv__span_set_covers(const struct kv_span_set *set, const struct kv_span *span);

/* Whether the set has any key of a span that has an end. An empty span is treated as above. */
bool kv__span_set_overlaps(const struct kv_span_set *set, const struct kv_span *span);

#endif
