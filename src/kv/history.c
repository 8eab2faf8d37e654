/* The changes since a revision, for watches. */
#include "kv/range.h"

/* Events of one part. Small ones cost more time and memory than their bytes say, and the replica
 * does nothing else meanwhile. */
#define EVENTS_MAX ((size_t)16384)

/* The most that protobuf adds to an event: tags, lengths and numbers of two items. */
#define EVENT_OVERHEAD_BYTES 120
_Static_assert(WATCH_READ_BYTES_MAX + EVENTS_MAX * EVENT_OVERHEAD_BYTES < 4 * MIB,
               "several revisions fit the default message limit of gRPC clients");

/* A revision with more events than that, or more bytes than this, is read in parts. */
#define REVISION_BYTES_MAX (8 * MIB)
#define PART_EVENTS_MAX ((size_t)4096)
#define PART_BYTES_MAX MIB

struct events {
    struct kv_event *events;
    size_t count;
    size_t capacity;
    size_t bytes;
};

static struct kv_event *add(struct kv_machine *m, struct events *events) {
    if (events->count == events->capacity) {
        struct kv_event *grown =
            arena_grow(&m->results, events->events, sizeof *grown, &events->capacity);
        if (!grown)
            return NULL;
        events->events = grown;
    }
    return &events->events[events->count++];
}

/* What the key was one revision earlier, also if a transaction changed it twice. One that it
 * deleted and put again is new. What the compacted revision itself replaced can no longer be
 * read. */
static enum status read_previous(struct kv_machine *m, const struct kv_version *version,
                                 struct kv_event *event) {
    struct kv_version previous;
    int64_t before = version->place.revision - 1;
    bool is_new = !version->is_tombstone && version->create_revision > before;
    if (is_new || version->previous.revision == 0 || before < m->meta.compact_revision)
        return STATUS_OK;
    enum status status = kv__version_at(m, version->previous, before, &previous);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    event->has_previous = true;
    event->previous = kv__version_item(&previous);
    return STATUS_OK;
}

static enum status take(struct kv_machine *m, const struct kv_version *version, bool wants_previous,
                        struct events *events) {
    struct kv_event *event = add(m, events);
    if (!event)
        return STATUS_NO_MEMORY;
    *event = (struct kv_event){.is_delete = version->is_tombstone,
                               .item = kv__version_item(version),
                               .position = version->place.sub};
    enum status status = wants_previous ? read_previous(m, version, event) : STATUS_OK;
    events->bytes += version->key.len + version->value.len;
    events->bytes += event->previous.key.len + event->previous.value.len;
    return status;
}

static bool is_too_long(const struct events *events, size_t bytes_max) {
    return events->bytes > bytes_max || events->count > EVENTS_MAX;
}

/* The first version at or after `place`, up to revision `last`. */
static enum status seek(struct kv_machine *m, struct kv_place place, int64_t last,
                        struct kv_version *ret_version) {
    enum status status = kv__version_seek(m, place, ret_version);
    return status == STATUS_OK && ret_version->place.revision > last ? STATUS_NOT_FOUND : status;
}

enum status kv_machine_history(struct kv_machine *m, int64_t from, size_t bytes_max,
                               bool wants_previous, const struct kv_event **ret_events,
                               size_t *ret_count, int64_t *ret_next) {
    struct events events = {0};
    struct kv_version version;
    int64_t revision = from; /* that is being read; those before it have `whole` events */
    size_t whole = 0;
    bool is_large = false;
    if (from < m->meta.compact_revision)
        return STATUS_STALE;
    arena_clear(&m->results);
    enum status status = seek(m, (struct kv_place){.revision = from}, m->meta.revision, &version);
    while (status == STATUS_OK && (!is_too_long(&events, bytes_max) || whole == 0)) {
        if (version.place.revision > revision) {
            revision = version.place.revision;
            whole = events.count;
        }
        is_large = whole == 0 && is_too_long(&events, REVISION_BYTES_MAX);
        if (is_large)
            break;
        struct kv_place next = {version.place.revision, version.place.sub + 1};
        status = take(m, &version, wants_previous, &events);
        if (status == STATUS_OK)
            status = seek(m, next, m->meta.revision, &version);
    }
    if (is_large && revision == from)
        return STATUS_OVERLOAD;
    bool is_cut = is_large || (is_too_long(&events, bytes_max) && whole > 0);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    int64_t after_all = from > m->meta.revision ? from : m->meta.revision + 1;
    *ret_events = events.events;
    *ret_count = is_cut ? whole : events.count;
    *ret_next = is_cut ? revision : after_all;
    return STATUS_OK;
}

enum status kv_machine_history_part(struct kv_machine *m, int64_t revision,
                                    struct kv_positions *unread, bool wants_previous,
                                    const struct kv_event **ret_events, size_t *ret_count) {
    struct events events = {0};
    struct kv_place next = {revision, unread->first};
    if (revision < m->meta.compact_revision)
        return STATUS_STALE;
    arena_clear(&m->results);
    while (next.sub < unread->end && events.count < PART_EVENTS_MAX &&
           events.bytes < PART_BYTES_MAX) {
        struct kv_version version;
        enum status status = seek(m, next, revision, &version);
        if (status == STATUS_NOT_FOUND ||
            (status == STATUS_OK && version.place.sub >= unread->end)) {
            next.sub = unread->end;
            break;
        }
        if (status == STATUS_OK)
            status = take(m, &version, wants_previous, &events);
        if (status != STATUS_OK)
            return status;
        next.sub = version.place.sub + 1;
    }
    unread->first = next.sub;
    *ret_events = events.events;
    *ret_count = events.count;
    return STATUS_OK;
}
