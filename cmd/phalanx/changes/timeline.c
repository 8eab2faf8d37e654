#include "phalanx/changes/timeline.h"

#include "base/check.h"

#include <stdlib.h>

void cli_timeline_add(struct cli_timeline *timeline, struct cli_moment moment) {
    if ((timeline->count & (timeline->count - 1)) == 0)
        timeline->moments = reallocarray(timeline->moments, 2 * timeline->count + 1, sizeof moment);
    CHECK(timeline->moments != NULL);
    timeline->moments[timeline->count++] = moment;
}

static int compare(const void *first, const void *second) {
    const struct cli_moment *a = first, *b = second;
    if (a->key_hash != b->key_hash)
        return a->key_hash < b->key_hash ? -1 : 1;
    return (a->revision > b->revision) - (a->revision < b->revision);
}

void cli_timeline_sort(struct cli_timeline *timeline) {
    if (timeline->count > 0)
        qsort(timeline->moments, timeline->count, sizeof *timeline->moments, compare);
}

/* The number of changes up to and including `moment`. */
static size_t count_until(const struct cli_timeline *timeline, struct cli_moment moment) {
    size_t low = 0;
    for (size_t high = timeline->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare(&timeline->moments[middle], &moment) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct cli_moment *cli_timeline_next(const struct cli_timeline *timeline,
                                           struct cli_moment moment) {
    size_t low = count_until(timeline, moment);
    bool is_found = low < timeline->count && timeline->moments[low].key_hash == moment.key_hash;
    return is_found ? &timeline->moments[low] : NULL;
}

const struct cli_moment *cli_timeline_run_end(const struct cli_timeline *timeline,
                                              struct cli_moment moment) {
    moment.revision--;
    const struct cli_moment *at = cli_timeline_next(timeline, moment), *last = NULL;
    CHECK(at != NULL);
    if (at > timeline->moments && at[-1].key_hash == at->key_hash && at[-1].is_chosen)
        return NULL;
    for (; at && at->is_chosen; at = cli_timeline_next(timeline, *at))
        last = at;
    while (at && !at->is_chosen)
        at = cli_timeline_next(timeline, *at);
    return at ? NULL : last;
}

const struct cli_moment *cli_timeline_newest(const struct cli_timeline *timeline,
                                             struct cli_moment moment) {
    moment.revision = INT64_MAX;
    size_t count = count_until(timeline, moment);
    CHECK(count > 0 && timeline->moments[count - 1].key_hash == moment.key_hash);
    return &timeline->moments[count - 1];
}

bool cli_timeline_has_state(const struct cli_timeline *timeline, struct cli_moment first,
                            int64_t last_revision, const struct cli_moment *other) {
    if (other->is_put && other->state == 0)
        return false;
    for (const struct cli_moment *at = &first; at && at->revision <= last_revision;
         at = cli_timeline_next(timeline, *at))
        if (at->is_put == other->is_put && at->state == other->state)
            return true;
    return false;
}
