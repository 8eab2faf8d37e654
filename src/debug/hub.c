#include "debug/hub.h"

#include <stdlib.h>

static void lock(struct hub *hub) {
    CHECK(pthread_mutex_lock(&hub->mutex) == 0);
}

static void unlock(struct hub *hub) {
    CHECK(pthread_mutex_unlock(&hub->mutex) == 0);
}

void hub_init(struct hub *hub, const struct hub_config *config, uint64_t run) {
    hub->config = *config;
    hub->timeline.run = run;
    CHECK(pthread_mutex_init(&hub->mutex, NULL) == 0);
}

void hub_close(struct hub *hub) {
    free(hub->page);
    CHECK(pthread_mutex_destroy(&hub->mutex) == 0);
}

void hub_tell(struct hub *hub, const struct timeline_event *event) {
    lock(hub);
    timeline_add(&hub->timeline, event);
    unlock(hub);
}

bool hub_read(struct hub *hub, uint64_t number, struct timeline_event *ret_event) {
    lock(hub);
    const struct timeline_event *event = timeline_after(&hub->timeline, number);
    if (event)
        *ret_event = *event;
    unlock(hub);
    return event != NULL;
}

struct hub_cursor hub_cursor_after(struct hub *hub, const char *last_id) {
    lock(hub);
    uint64_t number = last_id ? timeline_number(&hub->timeline, last_id) : 0;
    unlock(hub);
    return (struct hub_cursor){.event_number = number};
}

/* The next page is due soon after an event, which has most likely changed it. */
static bool is_due(const struct hub *hub, uint64_t event_count, uint64_t now_ms) {
    bool is_behind = event_count > hub->printed_events;
    uint64_t wait_ms = is_behind ? hub->config.hurry_ms : hub->config.interval_ms;
    return hub->page_number == 0 || now_ms >= hub->printed_ms + wait_ms;
}

/* Without memory there is no page, and the next call tries again. */
static void renew_page(struct hub *hub, uint64_t event_count, uint64_t now_ms) {
    if (!hub->page)
        hub->page = malloc(hub->config.print_bytes_max);
    if (!hub->page)
        return;
    struct text_writer w = text_writer_of(hub->page, hub->config.print_bytes_max);
    hub->config.print(hub->config.context, &w);
    CHECK(!w.is_cut);
    hub->page_len = w.len;
    hub->page_number++;
    hub->printed_ms = now_ms;
    hub->printed_events = event_count;
}

struct bytes hub_next(struct hub *hub, struct hub_cursor *cursor, uint64_t now_ms) {
    struct timeline_event event;
    if (hub_read(hub, cursor->event_number, &event)) {
        struct text_writer w = text_writer_of(hub->event, sizeof hub->event);
        timeline_print(&event, &w);
        CHECK(!w.is_cut);
        cursor->event_number = event.number;
        return bytes_of(hub->event, w.len);
    }
    if (is_due(hub, cursor->event_number, now_ms))
        renew_page(hub, cursor->event_number, now_ms);
    bool is_new = cursor->page_number != hub->page_number;
    cursor->page_number = hub->page_number;
    return bytes_of(hub->page, is_new ? hub->page_len : 0);
}
