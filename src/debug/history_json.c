/* /debug/history: a column for each figure, with a value for each moment. */
#include "debug/pages.h"

#include <stdlib.h>

/* Members over the whole time, those that have left included; later ones of more are left out. */
#define SHOWN_MAX ((size_t)64)

struct history_printer {
    struct json *j;
    const struct debug_history *history;
    size_t shown_count;
    const struct series_member *shown[SHOWN_MAX]; /* as they were last, the newest sample's first */
    uint64_t *column;                             /* a value for each sample */
};

/* ---- Columns ------------------------------------------------------------------------------- */

static const char *name_of(const struct history_printer *p, uint64_t identity) {
    for (size_t i = 0; i < p->shown_count; i++)
        if (p->shown[i]->identity == identity)
            return p->shown[i]->name;
    return "";
}

static void put_value(const struct history_printer *p, enum series_kind kind, uint64_t value) {
    if (value == NODE_UNKNOWN) {
        json_null(p->j, NULL);
        return;
    }
    switch (kind) {
    case SERIES_NUMBER: json_u64(p->j, NULL, value); return;
    case SERIES_THOUSANDTHS: json_thousandths(p->j, NULL, value); return;
    case SERIES_FLAG: json_bool(p->j, NULL, value != 0); return;
    case SERIES_ROLE: json_text(p->j, NULL, debug__role_name((enum node_role)value)); return;
    case SERIES_MEMBER: json_text(p->j, NULL, name_of(p, value)); return;
    }
}

static bool is_all_unknown(const struct history_printer *p) {
    for (size_t i = 0; i < p->history->count; i++)
        if (p->column[i] != NODE_UNKNOWN)
            return false;
    return true;
}

/* A gap shows as a moment of which nothing is known. */
static void put_column(const struct history_printer *p, const char *key, enum series_kind kind) {
    if (is_all_unknown(p)) {
        json_null(p->j, key);
        return;
    }
    json_open(p->j, key, '[');
    for (size_t i = 0; i < p->history->count; i++) {
        if (i > 0 && p->history->samples[i].follows_a_gap)
            json_null(p->j, NULL);
        put_value(p, kind, p->column[i]);
    }
    json_close(p->j, ']');
}

static void put_times(const struct history_printer *p) {
    const struct series_sample *samples = p->history->samples;
    json_open(p->j, "at_ms", '[');
    for (size_t i = 0; i < p->history->count; i++) {
        if (i > 0 && samples[i].follows_a_gap)
            json_u64(p->j, NULL, samples[i - 1].at_ms + 1);
        json_u64(p->j, NULL, samples[i].at_ms);
    }
    json_close(p->j, ']');
}

/* ---- Figures ------------------------------------------------------------------------------- */

/* Of a member, or of the cluster if `identity` is 0. */
static void read_column(const struct history_printer *p, uint64_t identity, size_t figure) {
    for (size_t i = 0; i < p->history->count; i++) {
        const struct series_sample *sample = &p->history->samples[i];
        const struct series_member *member = series_find(sample, identity);
        const uint64_t *figures = member ? member->figures : sample->figures;
        p->column[i] = member || identity == 0 ? figures[figure] : NODE_UNKNOWN;
    }
}

static bool is_same_group(const struct series_figure *a, const struct series_figure *b) {
    return a == b || (a->group && b->group && strcmp(a->group, b->group) == 0);
}

/* New rows go to the end of their table, so the rows of a group need not be adjacent. */
static void put_figures(const struct history_printer *p, const struct series_figure *table,
                        uint64_t identity) {
    bool is_done[SERIES_FIGURES_MAX] = {false};
    for (size_t first = 0; table[first].key; first++) {
        if (is_done[first])
            continue;
        if (table[first].group)
            json_open(p->j, table[first].group, '{');
        for (size_t i = first; table[i].key; i++) {
            if (!is_same_group(&table[first], &table[i]))
                continue;
            is_done[i] = true;
            read_column(p, identity, i);
            put_column(p, table[i].key, table[i].kind);
        }
        if (table[first].group)
            json_close(p->j, '}');
    }
}

/* ---- Round trips --------------------------------------------------------------------------- */

/* There is one member of that name at a time. */
static uint64_t trip_us(const struct series_sample *sample, uint64_t from, const char *to) {
    const struct series_member *member = series_find(sample, from);
    for (size_t i = 0; member && i < sample->member_count; i++)
        if (strcmp(sample->members[i].name, to) == 0)
            return member->trips_us[i];
    return NODE_UNKNOWN;
}

static bool is_first_of_its_name(const struct history_printer *p, size_t index) {
    for (size_t i = 0; i < index; i++)
        if (strcmp(p->shown[i]->name, p->shown[index]->name) == 0)
            return false;
    return true;
}

static void put_trips(const struct history_printer *p, const struct series_member *row) {
    json_open(p->j, "rtt_ms", '{');
    for (size_t to = 0; to < p->shown_count; to++) {
        const char *name = p->shown[to]->name;
        if (strcmp(name, row->name) == 0 || !is_first_of_its_name(p, to))
            continue;
        for (size_t i = 0; i < p->history->count; i++)
            p->column[i] = trip_us(&p->history->samples[i], row->identity, name);
        put_column(p, name, SERIES_THOUSANDTHS);
    }
    json_close(p->j, '}');
}

/* ---- All of it ----------------------------------------------------------------------------- */

static void show_members(struct history_printer *p, const struct series_sample *sample) {
    for (size_t i = 0; i < sample->member_count; i++) {
        const struct series_member *member = &sample->members[i];
        bool is_shown = false;
        for (size_t at = 0; at < p->shown_count; at++)
            is_shown |= p->shown[at]->identity == member->identity;
        if (!is_shown && p->shown_count < SHOWN_MAX)
            p->shown[p->shown_count++] = member;
    }
}

static void put_member(const struct history_printer *p, const struct series_member *member,
                       bool is_self) {
    json_open(p->j, NULL, '{');
    json_text(p->j, "id", member->name);
    json_hex(p->j, "identity", member->identity);
    json_text(p->j, "region", member->region);
    json_bool(p->j, "self", is_self);
    put_figures(p, series_member_figures, member->identity);
    put_trips(p, member);
    json_close(p->j, '}');
}

static void put_timeline(struct json *j, const struct timeline *timeline) {
    const struct timeline_event *event = timeline_after(timeline, 0);
    json_open(j, "timeline", '[');
    for (; event; event = timeline_after(timeline, event->number))
        timeline_put(j, event);
    json_close(j, ']');
}

static void put_notes(struct json *j, const char *key, const struct debug_notes *notes) {
    json_open(j, key, '[');
    text_put_bytes(j->w, bytes_of(notes->text, notes->len));
    json_close(j, ']');
}

bool debug__print_history(const struct debug_history *history, struct text_writer *w) {
    struct json j = {.w = w};
    struct history_printer p = {.j = &j, .history = history};
    p.column = calloc(history->count + 1, sizeof *p.column);
    if (!p.column)
        return false;
    for (size_t i = history->count; i > 0; i--)
        show_members(&p, &history->samples[i - 1]);
    json_open(&j, NULL, '{');
    json_u64(&j, "from_ms", history->range.from_ms);
    json_u64(&j, "until_ms", history->range.until_ms);
    json_u64(&j, "oldest_ms", history->oldest_ms);
    put_times(&p);
    put_figures(&p, series_cluster_figures, 0);
    json_open(&j, "mesh", '[');
    for (size_t i = 0; i < p.shown_count; i++)
        put_member(&p, p.shown[i], i == 0);
    json_close(&j, ']');
    put_timeline(&j, &history->timeline);
    put_notes(&j, "loads", &history->loads);
    put_notes(&j, "findings", &history->findings);
    json_close(&j, '}');
    text_put(w, "\n");
    free(p.column);
    return true;
}
