#include "support/watch_fixture.h"

#include <stdio.h>
#include <stdlib.h>

static void start_read(void *context, enum watch_reader reader, const struct watch_read *read) {
    struct fixture *f = context;
    CHECK(!f->is_reading[reader]);
    f->is_reading[reader] = true;
    f->reads[reader] = *read;
    f->read_count++;
}

struct fixture *fixture_new(const struct watch_ports *ports, uint64_t progress_ms) {
    struct fixture *f = calloc(1, sizeof *f);
    CHECK(f != NULL);
    f->revision = 1;
    f->engine = watch_engine_new(&(struct watch_config){
        .ports = *ports,
        .source = {.context = f, .read = start_read},
        .progress_ms = progress_ms,
    });
    return f;
}

void fixture_free(struct fixture *f) {
    watch_engine_free(f->engine);
    free(f);
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static const struct kv_event *find_last(const struct fixture *f, const char *key) {
    for (size_t i = f->count; i > 0; i--)
        if (bytes_equal(f->events[i - 1].item.key, bytes_of_text(key)))
            return &f->events[i - 1];
    return NULL;
}

static void add(struct fixture *f, const char *key, bool is_delete) {
    const struct kv_event *last = find_last(f, key);
    struct kv_event *event = &f->events[f->count];
    CHECK(f->count < FIXTURE_EVENTS_MAX);
    snprintf(f->keys[f->count], FIXTURE_KEY_BYTES_MAX, "%s", key);
    *event = (struct kv_event){.is_delete = is_delete,
                               .item = {.key = bytes_of_text(f->keys[f->count]),
                                        .mod_revision = f->revision},
                               .has_previous = last != NULL && !last->is_delete};
    if (f->count > 0 && event[-1].item.mod_revision == f->revision)
        event->position = event[-1].position + 1;
    if (event->has_previous)
        event->previous = last->item;
    f->count++;
}

void fixture_put(struct fixture *f, const char *key) {
    f->revision++;
    add(f, key, false);
}

void fixture_delete(struct fixture *f, const char *key) {
    f->revision++;
    add(f, key, true);
}

void fixture_put_more(struct fixture *f, const char *key) {
    add(f, key, false);
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static void lend_one(struct fixture *f, const struct watch_read *read, const struct kv_event *event,
                     struct watch_history *history) {
    struct kv_event *lent = &f->lent[history->count++];
    *lent = *event;
    lent->has_previous = lent->has_previous && read->wants_previous;
    f->lent_count++;
}

/* The first large one from `from` on, or the next revision. */
static int64_t find_large(const struct fixture *f, int64_t from) {
    for (size_t i = 0; i < f->count && f->part_events > 0; i++)
        if (f->events[i].item.mod_revision >= from && f->events[i].position >= f->part_events)
            return f->events[i].item.mod_revision;
    return f->revision + 1;
}

static void lend(struct fixture *f, const struct watch_read *read, struct watch_history *history) {
    int64_t end = find_large(f, read->from);
    if (f->revisions_max > 0 && read->from + (int64_t)f->revisions_max < end)
        end = read->from + (int64_t)f->revisions_max;
    for (size_t i = 0; i < f->count; i++)
        if (f->events[i].item.mod_revision >= read->from && f->events[i].item.mod_revision < end)
            lend_one(f, read, &f->events[i], history);
    history->status = end == read->from ? STATUS_OVERLOAD : STATUS_OK;
    history->next = end;
}

static void lend_part(struct fixture *f, const struct watch_read *read,
                      struct watch_history *history) {
    struct kv_positions *unread = &history->unread;
    for (size_t i = 0; i < f->count && history->count < f->part_events; i++) {
        const struct kv_event *event = &f->events[i];
        if (event->item.mod_revision != read->from || event->position != unread->first ||
            event->position == unread->end)
            continue;
        lend_one(f, read, event, history);
        unread->first++;
    }
    if (history->count < f->part_events)
        unread->first = unread->end;
}

bool fixture_serve(struct fixture *f, enum watch_reader reader) {
    struct watch_read read = f->reads[reader];
    struct watch_history history = {.unread = read.positions,
                                    .revision = f->revision,
                                    .compact_revision = f->compact_revision};
    if (!f->is_reading[reader] || read.from > f->revision)
        return false;
    if (read.from > 0 && read.from < f->compact_revision)
        history.status = STATUS_STALE;
    else if (read.positions.end > 0)
        lend_part(f, &read, &history);
    else if (read.from > 0)
        lend(f, &read, &history);
    history.events = f->lent;
    f->is_reading[reader] = false;
    watch_engine_take(f->engine, reader, &history);
    return true;
}

void fixture_settle(struct fixture *f) {
    while (fixture_serve(f, WATCH_READER_NEWEST) || fixture_serve(f, WATCH_READER_LEVEL) ||
           fixture_serve(f, WATCH_READER_BEHIND) || fixture_serve(f, WATCH_READER_SCANNING) ||
           fixture_serve(f, WATCH_READER_STREAMING)) {
    }
}
