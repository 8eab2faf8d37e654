/* From facts to incidents: the gravest fact leads, and those that overlap it join it. A fact that
 * has not ended is an active alert, and belongs to no incident. */
#include "incidents/internal.h"

#include "base/check.h"

#include <stdlib.h>

/* Members need up to this long to notice a change. */
#define OVERLAP_SLACK_MS 5000

static bool overlaps(const struct incidents_fact *a, const struct incidents_fact *b) {
    return begins_by(a, b->until_ms, OVERLAP_SLACK_MS) &&
           begins_by(b, a->until_ms, OVERLAP_SLACK_MS);
}

static int gravity_of(const struct incidents_fact *fact) {
    int write_stop = is_named(fact, OUTAGE) ? 2 : is_named(fact, FAILOVER);
    return 4 * write_stop + 2 * (fact->severity == NODE_CRITICAL) + is_of_availability(fact);
}

/* The order is total, so that every member finds the same incidents. */
static int gravest_first(const void *left, const void *right) {
    const struct incidents_fact *a = left, *b = right;
    int order = gravity_of(b) - gravity_of(a);
    order = order != 0 ? order : order_of(a->is_effect, b->is_effect);
    order = order != 0 ? order : order_of(b->until_ms - b->from_ms, a->until_ms - a->from_ms);
    order = order != 0 ? order : order_of(a->from_ms, b->from_ms);
    return order != 0 ? order : by_subject(a, b);
}

static int gravest_and_newest_first(const void *left, const void *right) {
    const struct incidents_fact *a = *(const struct incidents_fact *const *)left;
    const struct incidents_fact *b = *(const struct incidents_fact *const *)right;
    int order = gravity_of(b) - gravity_of(a);
    order = order != 0 ? order : order_of(b->until_ms, a->until_ms);
    return order != 0 ? order : gravest_first(a, b);
}

/* The same cause on another member, among the facts that are already grouped. */
static const struct incidents_fact *find_original(const struct incidents_story *story,
                                                  const struct incidents_fact *fact) {
    for (const struct incidents_fact *other = story->facts; other < fact; other++)
        if (!fact->is_effect && other->lead && !other->original && overlaps(other, fact) &&
            is_named(other, fact->name) && strcmp(other->about, fact->about) != 0)
            return other;
    return NULL;
}

/* A failover joins only the outage that it ended. Two causes are two incidents. */
static bool may_join(const struct incidents_fact *fact, const struct incidents_fact *lead) {
    if (is_named(fact, FAILOVER))
        return is_named(lead, OUTAGE) && begins_by(fact, lead->until_ms, 0) &&
               begins_by(lead, fact->until_ms, 0);
    return overlaps(lead, fact) && (lead->is_effect || fact->is_effect);
}

/* Each outage leads an incident of its own. What began with a failover belongs to that one, and not
 * to a later one. */
static const struct incidents_fact *find_lead(const struct incidents_story *story,
                                              const struct incidents_fact *fact) {
    if (is_named(fact, OUTAGE))
        return fact;
    for (const struct incidents_fact *other = story->facts; other < fact; other++)
        if (is_named(other, FAILOVER) && is_of_availability(fact) &&
            other->from_ms == fact->from_ms)
            return other->lead;
    for (const struct incidents_fact *other = story->facts; other < fact; other++)
        if (other->lead == other && may_join(fact, other))
            return other;
    return fact;
}

void incidents__group(struct incidents_story *story) {
    story->incidents = calloc(story->fact_count, sizeof(struct incidents_fact *));
    CHECK(story->incidents != NULL);
    qsort(story->facts, story->fact_count, sizeof *story->facts, gravest_first);
    for (size_t i = 0; i < story->fact_count; i++) {
        struct incidents_fact *fact = &story->facts[i];
        if (fact->until_ms == INCIDENTS_ONGOING)
            continue;
        fact->original = find_original(story, fact);
        fact->lead = fact->original ? fact->original->lead : find_lead(story, fact);
        if (fact->lead == fact)
            story->incidents[story->incident_count++] = fact;
    }
    qsort(story->incidents, story->incident_count, sizeof(struct incidents_fact *),
          gravest_and_newest_first);
}
