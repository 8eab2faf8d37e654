/* /debug/cluster: the incidents and the client load of all members, ready to be drawn. */
#include "debug/pages.h"
#include "debug/survey.h"
#include "node/client_sums.h"

#include <stdlib.h>

#define INCIDENTS_SHOWN_MAX ((size_t)100)

/* ---- Incidents ------------------------------------------------------------------------------- */

static void put_span(struct json *j, uint64_t from_ms, uint64_t until_ms) {
    json_u64(j, "from_ms", from_ms);
    json_known(j, "until_ms", until_ms == INCIDENTS_ONGOING ? NODE_UNKNOWN : until_ms);
}

static void put_fact(struct json *j, const struct incidents_story *story,
                     const struct incidents_fact *fact) {
    json_open(j, NULL, '{');
    json_text(j, "name", fact->name);
    json_text(j, "severity", node_severity_name(fact->severity));
    json_text(j, "about", fact->about);
    json_text(j, "section", fact->section);
    json_text(j, "text", fact->text);
    put_span(j, fact->from_ms, fact->until_ms);
    json_open(j, "also_on", '[');
    for (size_t i = 0; i < story->fact_count; i++)
        if (story->facts[i].original == fact)
            json_text(j, NULL, story->facts[i].about);
    json_close(j, ']');
    json_close(j, '}');
}

static void put_incident(struct json *j, const struct incidents_story *story,
                         const struct incidents_fact *lead) {
    json_open(j, NULL, '{');
    json_open(j, "facts", '[');
    for (size_t i = 0; i < story->fact_count; i++)
        if (story->facts[i].lead == lead && !story->facts[i].original)
            put_fact(j, story, &story->facts[i]);
    json_close(j, ']');
    json_close(j, '}');
}

/* The incident that began by `until_ms`, and was the last to end; nullptr: there is none. */
static const struct incidents_fact *find_newest(const struct incidents_story *story,
                                                uint64_t until_ms) {
    const struct incidents_fact *last = nullptr;
    for (const struct incidents_fact *f = story->facts; f < story->facts + story->fact_count; f++)
        if (f->lead && f->lead->from_ms <= until_ms && (!last || f->until_ms > last->until_ms))
            last = f;
    return last ? last->lead : nullptr;
}

static void put_incidents(struct json *j, const struct incidents_story *story, uint64_t until_ms) {
    const struct incidents_fact *newest = find_newest(story, until_ms);
    size_t count = 0, other_count = 0;
    json_open(j, "incidents", '[');
    for (size_t i = 0; i < story->incident_count; i++) {
        const struct incidents_fact *lead = story->incidents[i];
        if (lead->from_ms > until_ms)
            continue;
        count++;
        if (lead == newest || ++other_count < INCIDENTS_SHOWN_MAX)
            put_incident(j, story, lead);
    }
    json_close(j, ']');
    json_u64(j, "incident_count", count);
}

static void put_alerts(struct json *j, const struct incidents_story *story) {
    json_open(j, "alerts", '[');
    for (size_t i = 0; i < story->fact_count; i++) {
        json_open(j, NULL, '{');
        json_text(j, "name", story->facts[i].name);
        json_text(j, "about", story->facts[i].about);
        json_text(j, "severity", node_severity_name(story->facts[i].severity));
        put_span(j, story->facts[i].from_ms, story->facts[i].until_ms);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static struct incidents_story story_of(const struct survey_result *result, uint64_t from_ms) {
    struct incidents_witness witnesses[MEMBERS_MAX + 1];
    for (size_t i = 0; i < result->count; i++) {
        const struct survey_member *asked = &result->members[i];
        const struct testimony *t = asked->testimony;
        witnesses[i] = (struct incidents_witness){.name = asked->member->name,
                                                  .is_voter = asked->member->is_voter,
                                                  .change_count = t ? t->change_count : 0,
                                                  .changes = t ? t->changes : NULL,
                                                  .fact_count = t ? t->fact_count : 0,
                                                  .facts = t ? t->facts : NULL,
                                                  .identity = asked->member->identity,
                                                  .contacts = t ? &t->contacts : nullptr};
    }
    return incidents_tell(witnesses, result->count, from_ms);
}

/* ---- Clients --------------------------------------------------------------------------------- */

static int busiest_first(const void *left, const void *right) {
    const struct node_client *a = left, *b = right;
    if (a->current_per_1000s != b->current_per_1000s)
        return a->current_per_1000s < b->current_per_1000s ? 1 : -1;
    if (a->per_1000s != b->per_1000s)
        return a->per_1000s < b->per_1000s ? 1 : -1;
    return node_client_compare(a, b);
}

static void put_client(struct json *j, const struct survey_result *result,
                       const struct node_client *sum) {
    json_open(j, NULL, '{');
    json_text(j, "address", sum->address);
    json_bytes(j, "user", bytes_of_text(sum->user));
    json_thousandths(j, "per_s", sum->current_per_1000s);
    json_thousandths(j, "mean_per_s", sum->per_1000s);
    json_u64(j, "bytes_per_s", sum->current_bytes_per_s);
    json_u64(j, "streams", sum->streams);
    json_open(j, "members", '[');
    for (size_t i = 0; i < result->count; i++) {
        const struct testimony *t = result->members[i].testimony;
        const struct node_client *client = t ? node_load_find_client(&t->load, sum) : NULL;
        if (!client)
            continue;
        json_open(j, NULL, '{');
        json_text(j, "id", result->members[i].member->name);
        json_thousandths(j, "per_s", client->current_per_1000s);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

/* Only the member that a client is connected to counts its requests, so the rates add up. */
static void put_clients(struct json *j, const struct survey_result *result) {
    struct node_client sums[(MEMBERS_MAX + 1) * NODE_CLIENTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < result->count; i++) {
        const struct testimony *t = result->members[i].testimony;
        for (size_t at = 0; t && at < t->load.client_count; at++)
            count = node_client_add(sums, count, &t->load.clients[at]);
    }
    qsort(sums, count, sizeof sums[0], busiest_first);
    json_open(j, "clients", '[');
    for (size_t i = 0; i < count; i++)
        put_client(j, result, &sums[i]);
    json_close(j, ']');
}

/* ---- Members --------------------------------------------------------------------------------- */

static void put_down_times(struct json *j, const struct survey_member *asked,
                           const struct incidents_story *story, const struct series_range *range) {
    const struct testimony *t = asked->testimony;
    json_open(j, "down", '[');
    for (size_t i = 0; i + 1 < t->change_count; i++) {
        const struct incidents_change *change = &t->changes[i];
        if (change->state != INCIDENTS_DOWN || change->at_ms > range->until_ms ||
            change[1].at_ms < range->from_ms)
            continue;
        json_open(j, NULL, '{');
        uint64_t until_ms = change[1].at_ms;
        put_span(j, incidents_down_from_ms(story, asked->member->name, change->at_ms, until_ms),
                 until_ms);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_member(struct json *j, const struct survey_member *asked,
                       const struct incidents_story *story, const struct series_range *range) {
    json_open(j, NULL, '{');
    json_text(j, "id", asked->member->name);
    json_bool(j, "self", asked->member->is_self);
    if (asked->testimony) {
        json_bool(j, "is_cut", asked->testimony->is_cut);
        put_down_times(j, asked, story, range);
        json_bool(j, "is_load_withheld", asked->is_load_withheld);
        debug__put_load(j, &asked->testimony->load);
    } else {
        json_text(j, "problem", asked->problem);
    }
    json_close(j, '}');
}

void debug__print_cluster(const struct survey_result *result, const struct series_range *range,
                          struct text_writer *w) {
    struct json j = {.w = w};
    struct incidents_story story = story_of(result, range->from_ms);
    json_open(&j, NULL, '{');
    json_known(&j, "outage_from_ms", story.outage_from_ms ? story.outage_from_ms : NODE_UNKNOWN);
    put_incidents(&j, &story, range->until_ms);
    put_alerts(&j, &story);
    put_clients(&j, result);
    json_open(&j, "members", '[');
    for (size_t i = 0; i < result->count; i++)
        put_member(&j, &result->members[i], &story, range);
    json_close(&j, ']');
    json_close(&j, '}');
    text_put(w, "\n");
    incidents_story_close(&story);
}
