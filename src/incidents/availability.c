/* Outages and absences: what the members claim, checked against the states that they recorded. */
#include "incidents/internal.h"

#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

/* As for the findings: an election is no outage. */
#define OUTAGE_MS_MIN 5000

/* ---- A member at a moment -------------------------------------------------------------------- */

static size_t count_changes_until(const struct incidents_witness *witness, uint64_t at_ms) {
    size_t low = 0, high = witness->change_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (witness->changes[middle].at_ms <= at_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* `witness` is NULL for a member that has left. */
static enum incidents_state state_at(const struct incidents_witness *witness, uint64_t at_ms) {
    size_t count = witness ? count_changes_until(witness, at_ms) : 0;
    return count > 0 ? witness->changes[count - 1].state : INCIDENTS_UNKNOWN;
}

/* Whether the member had no leader, or was restarting and found none before and afterward. */
static bool lacks_leader(const struct incidents_witness *witness, uint64_t at_ms) {
    size_t count = count_changes_until(witness, at_ms), later = witness->change_count - count;
    if (state_at(witness, at_ms) != INCIDENTS_DOWN || count < 2 || later == 0)
        return state_at(witness, at_ms) == INCIDENTS_LEADERLESS;
    const struct incidents_change *next = &witness->changes[count];
    return next[-2].state == INCIDENTS_LEADERLESS && next->state == INCIDENTS_LEADERLESS &&
           (later == 1 || next[1].at_ms - next->at_ms >= OUTAGE_MS_MIN);
}

/* Whether the member stopped serving as soon as it could have noticed a loss at that moment. */
static bool stops_serving_soon(const struct incidents_witness *witness, uint64_t at_ms) {
    size_t count = count_changes_until(witness, at_ms);
    return count < witness->change_count && witness->changes[count].at_ms - at_ms < NOTICE_SLACK_MS;
}

/* ---- The cluster at a moment ----------------------------------------------------------------- */

struct search {
    const struct incidents_witness *witnesses;
    size_t witness_count;
    const struct incidents_facts *claims;
    uint64_t *moments; /* sorted; between two of them, no state and no claim changes */
    size_t moment_count;
    struct incidents_facts *found;
};

/* Whether the fact holds at that moment. If so, writes its text. `claim` is NULL if no member
 * claims it then. */
typedef bool holds_at(const struct search *s, uint64_t at_ms, const struct incidents_fact *claim,
                      struct incidents_fact *fact);

static bool is_outage(const struct search *s, uint64_t at_ms, const struct incidents_fact *claim,
                      struct incidents_fact *fact) {
    size_t voters = 0, down = 0;
    bool is_leader_missed = claim != NULL, is_serving = false;
    for (size_t i = 0; i < s->witness_count; i++) {
        const struct incidents_witness *witness = &s->witnesses[i];
        enum incidents_state state = state_at(witness, at_ms);
        if (state == INCIDENTS_SERVING && !stops_serving_soon(witness, at_ms))
            return false;
        is_serving |= state == INCIDENTS_SERVING;
        voters += witness->is_voter;
        down += witness->is_voter && state == INCIDENTS_DOWN;
        is_leader_missed |= lacks_leader(witness, at_ms);
    }
    bool is_quorum_down = down > 0 && voters - down <= voters / 2;
    if (is_quorum_down && down == voters)
        snprintf(fact->text, sizeof fact->text, "writes were unavailable: no voter was running");
    else if (is_quorum_down)
        snprintf(fact->text, sizeof fact->text,
                 "no quorum, so writes were unavailable: %zu of %zu voters were not running", down,
                 voters);
    else
        snprintf(fact->text, sizeof fact->text, "%s",
                 claim ? claim->text : "writes were unavailable: there was no leader");
    return is_quorum_down || (is_leader_missed && !is_serving);
}

static const struct incidents_witness *find_witness(const struct search *s, const char *name) {
    for (size_t i = 0; i < s->witness_count; i++)
        if (strcmp(s->witnesses[i].name, name) == 0)
            return &s->witnesses[i];
    return NULL;
}

static bool is_absent(const struct search *s, uint64_t at_ms, const struct incidents_fact *claim,
                      struct incidents_fact *fact) {
    enum incidents_state state = state_at(find_witness(s, fact->about), at_ms);
    if (state == INCIDENTS_DOWN) {
        snprintf(fact->text, sizeof fact->text, "%.200s was not running", fact->about);
        return true;
    }
    if (state == INCIDENTS_SERVING || !claim)
        return false;
    memcpy(fact->text, claim->text, sizeof fact->text);
    return true;
}

/* ---- From moments to spans ------------------------------------------------------------------- */

/* The claims of one fact, visited in the order of time. */
struct cursor {
    size_t next;
    const struct incidents_fact *lasting; /* of those that have begun, the last to end */
};

static bool is_claim_of(const struct search *s, size_t index, const struct incidents_fact *fact) {
    const struct incidents_fact *claim = &s->claims->list[index];
    return is_named(claim, fact->name) && strcmp(claim->about, fact->about) == 0;
}

static const struct incidents_fact *claim_at(const struct search *s, struct cursor *cursor,
                                             const struct incidents_fact *fact, uint64_t at_ms) {
    for (; cursor->next < s->claims->count; cursor->next++) {
        const struct incidents_fact *claim = &s->claims->list[cursor->next];
        if (!is_claim_of(s, cursor->next, fact))
            continue;
        if (claim->from_ms > at_ms)
            break;
        if (!cursor->lasting || claim->until_ms > cursor->lasting->until_ms)
            cursor->lasting = claim;
    }
    return cursor->lasting && cursor->lasting->until_ms > at_ms ? cursor->lasting : NULL;
}

static void keep_if_long(const struct search *s, const struct incidents_fact *span,
                         uint64_t ms_min) {
    if (span->until_ms - span->from_ms >= ms_min)
        incidents__add(s->found, span);
}

/* Adds each span in which the fact holds, with the text of its longest part. */
static void find_spans(const struct search *s, struct incidents_fact part, holds_at *holds,
                       uint64_t ms_min) {
    struct cursor cursor = {0};
    struct incidents_fact span = {0};
    uint64_t longest_ms = 0;
    for (size_t i = 0; i + 1 < s->moment_count; i++) {
        part.from_ms = s->moments[i];
        part.until_ms = s->moments[i + 1];
        if (part.from_ms == part.until_ms ||
            !holds(s, part.from_ms, claim_at(s, &cursor, &part, part.from_ms), &part))
            continue;
        if (longest_ms == 0 || !begins_by(&part, span.until_ms, PAUSE_MS)) {
            keep_if_long(s, &span, ms_min);
            span = part;
            longest_ms = 0;
        }
        span.until_ms = part.until_ms;
        if (part.until_ms - part.from_ms > longest_ms) {
            longest_ms = part.until_ms - part.from_ms;
            memcpy(span.text, part.text, sizeof span.text);
        }
    }
    keep_if_long(s, &span, ms_min);
}

static void find_absences(const struct search *s, const char *name) {
    struct incidents_fact absence = {ABSENCE, NODE_WARNING, .is_effect = true, .section = "peers"};
    snprintf(absence.about, sizeof absence.about, "%s", name);
    find_spans(s, absence, is_absent, ABSENCE_MS_MIN);
}

static int by_time(const void *a, const void *b) {
    return order_of(*(const uint64_t *)a, *(const uint64_t *)b);
}

static void list_moments(struct search *s) {
    size_t count = 1 + 2 * s->claims->count;
    for (size_t i = 0; i < s->witness_count; i++)
        count += s->witnesses[i].change_count;
    s->moments = calloc(count, sizeof *s->moments);
    CHECK(s->moments != NULL);
    s->moments[s->moment_count++] = INCIDENTS_ONGOING;
    for (size_t i = 0; i < s->claims->count; i++) {
        s->moments[s->moment_count++] = s->claims->list[i].from_ms;
        s->moments[s->moment_count++] = s->claims->list[i].until_ms;
    }
    for (size_t i = 0; i < s->witness_count; i++)
        for (size_t at = 0; at < s->witnesses[i].change_count; at++)
            s->moments[s->moment_count++] = s->witnesses[i].changes[at].at_ms;
    CHECK(s->moment_count == count);
    qsort(s->moments, count, sizeof *s->moments, by_time);
}

/* Whether this is the first claim that a member is absent which is no voter any more. */
static bool introduces_former_voter(const struct search *s, size_t index) {
    const struct incidents_fact *claim = &s->claims->list[index];
    const struct incidents_witness *witness = find_witness(s, claim->about);
    return is_named(claim, ABSENCE) && !(witness && witness->is_voter) &&
           (index == 0 || !is_claim_of(s, index - 1, claim));
}

void incidents__find_unavailability(const struct incidents_witness *witnesses, size_t count,
                                    const struct incidents_facts *claims,
                                    struct incidents_facts *facts) {
    static const struct incidents_fact outage = {OUTAGE, NODE_CRITICAL, .is_effect = true,
                                                 .section = "topology"};
    struct search s = {witnesses, count, claims, .found = facts};
    list_moments(&s);
    find_spans(&s, outage, is_outage, OUTAGE_MS_MIN);
    for (size_t i = 0; i < count; i++)
        if (witnesses[i].is_voter)
            find_absences(&s, witnesses[i].name);
    for (size_t i = 0; i < claims->count; i++)
        if (introduces_former_voter(&s, i))
            find_absences(&s, claims->list[i].about);
    free(s.moments);
}
