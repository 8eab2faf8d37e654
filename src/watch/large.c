/* Delivers a revision that is too large for one read: see "scanning" and "streaming" in watch.h. */
#include "watch/internal.h"

/* A watcher whose events lie this close together is served before those that need many parts. */
#define FEW_POSITIONS 1024

static bool is_empty(struct kv_positions positions) {
    return positions.first == positions.end;
}

/* The watcher has all that it wants of its large revision. */
static void pass_revision(struct watcher *watcher) {
    watch__watcher_move(watcher, WATCH_BEHIND, watcher->next + 1);
    watch__watcher_advance(watcher, watcher->next);
}

/* ---- Scanning -------------------------------------------------------------------------------- */

/* Watchers that arrive later wait for the next scan. */
static void begin_scan(struct watch_engine *engine, int64_t revision) {
    struct watcher *watcher;
    engine->scan_revision = revision;
    engine->unscanned = (struct kv_positions){.end = UINT32_MAX};
    TAILQ_FOREACH (watcher, &engine->scanning, link) {
        watcher->is_read = watcher->next == revision;
        watcher->unsent = (struct kv_positions){0};
    }
}

bool watch__plan_scan(struct watch_engine *engine, struct watch_read *ret_read) {
    const struct watcher *first = TAILQ_FIRST(&engine->scanning);
    if (first == NULL)
        return false;
    if (is_empty(engine->unscanned))
        begin_scan(engine, first->next);
    *ret_read = (struct watch_read){.from = engine->scan_revision, .positions = engine->unscanned};
    return true;
}

static void note_position(void *context, struct interest *interest) {
    const struct kv_event *event = *(const struct kv_event **)context;
    struct watcher *watcher;
    if (watch__interest_drops(interest, event))
        return;
    LIST_FOREACH (watcher, &interest->watchers[WATCH_SCANNING], peer) {
        if (is_empty(watcher->unsent))
            watcher->unsent.first = event->position;
        watcher->unsent.end = event->position + 1;
    }
}

static void begin_streaming(struct watch_engine *engine, struct watcher *watcher) {
    watch__watcher_move(watcher, WATCH_STREAMING, watcher->next);
    if (watcher->unsent.end - watcher->unsent.first > FEW_POSITIONS)
        return;
    TAILQ_REMOVE(&engine->streaming, watcher, link);
    TAILQ_INSERT_HEAD(&engine->streaming, watcher, link);
}

static void end_scan(struct watch_engine *engine, bool is_compacted) {
    struct watcher *watcher;
    struct watcher *next;
    engine->unscanned = (struct kv_positions){0};
    TAILQ_FOREACH_SAFE (watcher, &engine->scanning, link, next) {
        if (!watcher->is_read)
            continue;
        if (is_compacted)
            watch__watcher_fall_back(watcher, watcher->next);
        else if (is_empty(watcher->unsent))
            pass_revision(watcher);
        else
            begin_streaming(engine, watcher);
    }
}

void watch__take_scan(struct watch_engine *engine, const struct watch_history *history) {
    for (size_t i = 0; i < history->count; i++) {
        const struct kv_event *event = &history->events[i];
        watch__interests_find(&engine->interests, event->item.key, note_position, (void *)&event);
    }
    engine->unscanned = history->unread;
    if (history->status == STATUS_STALE || is_empty(history->unread))
        end_scan(engine, history->status == STATUS_STALE);
}

/* ---- Streaming ------------------------------------------------------------------------------- */

/* One watcher after the other, since the port may hold a watcher's parts until it has all. */
bool watch__plan_part(struct watch_engine *engine, struct watch_read *ret_read) {
    struct watcher *watcher = TAILQ_FIRST(&engine->streaming);
    while (watcher != NULL && !watch__can_send_part(watcher))
        watcher = TAILQ_NEXT(watcher, link);
    if (watcher == NULL)
        return false;
    engine->recipient = watcher;
    *ret_read = (struct watch_read){.from = watcher->next,
                                    .positions = watcher->unsent,
                                    .wants_previous = watcher->interest->wants_previous};
    return true;
}

static bool wants(const struct interest *interest, const struct kv_event *event) {
    struct bytes key = event->item.key;
    if (watch__interest_drops(interest, event))
        return false;
    if (!interest->is_range)
        return bytes_equal(key, interest->key);
    return bytes_compare(key, interest->key) >= 0 &&
           (interest->end.data == NULL || bytes_compare(key, interest->end) < 0);
}

/* The list of its events is in the engine's arena. */
static struct watch_answer part_for(const struct watcher *watcher,
                                    const struct watch_history *history) {
    struct watch_engine *engine = watcher->stream->engine;
    const struct kv_event **events =
        (const struct kv_event **)arena_take(&engine->arena, (history->count + 1) *
                                                                 sizeof(const struct kv_event *));
    size_t count = 0;
    CHECK(events != NULL);
    for (size_t i = 0; i < history->count; i++)
        if (wants(watcher->interest, &history->events[i]))
            events[count++] = &history->events[i];
    return (struct watch_answer){.kind = WATCH_EVENTS,
                                 .id = watcher->id,
                                 .revision = watcher->next,
                                 .events = events,
                                 .count = count,
                                 .is_part = true,
                                 .has_more = !is_empty(history->unread),
                                 .has_previous = watcher->interest->wants_previous,
                                 .wants_fragments = watcher->wants_fragments,
                                 .content = ++engine->content};
}

static void end_compacted(struct watcher *watcher, const struct watch_history *history) {
    const struct watch_answer answer = {.kind = WATCH_COMPACTED,
                                        .id = watcher->id,
                                        .revision = history->revision,
                                        .compact_revision = history->compact_revision};
    if (watch__send_part(watcher, &answer))
        watch__watcher_end(watcher);
}

/* A part that the client does not take is read again later. */
void watch__take_part(struct watch_engine *engine, const struct watch_history *history) {
    struct watcher *watcher = engine->recipient;
    if (watcher == NULL || !watch__can_send_part(watcher))
        return;
    const struct watch_answer part = part_for(watcher, history);
    bool is_last_event_gone = part.count == 0 && !part.has_more;
    if (history->status == STATUS_STALE || is_last_event_gone) {
        end_compacted(watcher, history);
    } else if (part.count == 0 || watch__send_part(watcher, &part)) {
        engine->events_total += part.count;
        watcher->is_idle = false;
        watcher->unsent = history->unread;
        if (!part.has_more)
            pass_revision(watcher);
    }
    arena_clear(&engine->arena);
}
