/* The engine: which reads are due, and what follows from their answers. */
#include "watch/internal.h"

#include <stdlib.h>

/* ---- Reads ----------------------------------------------------------------------------------- */

static size_t choose_bytes(const struct watch_engine *engine) {
    size_t share = WATCH_BLOCKED_BYTES_MAX / (engine->blocked_count + 1);
    if (share > WATCH_READ_BYTES_MAX)
        return WATCH_READ_BYTES_MAX;
    return share > WATCH_READ_BYTES_MIN ? share : WATCH_READ_BYTES_MIN;
}

static void submit(struct watch_engine *engine, enum watch_reader reader,
                   const struct watch_read *read) {
    const struct watch_source *source = &engine->config.source;
    engine->is_reading[reader] = true;
    engine->has_previous[reader] = read->wants_previous;
    source->read(source->context, reader, read);
}

/* Previous items cost more than the events, so quiet watchers catch up without them. One that meets
 * an event after all falls back to it. */
static bool needs_previous(const struct watch_engine *engine, enum watch_reader reader,
                           int64_t from) {
    const struct watcher *watcher;
    if (reader != WATCH_READER_BEHIND)
        return from > 0 && engine->previous_count > 0;
    TAILQ_FOREACH (watcher, &engine->behind, link)
        if (watcher->next == from && watcher->interest->wants_previous && !watcher->is_quiet)
            return true;
    return false;
}

static void start_read(struct watch_engine *engine, enum watch_reader reader, int64_t from) {
    struct watch_read read = {
        .from = from,
        .bytes_max = choose_bytes(engine),
        .wants_previous = needs_previous(engine, reader, from),
    };
    submit(engine, reader, &read);
}

/* The lowest position from the last read on; at the top, the lowest of all. So one that has far to
 * go takes others along, and those that begin lower later on do not keep it from going on. */
static int64_t choose_position(const struct watch_engine *engine) {
    int64_t above = INT64_MAX;
    int64_t lowest = INT64_MAX;
    const struct watcher *watcher;
    TAILQ_FOREACH (watcher, &engine->behind, link) {
        if (watcher->next < lowest)
            lowest = watcher->next;
        if (watcher->next >= engine->upwards_from && watcher->next < above)
            above = watcher->next;
    }
    return above != INT64_MAX ? above : lowest;
}

static void start_reads(struct watch_engine *engine) {
    const bool *is_reading = engine->is_reading;
    if (!is_reading[WATCH_READER_NEWEST] && engine->last_question > engine->questions) {
        engine->questions++;
        start_read(engine, WATCH_READER_NEWEST, 0);
    }
    if (!is_reading[WATCH_READER_LEVEL] && engine->level_count > 0)
        start_read(engine, WATCH_READER_LEVEL, engine->level_next);
    if (!is_reading[WATCH_READER_BEHIND] && !TAILQ_EMPTY(&engine->behind)) {
        engine->read_from = choose_position(engine);
        start_read(engine, WATCH_READER_BEHIND, engine->read_from);
    }
    struct watch_read read;
    if (!is_reading[WATCH_READER_SCANNING] && watch__plan_scan(engine, &read))
        submit(engine, WATCH_READER_SCANNING, &read);
    if (!is_reading[WATCH_READER_STREAMING] && watch__plan_part(engine, &read))
        submit(engine, WATCH_READER_STREAMING, &read);
}

void watch__go_on(struct watch_engine *engine) {
    watch__streams_handle_requests(engine);
    watch__streams_tell_progress(engine);
    start_reads(engine);
}

static void take(struct watch_engine *engine, enum watch_reader reader,
                 const struct watch_history *history) {
    switch (reader) {
    case WATCH_READER_NEWEST: engine->answers = engine->questions; return;
    case WATCH_READER_LEVEL: watch__deliver_level(engine, history); return;
    case WATCH_READER_BEHIND: watch__deliver_behind(engine, history); return;
    case WATCH_READER_SCANNING: watch__take_scan(engine, history); return;
    case WATCH_READER_STREAMING: watch__take_part(engine, history); return;
    case WATCH_READERS: break;
    }
    CHECK(false);
}

void watch_engine_take(struct watch_engine *engine, enum watch_reader reader,
                       const struct watch_history *history) {
    CHECK(engine->is_reading[reader]);
    engine->is_reading[reader] = false;
    if (history->status != STATUS_OK && history->status != STATUS_STALE &&
        history->status != STATUS_OVERLOAD) {
        engine->answers = engine->questions;
        watch__streams_fail(engine, history->status);
        return;
    }
    if (history->revision > engine->newest)
        engine->newest = history->revision;
    take(engine, reader, history);
    if (engine->config.ports.delivered != NULL)
        engine->config.ports.delivered(engine->config.ports.context);
    watch__go_on(engine);
}

/* ---- Beginning, time and end ----------------------------------------------------------------- */

struct watch_engine *watch_engine_new(const struct watch_config *config) {
    struct watch_engine *engine = calloc(1, sizeof *engine);
    CHECK(engine != NULL);
    engine->config = *config;
    TAILQ_INIT(&engine->streams);
    TAILQ_INIT(&engine->asking);
    TAILQ_INIT(&engine->waiting);
    TAILQ_INIT(&engine->timed);
    TAILQ_INIT(&engine->behind);
    TAILQ_INIT(&engine->scanning);
    TAILQ_INIT(&engine->streaming);
    return engine;
}

void watch_engine_free(struct watch_engine *engine) {
    if (engine == NULL)
        return;
    CHECK(TAILQ_EMPTY(&engine->streams));
    watch__interests_close(&engine->interests);
    arena_close(&engine->arena);
    free(engine);
}

void watch_engine_tick(struct watch_engine *engine, uint64_t now_ms) {
    engine->now_ms = now_ms;
    watch__streams_tick(engine);
}

uint64_t watch_engine_deadline_ms(const struct watch_engine *engine) {
    const struct watch_stream *stream = TAILQ_FIRST(&engine->timed);
    return stream != NULL ? stream->progress_at_ms : UINT64_MAX;
}

struct watch_counts watch_engine_counts(const struct watch_engine *engine) {
    return (struct watch_counts){
        .streams = engine->stream_count,
        .watchers = engine->level_count + engine->behind_count,
        .behind = engine->behind_count,
        .events_total = engine->events_total,
    };
}
