/* From the records of all members to one list of facts. */
#include "incidents/internal.h"

#include "base/check.h"

#include <stdlib.h>

void incidents__add(struct incidents_facts *facts, const struct incidents_fact *fact) {
    if (facts->count == facts->capacity) {
        facts->capacity = 2 * facts->capacity + 16;
        facts->list = reallocarray(facts->list, facts->capacity, sizeof *fact);
        CHECK(facts->list != NULL);
    }
    facts->list[facts->count++] = *fact;
}

/* The order is total, so that the order of the witnesses does not matter. */
static int by_subject_and_time(const void *left, const void *right) {
    const struct incidents_fact *a = left, *b = right;
    int order = by_subject(a, b);
    order = order != 0 ? order : order_of(a->from_ms, b->from_ms);
    order = order != 0 ? order : order_of(a->until_ms, b->until_ms);
    return order != 0 ? order : strcmp(a->text, b->text);
}

static struct incidents_facts collect(const struct incidents_witness *witnesses, size_t count) {
    struct incidents_facts claims = {0};
    for (size_t i = 0; i < count; i++)
        for (size_t at = 0; at < witnesses[i].fact_count; at++)
            incidents__add(&claims, &witnesses[i].facts[at]);
    for (size_t i = 0; i < claims.count; i++)
        incidents__backdate(witnesses, count, &claims.list[i]);
    if (claims.count > 0)
        qsort(claims.list, claims.count, sizeof *claims.list, by_subject_and_time);
    return claims;
}

/* The text of a failover has its term, so only its copies have the same. */
static bool continues(const struct incidents_fact *earlier, const struct incidents_fact *fact) {
    if (is_named(fact, FAILOVER) && strcmp(earlier->text, fact->text) != 0)
        return false;
    return by_subject(earlier, fact) == 0 && begins_by(fact, earlier->until_ms, PAUSE_MS);
}

/* Every member records each finding that it hears of. The text is that of the last one to end. */
static void join(const struct incidents_facts *claims, struct incidents_facts *facts) {
    for (size_t i = 0; i < claims->count; i++) {
        const struct incidents_fact *claim = &claims->list[i];
        struct incidents_fact *last = facts->count > 0 ? &facts->list[facts->count - 1] : NULL;
        if (is_named(claim, OUTAGE) || is_named(claim, ABSENCE))
            continue;
        if (!last || !continues(last, claim)) {
            incidents__add(facts, claim);
        } else if (claim->until_ms > last->until_ms) {
            uint64_t from_ms = last->from_ms;
            *last = *claim;
            last->from_ms = from_ms;
        }
    }
}

struct incidents_story incidents_tell(const struct incidents_witness *witnesses, size_t count,
                                      uint64_t from_ms) {
    struct incidents_facts claims = collect(witnesses, count), facts = {0};
    join(&claims, &facts);
    incidents__find_unavailability(witnesses, count, &claims, &facts);
    incidents__align_starts(&claims, &facts);
    free(claims.list);
    struct incidents_story story = {.facts = facts.list};
    for (size_t i = 0; i < facts.count; i++) {
        const struct incidents_fact fact = facts.list[i];
        if (is_named(&fact, OUTAGE) && fact.until_ms == INCIDENTS_ONGOING)
            story.outage_from_ms = fact.from_ms;
        if (fact.until_ms >= from_ms)
            story.facts[story.fact_count++] = fact;
    }
    if (story.fact_count > 0)
        incidents__group(&story);
    return story;
}

void incidents_story_close(struct incidents_story *story) {
    free(story->facts);
    free(story->incidents);
    *story = (struct incidents_story){0};
}
