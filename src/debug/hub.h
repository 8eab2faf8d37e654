/* What goes out on streams: the status, printed at most once a second however many streams there
 * are, and the timeline. */
#ifndef PHALANX_DEBUG_HUB_H
#define PHALANX_DEBUG_HUB_H

#include "debug/timeline.h"

#include <pthread.h>

struct hub_config {
    void (*print)(void *context, struct text_writer *w); /* one server-sent event */
    size_t print_bytes_max;
    void *context;
    uint64_t interval_ms; /* between two printed statuses */
    uint64_t hurry_ms;    /* when something has happened */
};

struct hub {
    struct hub_config config;
    pthread_mutex_t mutex; /* over the timeline */
    struct timeline timeline;
    /* The rest belongs to the thread that calls hub_next(). */
    char *page; /* the newest status; NULL: none yet */
    size_t page_len;
    uint64_t page_number;    /* from 1 */
    uint64_t printed_ms;     /* when */
    uint64_t printed_events; /* events there were then */
    char event[TIMELINE_PRINTED_BYTES_MAX];
};

/* Where a stream is. */
struct hub_cursor {
    uint64_t event_number; /* sent up to here */
    uint64_t page_number;
};

void hub_init(struct hub *hub, const struct hub_config *config, uint64_t run);
void hub_close(struct hub *hub);

/* Any thread; waits for nobody. */
void hub_tell(struct hub *hub, const struct timeline_event *event);

/* The first event after that number. False: there is none yet. Any thread. */
bool hub_read(struct hub *hub, uint64_t number, struct timeline_event *ret_event);

/* The start of a stream after the event of that id; NULL: after none. Any thread. */
struct hub_cursor hub_cursor_after(struct hub *hub, const char *last_id);

/* What a stream is to send next, valid until the next call; empty: nothing for now. Always on the
 * same thread. */
struct bytes hub_next(struct hub *hub, struct hub_cursor *cursor, uint64_t now_ms);

#endif
