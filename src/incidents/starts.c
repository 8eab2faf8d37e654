/* When an absence began. The member's own record, the findings of the others and a failover each
 * have another time for it, because each notices it in another way. The last contact with the
 * member is the most exact, so the absence and its effects all begin there. */
#include "incidents/internal.h"

#include "base/check.h"
#include "base/excess.h"

/* A member that crashed knows the time only within this. */
constexpr uint64_t CRASH_SLACK_MS = 4000;

/* ---- The last contacts of one member --------------------------------------------------------- */

static const struct incidents_contact *find_contact(const struct incidents_contacts *contacts,
                                                    uint64_t identity) {
    for (size_t i = 0; contacts && i < contacts->count; i++)
        if (contacts->list[i].identity == identity)
            return &contacts->list[i];
    return nullptr;
}

bool incidents_contacts_update(struct incidents_contacts *contacts,
                               const struct node_report *report, uint64_t ran_until_ms) {
    const struct incidents_contacts before = *contacts;
    bool has_new = false;
    contacts->count = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->is_self || member->is_connected)
            continue;
        const struct incidents_contact *known = find_contact(&before, member->identity);
        uint64_t at_ms = known ? known->at_ms : ran_until_ms;
        if (member->silent_ms != NODE_UNKNOWN)
            at_ms = excess(report->unix_ms, member->silent_ms);
        CHECK(contacts->count < MEMBERS_MAX);
        contacts->list[contacts->count++] = (struct incidents_contact){member->identity, at_ms};
        has_new |= !known;
    }
    return has_new || contacts->count != before.count;
}

/* ---- An absence that lasts ------------------------------------------------------------------- */

/* 0: no witness knows of one. */
static uint64_t last_contact_ms(const struct incidents_witness *witnesses, size_t count,
                                uint64_t identity) {
    uint64_t last_ms = 0;
    for (size_t i = 0; i < count; i++) {
        const struct incidents_contact *contact = find_contact(witnesses[i].contacts, identity);
        if (contact && contact->at_ms > last_ms)
            last_ms = contact->at_ms;
    }
    return last_ms;
}

void incidents__backdate(const struct incidents_witness *witnesses, size_t count,
                         struct incidents_fact *claim) {
    if (!is_named(claim, ABSENCE) || claim->until_ms != INCIDENTS_ONGOING)
        return;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(witnesses[i].name, claim->about) != 0)
            continue;
        uint64_t contact_ms = last_contact_ms(witnesses, count, witnesses[i].identity);
        if (contact_ms != 0 && contact_ms < claim->from_ms)
            claim->from_ms = contact_ms;
    }
}

/* ---- One start for an absence and its effects ------------------------------------------------ */

static uint64_t distance_ms(uint64_t a_ms, uint64_t b_ms) {
    return a_ms > b_ms ? a_ms - b_ms : b_ms - a_ms;
}

/* The nearest start of a fact of that name within the slack, or else `at_ms`. `about` is nullptr
 * for any member. */
static uint64_t nearest_start_ms(const struct incidents_facts *facts, const char *name,
                                 const char *about, uint64_t at_ms, uint64_t slack_ms) {
    uint64_t start_ms = at_ms;
    for (size_t i = 0; i < facts->count; i++) {
        const struct incidents_fact *fact = &facts->list[i];
        if (!is_named(fact, name) || (about && strcmp(fact->about, about) != 0))
            continue;
        uint64_t off_ms = distance_ms(fact->from_ms, at_ms);
        if (off_ms < slack_ms || (off_ms == slack_ms && fact->from_ms < start_ms)) {
            start_ms = fact->from_ms;
            slack_ms = off_ms;
        }
    }
    return start_ms;
}

/* Copies of a finding are up to a second late, so the first claim is that of its judge. */
static uint64_t absence_start_ms(const struct incidents_facts *claims,
                                 const struct incidents_fact *absence) {
    uint64_t at_ms = absence->from_ms;
    for (size_t i = 0; i < claims->count; i++) {
        const struct incidents_fact *claim = &claims->list[i];
        if (by_subject(claim, absence) == 0 && claim->until_ms > at_ms &&
            distance_ms(claim->from_ms, at_ms) < NOTICE_SLACK_MS) {
            at_ms = claim->from_ms;
            break;
        }
    }
    return nearest_start_ms(claims, FAILOVER, absence->about, at_ms, CRASH_SLACK_MS);
}

/* The last contact with a member that was lost at about that time. */
static uint64_t loss_ms(const struct incidents_facts *facts, const char *about, uint64_t at_ms) {
    at_ms = nearest_start_ms(facts, ABSENCE, about, at_ms, CRASH_SLACK_MS);
    return nearest_start_ms(facts, FAILOVER, about, at_ms, CRASH_SLACK_MS);
}

static void begin_at(struct incidents_fact *fact, uint64_t from_ms) {
    if (from_ms < fact->until_ms)
        fact->from_ms = from_ms;
}

void incidents__align_starts(const struct incidents_facts *claims, struct incidents_facts *facts) {
    for (size_t i = 0; i < facts->count; i++)
        if (is_named(&facts->list[i], ABSENCE))
            begin_at(&facts->list[i], absence_start_ms(claims, &facts->list[i]));
    for (size_t i = 0; i < facts->count; i++) {
        struct incidents_fact *fact = &facts->list[i];
        if (is_named(fact, OUTAGE))
            begin_at(fact, loss_ms(facts, nullptr, fact->from_ms));
        if (is_named(fact, NO_FAILURE_LEFT))
            begin_at(fact,
                     nearest_start_ms(facts, ABSENCE, nullptr, fact->from_ms, NOTICE_SLACK_MS));
    }
}

uint64_t incidents_down_from_ms(const struct incidents_story *story, const char *member,
                                uint64_t from_ms, uint64_t until_ms) {
    const struct incidents_facts facts = {story->facts, story->fact_count, story->fact_count};
    uint64_t lost_ms = loss_ms(&facts, member, from_ms);
    return lost_ms < until_ms ? lost_ms : from_ms;
}
