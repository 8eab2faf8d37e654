#include "debug/timeline.h"

#include "base/check.h"
#include "base/wire.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void timeline_add(struct timeline *timeline, const struct timeline_event *event) {
    struct timeline_event *place = &timeline->events[timeline->count % TIMELINE_EVENTS];
    *place = *event;
    place->number = ++timeline->count;
    if (place->id[0] == '\0')
        snprintf(place->id, sizeof place->id, "%" PRIu64 "-%" PRIu64, timeline->run, place->number);
}

const struct timeline_event *timeline_after(const struct timeline *timeline, uint64_t number) {
    if (number >= timeline->count)
        return NULL;
    bool is_gone = timeline->count - number > TIMELINE_EVENTS;
    uint64_t index = is_gone ? timeline->count - TIMELINE_EVENTS : number;
    return &timeline->events[index % TIMELINE_EVENTS];
}

uint64_t timeline_number(const struct timeline *timeline, const char *id) {
    const struct timeline_event *event = timeline_after(timeline, 0);
    while (event && strcmp(event->id, id) != 0)
        event = timeline_after(timeline, event->number);
    return event ? event->number : 0;
}

/* ---- As bytes ------------------------------------------------------------------------------ */

size_t timeline_encode(const struct timeline_event *event, uint8_t *data) {
    struct wire_writer w = wire_writer_of(data, TIMELINE_RECORD_BYTES_MAX);
    wire_put_text(&w, event->id);
    wire_put_u64(&w, event->unix_ms);
    wire_put_u8(&w, (uint8_t)event->level);
    wire_put_text(&w, event->kind);
    wire_put_text(&w, event->text);
    CHECK(!w.has_failed);
    return w.len;
}

bool timeline_decode(struct bytes bytes, struct timeline_event *ret_event) {
    struct wire_reader r = wire_reader_of(bytes);
    *ret_event = (struct timeline_event){0};
    wire_get_text(&r, ret_event->id, sizeof ret_event->id);
    ret_event->unix_ms = wire_get_u64(&r);
    uint8_t level = wire_get_u8(&r);
    ret_event->level = level;
    wire_get_text(&r, ret_event->kind, sizeof ret_event->kind);
    wire_get_text(&r, ret_event->text, sizeof ret_event->text);
    return wire_reader_is_done(&r) && level <= DEBUG_ERROR;
}

/* ---- As text ------------------------------------------------------------------------------- */

static const char *level_name(enum debug_level level) {
    switch (level) {
    case DEBUG_INFO: return "info";
    case DEBUG_WARN: return "warn";
    case DEBUG_ERROR: return "error";
    }
    return "info";
}

void timeline_put(struct json *j, const struct timeline_event *event) {
    json_open(j, NULL, '{');
    json_text(j, "id", event->id);
    json_u64(j, "at_ms", event->unix_ms);
    json_text(j, "level", level_name(event->level));
    json_text(j, "kind", event->kind);
    json_text(j, "text", event->text);
    json_close(j, '}');
}

void timeline_print(const struct timeline_event *event, struct text_writer *w) {
    struct json j = {.w = w};
    text_put(w, "event: timeline\nid: ");
    text_put(w, event->id);
    text_put(w, "\ndata: ");
    timeline_put(&j, event);
    text_put(w, "\n\n");
}
