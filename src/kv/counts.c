#include "kv/counts.h"

#include "kv/range.h"

#include <stdlib.h>

/* About how many clients can page at once without evicting each other's counts. */
#define COUNTS_MAX 256

struct kv_counts {
    size_t added;
    struct kv_count ring[COUNTS_MAX];
};

bool kv__count_set_span(struct kv_count *count, struct kv_span span) {
    struct wire_writer w = wire_writer_of(count->bounds, sizeof count->bounds);
    wire_put(&w, span.key.data, span.key.len);
    wire_put(&w, span.end.data, span.end.len);
    count->key_len = span.key.len;
    count->end_len = span.end.len;
    return !w.has_failed && span.end.len > 0;
}

struct kv_span kv__count_span(const struct kv_count *count) {
    return (struct kv_span){.key = bytes_of(count->bounds, count->key_len),
                            .end = bytes_of(count->bounds + count->key_len, count->end_len)};
}

void kv__counts_add(struct kv_machine *m, const struct kv_count *count) {
    if (count->revision == 0)
        return;
    if (!m->counts)
        m->counts = calloc(1, sizeof *m->counts);
    if (m->counts)
        m->counts->ring[m->counts->added++ % COUNTS_MAX] = *count;
}

static int64_t distance(const struct kv_count *count, int64_t revision) {
    return llabs(count->revision - revision);
}

static bool is_useful(const struct kv_machine *m, const struct kv_count *count,
                      const struct kv_span *wanted, int64_t revision) {
    struct kv_span span = kv__count_span(count);
    return count->revision >= m->meta.compact_revision &&
           distance(count, revision) <= count->keys / KV_KEYS_PER_CHANGE &&
           bytes_equal(span.end, wanted->end) && bytes_compare(span.key, wanted->key) <= 0;
}

static bool is_nearer(const struct kv_count *a, const struct kv_count *b, int64_t revision) {
    int order = bytes_compare(kv__count_span(a).key, kv__count_span(b).key);
    return order > 0 || (order == 0 && distance(a, revision) < distance(b, revision));
}

void kv__counts_find(const struct kv_machine *m, const struct kv_range *range,
                     struct kv_count *ret_count) {
    int64_t revision = kv__range_revision(m, range);
    const struct kv_count *best = NULL;
    for (size_t i = 0; m->counts && i < least(m->counts->added, COUNTS_MAX); i++) {
        const struct kv_count *count = &m->counts->ring[i];
        if (is_useful(m, count, &range->span, revision) &&
            (!best || is_nearer(count, best, revision)))
            best = count;
    }
    if (best)
        *ret_count = *best;
}
