/* What has happened to a node, newest last: a ring. Not for several threads by itself. */
#ifndef PHALANX_DEBUG_TIMELINE_H
#define PHALANX_DEBUG_TIMELINE_H

#include "base/json.h"
#include "base/text.h"
#include "debug/debug.h"

/* A restless day's worth; older ones are in the log. */
#define TIMELINE_EVENTS ((uint64_t)256)

#define TIMELINE_ID_BYTES_MAX ((size_t)48)
#define TIMELINE_KIND_BYTES_MAX ((size_t)24)

struct timeline_event {
    uint64_t number;                /* its place in the timeline, from 1 on */
    char id[TIMELINE_ID_BYTES_MAX]; /* of no other event, also after a restart */
    uint64_t unix_ms;
    enum debug_level level;
    char kind[TIMELINE_KIND_BYTES_MAX];
    char text[DEBUG_EVENT_BYTES_MAX];
};

/* Zeroed before its first use, but for `run`. */
struct timeline {
    uint64_t run;   /* milliseconds since 1970 at the start: tells the ids of two runs apart */
    uint64_t count; /* events ever added */
    struct timeline_event events[TIMELINE_EVENTS];
};

/* One of an earlier run keeps its id; a new one has none yet. */
void timeline_add(struct timeline *timeline, const struct timeline_event *event);

/* The first event after that number which is still kept; NULL: there is none. Valid until the next
 * is added. */
const struct timeline_event *timeline_after(const struct timeline *timeline, uint64_t number);

/* The number of the event with that id; 0: there is none. */
uint64_t timeline_number(const struct timeline *timeline, const char *id);

/* As bytes, for a file. Returns how many; TIMELINE_RECORD_BYTES_MAX is always enough. */
#define TIMELINE_RECORD_BYTES_MAX (16 + sizeof(struct timeline_event))
size_t timeline_encode(const struct timeline_event *event, uint8_t *data);
/* False: it is no event. */
bool timeline_decode(struct bytes bytes, struct timeline_event *ret_event);

/* An object with an event, as in debug.h. */
void timeline_put(struct json *j, const struct timeline_event *event);

/* One server-sent event, all of it. */
#define TIMELINE_PRINTED_BYTES_MAX (512 + 6 * DEBUG_EVENT_BYTES_MAX)
void timeline_print(const struct timeline_event *event, struct text_writer *w);

#endif
