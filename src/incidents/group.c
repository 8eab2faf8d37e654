/* From facts to incidents: each cause with its effects, led by the worst of them. */
#include "incidents/internal.h"

#include "base/check.h"

#include <stdlib.h>

/* An effect may begin a little before its cause is seen, and end later. */
#define EFFECT_SLACK_MS 60000

/* Outages and absences belong together only if they overlap, give or take the time to notice. */
#define OVERLAP_SLACK_MS 5000

/* What is known of an incident while it is made. */
struct group {
    struct incident *incident;
    const struct incidents_fact *longest_cause;
    uint64_t unavailable_until_ms; /* the end of its facts about availability; 0: it has none */
    bool has_outage;
    struct group *folded_into; /* NULL: it stands for itself */
};

static uint64_t length_ms(const struct incidents_fact *fact) {
    return fact->until_ms - fact->from_ms;
}

static int gravity_of(const struct incidents_fact *fact) {
    return is_named(fact, OUTAGE) + (fact->severity == NODE_CRITICAL);
}

static bool is_graver(const struct incidents_fact *a, const struct incidents_fact *b) {
    return gravity_of(a) != gravity_of(b) ? gravity_of(a) > gravity_of(b)
                                          : length_ms(a) > length_ms(b);
}

const struct incidents_fact *incident_lead(const struct incident *incident) {
    return incident->worst ? incident->worst : &incident->cause;
}

static bool has_ended(const struct group *group) {
    return incident_lead(group->incident)->until_ms != INCIDENTS_ONGOING;
}

static void consider_effect(struct incident *incident, const struct incidents_fact *effect) {
    if (gravity_of(effect) > gravity_of(&incident->cause) &&
        is_graver(effect, incident_lead(incident)))
        incident->worst = effect;
}

/* ---- Effects join their causes --------------------------------------------------------------- */

static bool may_cause(const struct incidents_fact *cause, const struct incidents_fact *effect) {
    return begins_by(effect, cause->until_ms, EFFECT_SLACK_MS) &&
           begins_by(cause, effect->from_ms, EFFECT_SLACK_MS);
}

/* Each outage leads an incident of its own. A cause that lasts would hide a failure for as long. */
static bool can_take(const struct group *group, const struct incidents_fact *effect) {
    const struct incidents_fact *cause = &group->incident->cause;
    if (!is_of_availability(effect))
        return may_cause(cause, effect);
    if (group->unavailable_until_ms == 0)
        return may_cause(cause, effect) && cause->until_ms != INCIDENTS_ONGOING;
    return begins_by(effect, group->unavailable_until_ms, OVERLAP_SLACK_MS) &&
           !(group->has_outage && is_named(effect, OUTAGE));
}

/* The newest one, unless another already has the failure that this effect is a part of. */
static struct group *find_cause(struct group *groups, size_t count,
                                const struct incidents_fact *effect) {
    struct group *found = NULL;
    for (size_t i = count; i > 0; i--) {
        struct group *group = &groups[i - 1];
        if (!can_take(group, effect))
            continue;
        if (!is_of_availability(effect) || group->unavailable_until_ms != 0)
            return group;
        found = found ? found : group;
    }
    return found;
}

/* Returns the number of groups. */
static size_t assign(struct incidents_story *story, struct group *groups) {
    size_t count = 0;
    for (size_t i = 0; i < story->fact_count; i++) {
        struct incidents_fact *fact = &story->facts[i];
        struct group *group = fact->is_effect ? find_cause(groups, count, fact) : NULL;
        fact->is_cause = group == NULL;
        if (fact->is_cause) {
            story->memory[count].cause = *fact;
            groups[count] = (struct group){&story->memory[count], .longest_cause = fact};
            group = &groups[count++];
        }
        fact->incident = group->incident;
        consider_effect(group->incident, fact);
        group->has_outage |= is_named(fact, OUTAGE);
        if (is_of_availability(fact) && fact->until_ms > group->unavailable_until_ms)
            group->unavailable_until_ms = fact->until_ms;
    }
    return count;
}

/* ---- One cause on several members, such as a key rotation, is one incident ------------------- */

static bool can_fold(const struct group *earlier, const struct group *group) {
    const struct incidents_fact *cause = &group->incident->cause;
    return !earlier->folded_into && has_ended(earlier) &&
           is_named(&earlier->incident->cause, cause->name) &&
           (earlier->unavailable_until_ms == 0 || group->unavailable_until_ms == 0) &&
           begins_by(cause, earlier->incident->cause.until_ms, EFFECT_SLACK_MS);
}

/* The time spans all causes, so the text is that of the longest one. */
static void fold(struct group *earlier, struct group *group) {
    struct incidents_fact *cause = &earlier->incident->cause;
    uint64_t from_ms = least(cause->from_ms, group->incident->cause.from_ms);
    uint64_t until_ms = group->incident->cause.until_ms;
    until_ms = until_ms > cause->until_ms ? until_ms : cause->until_ms;
    if (is_graver(group->longest_cause, earlier->longest_cause))
        earlier->longest_cause = group->longest_cause;
    *cause = *earlier->longest_cause;
    cause->from_ms = from_ms;
    cause->until_ms = until_ms;
    if (group->incident->worst)
        consider_effect(earlier->incident, group->incident->worst);
    if (earlier->unavailable_until_ms == 0)
        earlier->unavailable_until_ms = group->unavailable_until_ms;
    group->folded_into = earlier;
}

static void fold_all(struct incidents_story *story, struct group *groups, size_t count) {
    for (size_t i = 0; i < count; i++)
        for (size_t at = i; at > 0 && has_ended(&groups[i]) && !groups[i].folded_into; at--)
            if (can_fold(&groups[at - 1], &groups[i]))
                fold(&groups[at - 1], &groups[i]);
    for (size_t i = 0; i < story->fact_count; i++) {
        const struct group *group = &groups[story->facts[i].incident - story->memory];
        if (group->folded_into)
            story->facts[i].incident = group->folded_into->incident;
    }
}

/* ---- In order -------------------------------------------------------------------------------- */

static int causes_first(const void *left, const void *right) {
    const struct incidents_fact *a = left, *b = right;
    int order = order_of(a->is_effect, b->is_effect);
    order = order != 0 ? order : order_of(a->from_ms, b->from_ms);
    order = order != 0 ? order : strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->about, b->about);
}

static int worst_first(const void *left, const void *right) {
    const struct incidents_fact *a = incident_lead(*(struct incident *const *)left);
    const struct incidents_fact *b = incident_lead(*(struct incident *const *)right);
    int order = gravity_of(b) - gravity_of(a);
    order = order != 0 ? order : order_of(b->until_ms, a->until_ms);
    return order != 0 ? order : causes_first(a, b);
}

void incidents__group(struct incidents_story *story) {
    struct group *groups = calloc(story->fact_count, sizeof *groups);
    story->memory = calloc(story->fact_count, sizeof *story->memory);
    story->incidents = calloc(story->fact_count, sizeof(struct incident *));
    CHECK(groups != NULL && story->memory != NULL && story->incidents != NULL);
    qsort(story->facts, story->fact_count, sizeof *story->facts, causes_first);
    size_t count = assign(story, groups);
    fold_all(story, groups, count);
    for (size_t i = 0; i < count; i++)
        if (!groups[i].folded_into && has_ended(&groups[i]))
            story->incidents[story->incident_count++] = groups[i].incident;
    qsort(story->incidents, story->incident_count, sizeof(struct incident *), worst_first);
    free(groups);
}
