/* Watchers, and the places where they stand. */
#include "watch/internal.h"

#include <stdlib.h>

_Static_assert(sizeof(struct watcher) + sizeof(struct interest) + 64 <= WATCH_WATCHER_BYTES,
               "with the headers of malloc, and a share of the buckets");

static int watch__compare_ids(const struct watcher *a, const struct watcher *b) {
    return (a->id > b->id) - (a->id < b->id);
}

RB_GENERATE(watchers_by_id, watcher, node, watch__compare_ids)

struct watcher *watch__watcher_find(struct watch_stream *stream, int64_t id) {
    struct watcher like = {.id = id};
    return RB_FIND(watchers_by_id, &stream->watchers, &like);
}

bool watch__gets_previous(const struct watcher *watcher, int64_t revision) {
    return watcher->interest->wants_previous && revision > watcher->hidden_until;
}

bool watch__cut_off_if_hidden(struct watcher *watcher, int64_t revision) {
    if (revision > watcher->hidden_until || watcher->start == watcher->hidden_until)
        return false;
    watcher->is_cut_off = true;
    watch__watcher_fall_back(watcher, revision);
    return true;
}

/* ---- Places ---------------------------------------------------------------------------------- */

/* The list of a watcher that is not level. */
static struct watcher_list *list_of(const struct watcher *watcher) {
    struct watch_engine *engine = watcher->stream->engine;
    if (watcher->place == WATCH_SCANNING)
        return &engine->scanning;
    if (watcher->place == WATCH_STREAMING)
        return &engine->streaming;
    return watcher->place == WATCH_BEHIND ? &engine->behind : &watcher->stream->blocked;
}

static void leave(struct watcher *watcher) {
    struct watch_stream *stream = watcher->stream;
    struct watch_engine *engine = stream->engine;
    LIST_REMOVE(watcher, peer);
    if (watcher->place == WATCH_LEVEL) {
        engine->level_count--;
        stream->level_count--;
        return;
    }
    engine->behind_count--;
    TAILQ_REMOVE(list_of(watcher), watcher, link);
    if (stream->owner == watcher)
        stream->owner = NULL;
}

static void enter(struct watcher *watcher, enum watch_place place) {
    struct watch_stream *stream = watcher->stream;
    struct watch_engine *engine = stream->engine;
    watcher->place = place;
    watcher->is_read = false;
    LIST_INSERT_HEAD(&watcher->interest->watchers[place], watcher, peer);
    if (place == WATCH_LEVEL) {
        engine->level_count++;
        stream->level_count++;
        return;
    }
    engine->behind_count++;
    TAILQ_INSERT_TAIL(list_of(watcher), watcher, link);
}

/* While nobody is level, that position stands still. The first to come brings it up to date. */
static bool is_level(struct watch_engine *engine, int64_t next) {
    if (engine->level_count == 0 && !engine->is_reading[WATCH_READER_LEVEL])
        engine->level_next = engine->newest + 1;
    return next >= engine->level_next;
}

void watch__watcher_move(struct watcher *watcher, enum watch_place place, int64_t next) {
    leave(watcher);
    watcher->next = next;
    enter(watcher, place);
}

void watch__watcher_fall_back(struct watcher *watcher, int64_t next) {
    watch__watcher_move(watcher, watcher->stream->is_blocked ? WATCH_BLOCKED : WATCH_BEHIND, next);
}

void watch__watcher_advance(struct watcher *watcher, int64_t next) {
    watcher->next = next;
    if (!is_level(watcher->stream->engine, next))
        return;
    leave(watcher);
    enter(watcher, WATCH_LEVEL);
}

void watch__watcher_unblock(struct watcher *watcher) {
    leave(watcher);
    enter(watcher, WATCH_BEHIND);
}

/* ---- Making ---------------------------------------------------------------------------------- */

void watch__watcher_new(struct watch_stream *stream, const struct watch_wish *wish, int64_t id,
                        int64_t next) {
    struct watch_engine *engine = stream->engine;
    struct watcher *watcher = malloc(sizeof *watcher);
    CHECK(watcher != NULL);
    *watcher = (struct watcher){
        .stream = stream,
        .interest = watch__interest_get(&engine->interests, wish),
        .id = id,
        .next = next,
        .start = wish->from,
        .hidden_until = wish->from > 0 ? wish->hidden_until : 0,
        .span_bytes = (uint32_t)(wish->span.key.len + wish->span.end.len),
        .wants_fragments = wish->wants_fragments,
        .wants_progress = wish->wants_progress,
        .is_idle = true,
    };
    watcher->interest->count++;
    stream->watcher_count++;
    if (wish->from > stream->latest_start)
        stream->latest_start = wish->from;
    engine->previous_count += watcher->interest->wants_previous;
    CHECK(RB_INSERT(watchers_by_id, &stream->watchers, watcher) == NULL);
    enter(watcher, is_level(engine, next) ? WATCH_LEVEL : WATCH_BEHIND);
}

void watch__watcher_end(struct watcher *watcher) {
    struct watch_stream *stream = watcher->stream;
    struct watch_engine *engine = stream->engine;
    leave(watcher);
    stream->watcher_count--;
    engine->previous_count -= watcher->interest->wants_previous;
    watcher->interest->count--;
    watch__interest_drop(&engine->interests, watcher->interest);
    watcher->interest = NULL;
    watcher->place = WATCH_ENDED;
    watch__note_freed(stream, watcher->span_bytes);
}

void watch__watcher_free(struct watcher *watcher) {
    if (watcher->place != WATCH_ENDED)
        watch__watcher_end(watcher);
    RB_REMOVE(watchers_by_id, &watcher->stream->watchers, watcher);
    watch__note_freed(watcher->stream, WATCH_WATCHER_BYTES);
    free(watcher);
}
