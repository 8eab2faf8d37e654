/* Private to the incidents module. */
#ifndef PHALANX_INCIDENTS_INTERNAL_H
#define PHALANX_INCIDENTS_INTERNAL_H

#include "incidents/incidents.h"

/* The alerts about availability. */
#define OUTAGE "PhalanxNoLeader"
#define ABSENCE "PhalanxVoterAway"
#define NO_FAILURE_LEFT "PhalanxNoFailureLeft"

/* It is over when it becomes known, so it is no alert. */
#define FAILOVER "Failover"

/* As for the findings: a quick restart is no absence. */
#define ABSENCE_MS_MIN 10000

/* A member may need an election timeout and a sample to notice a partition. Two absences of one
 * member begin further apart. */
constexpr uint64_t NOTICE_SLACK_MS = ABSENCE_MS_MIN;

/* Members sample their state and findings a second or two apart, so a shorter pause in a fact is
 * noise. */
#define PAUSE_MS 2000

static inline bool is_named(const struct incidents_fact *fact, const char *name) {
    return strcmp(fact->name, name) == 0;
}

static inline bool is_of_availability(const struct incidents_fact *fact) {
    return is_named(fact, OUTAGE) || is_named(fact, ABSENCE) || is_named(fact, NO_FAILURE_LEFT);
}

/* Whether the fact begins before `until_ms`, or less than `slack_ms` after it. */
static inline bool begins_by(const struct incidents_fact *fact, uint64_t until_ms,
                             uint64_t slack_ms) {
    return fact->from_ms <= until_ms || fact->from_ms - until_ms < slack_ms;
}

static inline int order_of(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static inline int by_subject(const struct incidents_fact *a, const struct incidents_fact *b) {
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->about, b->about);
}

/* A list that grows. It starts zeroed, and its owner frees `list`. */
struct incidents_facts {
    struct incidents_fact *list;
    size_t count;
    size_t capacity;
};

void incidents__add(struct incidents_facts *facts, const struct incidents_fact *fact);

/* Adds the cluster's outages and its members' absences to `facts`. `claims` are the facts of all
 * witnesses, sorted by name, member and time. */
void incidents__find_unavailability(const struct incidents_witness *witnesses, size_t count,
                                    const struct incidents_facts *claims,
                                    struct incidents_facts *facts);

/* A finding counts from the start of the node that judges it. If the claim is an absence that
 * lasts, it begins instead at the last contact that any witness had with the member. */
void incidents__backdate(const struct incidents_witness *witnesses, size_t count,
                         struct incidents_fact *claim);

/* Gives each absence in `facts`, and its effects, one start. `claims` are sorted as above. */
void incidents__align_starts(const struct incidents_facts *claims, struct incidents_facts *facts);

/* Sorts the story's facts, and makes incidents of them. */
void incidents__group(struct incidents_story *story);

#endif
