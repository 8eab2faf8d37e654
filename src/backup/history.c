/* The changes of one key, or of a prefix, from a replay of all spans. Each is read
 * right after its entry, so no later compaction hides it. */
#include "backup/changes.h"
#include "backup/replay.h"
#include "base/prefix.h"

#include <inttypes.h>

struct history {
    const struct backup_history_query *query;
    int64_t next; /* the first revision that was not searched; 0: no base was loaded */
    bool has_hole;
    int64_t until; /* the last revision that is wanted */
    bool is_of_prefix;
    int64_t first;   /* prefix only: the revisions in [first, missing) were all searched */
    int64_t missing; /* 0: none is missing yet */
};

/* `entry` is NULL for a change in a base. For 2.2, only the command has a time, not the state. */
static enum status tell(struct backup_replay *r, const struct raft_entry *entry,
                        const struct kv_event *event) {
    const struct backup_history_query *query = ((struct history *)r->context)->query;
    struct kv_origin origin = entry ? kv_command_origin(entry->payload) : (struct kv_origin){0};
    enum status status = entry ? STATUS_OK
                               : kv_machine_origin(store_restore_machine(r->restore),
                                                   event->item.mod_revision, &origin);
    if (status == STATUS_OK)
        query->visit(query->context, event, &origin);
    return status;
}

static bool matches(const struct history *h, const struct kv_event *event) {
    struct bytes key = event->item.key, wanted = h->query->key;
    if (!h->is_of_prefix)
        return bytes_equal(key, wanted);
    return event->item.mod_revision <= h->until && has_prefix(key, wanted);
}

static enum status tell_matches(struct backup_replay *r, const struct raft_entry *entry,
                                const struct kv_event *events, size_t count) {
    const struct history *h = r->context;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < count && status == STATUS_OK; i++)
        if (matches(h, &events[i]))
            status = tell(r, entry, &events[i]);
    return status;
}

static enum status search_large_revision(struct backup_replay *r, const struct raft_entry *entry) {
    struct history *h = r->context;
    enum status status = STATUS_OK;
    for (struct kv_positions unread = {0, UINT32_MAX};
         status == STATUS_OK && unread.first < unread.end;) {
        const struct kv_event *events = NULL;
        size_t count = 0;
        status = kv_machine_history_part(store_restore_machine(r->restore), h->next, &unread,
                                         h->is_of_prefix, &events, &count);
        if (status == STATUS_OK)
            status = tell_matches(r, entry, events, count);
    }
    h->next++;
    return status;
}

static enum status search(struct backup_replay *r, const struct raft_entry *entry) {
    struct history *h = r->context;
    const struct kv_meta *meta = backup__meta_of(r);
    enum status status = STATUS_OK;
    if (h->next < meta->compact_revision)
        h->next = meta->compact_revision;
    while (status == STATUS_OK && h->next <= meta->revision && h->next <= h->until) {
        const struct kv_event *events = NULL;
        size_t count = 0;
        status = kv_machine_history(store_restore_machine(r->restore), h->next, MIB,
                                    h->is_of_prefix, &events, &count, &h->next);
        if (status == STATUS_OK)
            status = tell_matches(r, entry, events, count);
        else if (status == STATUS_OVERLOAD)
            status = search_large_revision(r, entry);
    }
    return status;
}

/* Searches below a base's compaction revision, where only each key's last version remains. */
static enum status search_compacted(struct backup_replay *r) {
    struct history *h = r->context;
    int64_t compact_revision = backup__meta_of(r)->compact_revision;
    const struct kv_request request = {.operation = KV_RANGE,
                                       .caller.is_replica = true,
                                       .range = {.span.key = h->query->key,
                                                 .revision = compact_revision}};
    struct kv_response response;
    struct failure warning;
    if (compact_revision <= h->next)
        return STATUS_OK;
    if (h->next > 0) {
        h->has_hole = true;
        failure_print(&warning, "the archive lacks revisions %" PRId64 " to %" PRId64, h->next,
                      compact_revision - 1);
        backup__warn(r->archive, warning.text);
    }
    kv_machine_read(store_restore_machine(r->restore), &request, &response);
    if (response.status != STATUS_OK || response.result.item_count == 0)
        return response.status;
    const struct kv_event event = {.item = *response.result.items};
    bool is_new = event.item.mod_revision >= h->next && event.item.mod_revision < compact_revision;
    return is_new ? tell(r, NULL, &event) : STATUS_OK;
}

/* Skips the revision at which a base is compacted, because its replaced values are gone. */
static enum status skip_compacted(struct backup_replay *r) {
    struct history *h = r->context;
    int64_t readable = backup__meta_of(r)->compact_revision + 1;
    if (h->first != 0 && h->missing == 0 && h->next < readable)
        h->missing = h->next;
    if (h->next < readable)
        h->next = readable;
    if (h->first == 0)
        h->first = h->next;
    return STATUS_OK;
}

static enum status on_state(struct backup_replay *r, const struct raft_entry *entry) {
    const struct history *h = r->context;
    enum status status = entry             ? STATUS_OK
                         : h->is_of_prefix ? skip_compacted(r)
                                           : search_compacted(r);
    if (status == STATUS_OK)
        status = search(r, entry);
    if (status != STATUS_OK) /* report STATUS_IO, since the replay would skip a corrupt object */
        return FAILURE(&r->archive->failure, STATUS_IO, "cannot read the temporary copy: %s",
                       status_text(status));
    return h->next > h->until ? STATUS_ABORTED : STATUS_OK;
}

enum status backup_history(struct backup_archive *archive,
                           const struct backup_history_query *query) {
    struct history h = {.query = query, .until = INT64_MAX};
    struct backup_replay r = {.archive = archive, .on_state = on_state, .context = &h};
    enum status status = backup__choose_cluster(&r);
    if (status == STATUS_OK)
        status = backup__replay_spans(&r);
    store_restore_free(r.restore);
    if (status == STATUS_OK && (h.has_hole || r.fault_count > 0 || h.next == 0))
        return FAILURE(&archive->failure, STATUS_CORRUPT,
                       "objects are missing or unreadable, so the history may be incomplete");
    return status;
}

enum status backup_changes(struct backup_archive *archive, const struct backup_changes_query *query,
                           int64_t *ret_first, int64_t *ret_next) {
    struct history h = {&query->history, query->from, .until = query->until, .is_of_prefix = true};
    struct backup_replay r = {archive, .from_revision = query->from, .on_state = on_state,
                              .context = &h};
    archive->total_bytes = backup_totals(archive).bytes;
    enum status status = backup__replay_spans(&r);
    store_restore_free(r.restore);
    if (status != STATUS_OK && h.next <= h.until)
        return status;
    if (h.first == 0)
        return FAILURE(&archive->failure, STATUS_NOT_FOUND,
                       "there is no readable backup of this cluster");
    *ret_first = h.first;
    *ret_next = h.missing != 0 ? h.missing : h.next;
    return STATUS_OK;
}

struct backup_window backup_window_of(const struct backup_archive *archive, int64_t until) {
    struct backup_window window = {.from = 1};
    for (size_t i = 0, bases = 0; i < archive->count; i++) {
        const struct backup_object *base = &archive->objects[i];
        if (backup__is_usable_base(archive, base, archive->listed_cluster_id) &&
            (bases == 0 || base->end.revision < until))
            window = (struct backup_window){bases++ == 0 ? 1 : base->end.revision + 1,
                                            base->end.at_ms, backup__base_bytes(archive, base)};
    }
    for (size_t i = 0; i < archive->count; i++) {
        const struct backup_object *segment = &archive->objects[i];
        if (backup__is_segment(segment) && segment->end.revision >= window.from &&
            segment->end.revision <= until)
            window.bytes += segment->bytes;
    }
    return window;
}
