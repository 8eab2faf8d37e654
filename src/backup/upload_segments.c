/* The thread that uploads applied entries. It reads them back from the log. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"

#include <inttypes.h>

#define SEGMENT_MS 1000
#define BACKOFF_MS_MAX 4000

/* Longer than the time between two reports, and shorter than the data loss that is promised. */
#define LEADER_SILENCE_MS 1300

static enum status read_log(struct backup_uploader *u, raft_index first, raft_index last,
                            kv_entry_visit *visit, void *context) {
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    enum status status = store_log_read(u->config.log, first, last, visit, context);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    return status;
}

/* Any base from now on holds the flushed entries, so the segments continue from there. */
static void start_span(struct backup_uploader *u, bool is_gap) {
    struct backup_shared *shared = backup__lock(u);
    shared->shipped_index = shared->flushed_index;
    shared->from_ms = 0;
    shared->base_requests++;
    shared->gaps_total += is_gap;
    if (shared->unprotected_from_ms == 0)
        shared->unprotected_from_ms = clock_unix_ms();
    backup__unlock(u);
}

/* ---- Where a new leader continues ---------------------------------------------------------- */

static enum status compare_entry(void *context, const struct raft_entry *own) {
    const struct raft_entry *archived = context;
    return own->term == archived->term && bytes_equal(own->payload, archived->payload)
               ? STATUS_OK
               : STATUS_PRECONDITION;
}

/* A cluster that was started from copies of its disks has the same ID, but another history. An
 * unreadable last segment is left out of the span, and so uploaded again. */
static enum status check_history(struct backup_uploader *u, uint64_t cluster_id) {
    struct backup_archive *a = u->segments.archive;
    enum status status = STATUS_OK;
    if (backup_last_index(a, cluster_id) > backup__look(u).applied_index) {
        status = STATUS_PRECONDITION;
    } else if (a->count > 0 && backup__is_segment(&a->objects[a->count - 1])) {
        status = backup__read(a, &a->objects[a->count - 1]);
        struct backup_cursor cursor = {.rest = backup__bytes(&a->content)};
        while (status == STATUS_OK && backup__next_entry(&cursor))
            continue;
        if (cursor.entry.index > 0)
            status =
                read_log(u, cursor.entry.index, cursor.entry.index, compare_entry, &cursor.entry);
    }
    if (status == STATUS_PRECONDITION)
        return FAILURE(&a->failure, status,
                       "the archive has entries that this cluster lacks: after "
                       "a rollback of its disks, set a new BACKUP_URL");
    return backup__is_fault(status) ? STATUS_OK : status;
}

static enum status continue_span(struct backup_uploader *u, struct backup_object *base) {
    struct backup_archive *a = u->segments.archive;
    struct backup_span span = backup__last_span(a);
    enum status status = backup__check_manifest(a, base);
    if (status != STATUS_OK && status != STATUS_STALE)
        return status;
    if (a->protection == BACKUP_UNKNOWN_KEY)
        log_warn("BACKUP_KEY does not decrypt the newest base: earlier points need the old key");
    base->bytes = backup__base_bytes(a, base);
    uint64_t bytes_since_base = backup__bytes_after(a, base);
    struct backup_shared *shared = backup__lock(u);
    /* A new base holds the flushed entries. The others may be under a key that is gone. */
    shared->shipped_index =
        status == STATUS_STALE ? least(span.until.index, shared->flushed_index) : span.until.index;
    shared->from_ms = span.from.at_ms;
    shared->until_ms = span.until.at_ms;
    shared->base = *base;
    shared->checked_at_ms = clock_ms();
    shared->bytes_since_base = bytes_since_base;
    shared->base_requests += status == STATUS_STALE;
    backup__unlock(u);
    return STATUS_OK;
}

static enum status survey(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->segments.archive;
    enum status status = backup_list(a, seen->cluster_id);
    if (status == STATUS_OK)
        status = check_history(u, seen->cluster_id);
    struct backup_object *base = backup__newest_base(a, seen->cluster_id, UINT64_MAX);
    if (status == STATUS_OK && base)
        status = continue_span(u, base);
    else if (status == STATUS_OK)
        start_span(u, false);
    backup__release(a);
    backup__lock(u)->surveyed_term = status == STATUS_OK ? seen->term : 0;
    backup__unlock(u);
    return status;
}

/* ---- Segments ------------------------------------------------------------------------------ */

struct segment {
    struct backup_uploader *uploader;
    struct backup_object object;
    struct backup_mark mark;
};

static enum status add_entry(void *context, const struct raft_entry *entry) {
    struct segment *s = context;
    struct backup_buffer *content = &s->uploader->segments.archive->content;
    if (entry->index > s->mark.point.index) {
        backup__lock(s->uploader);
        s->mark = *backup__marks_find(&s->uploader->marks, entry->index);
        backup__unlock(s->uploader);
        if (!backup__put_mark(content, &s->mark))
            return STATUS_NO_MEMORY;
    }
    if (!backup__put_entry(content, entry))
        return STATUS_NO_MEMORY;
    s->object.end.index = entry->index;
    s->object.end.at_ms = s->mark.point.at_ms;
    if (entry->index == s->mark.point.index)
        s->object.end.revision = s->mark.point.revision;
    return content->len < BACKUP_CONTENT_BYTES ? STATUS_OK : STATUS_OVERLOAD;
}

static void record_segment(struct backup_uploader *u, const struct backup_object *object) {
    struct backup_shared *shared = backup__lock(u);
    shared->shipped_index = object->end.index;
    shared->until_ms = object->end.at_ms;
    shared->bytes_since_base += u->segments.archive->sealed.len;
    shared->unmerged_count++;
    shared->uploaded_at_ms = clock_ms();
    backup__marks_drop(&u->marks, object->end.index);
    backup__unlock(u);
}

static enum status upload_segment(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->segments.archive;
    struct segment s = {.uploader = u,
                        .object = {.cluster_id = seen->cluster_id,
                                   .first = seen->shipped_index + 1,
                                   .id = backup__random_id()}};
    a->content.len = 0;
    enum status status = read_log(u, s.object.first, seen->applied_index, add_entry, &s);
    if (status == STATUS_NOT_FOUND && seen->leads && seen->flushed_index > seen->shipped_index) {
        log_error("backup has a gap: the log no longer has these entries, so a new base follows",
                  log_u64("first_index", s.object.first),
                  log_u64("last_index", seen->flushed_index));
        start_span(u, true);
        return STATUS_OK;
    }
    if (status != STATUS_OK && status != STATUS_OVERLOAD)
        return FAILURE(&a->failure, status, "cannot read the log from entry %" PRIu64 ": %s",
                       s.object.first, status_text(status));
    s.object.kind = a->content.len < BACKUP_CONTENT_BYTES / 8 ? BACKUP_LOG : BACKUP_PACK;
    status = backup__write(a, &s.object, backup__bytes(&a->content));
    if (status == STATUS_OK)
        record_segment(u, &s.object);
    return status;
}

static enum status upload_through(struct backup_uploader *u, raft_index last) {
    enum status status = STATUS_OK;
    for (struct backup_shared seen = backup__look(u);
         status == STATUS_OK && seen.shipped_index < last &&
         !u->segments.archive->storage->is_cancelled;
         seen = backup__look(u))
        status = upload_segment(u, &seen);
    return status;
}

/* ---- The thread ---------------------------------------------------------------------------- */

/* A follower continues from the index that the leader has last reported. */
static void work(struct backup_uploader *u) {
    struct backup_shared seen = backup__look(u);
    bool needs_survey = seen.leads && seen.surveyed_term != seen.term;
    bool is_alone = u->is_stopping || !seen.has_leader ||
                    clock_ms() > seen.leader_heard_at_ms + LEADER_SILENCE_MS;
    bool may_upload = seen.leads || (is_alone && seen.shipped_index > 0);
    if (seen.cluster_id == 0 ||
        !(needs_survey || (may_upload && seen.shipped_index < seen.applied_index)))
        return;
    if (seen.leads)
        u->segments.due_at_ms = clock_ms() + SEGMENT_MS;
    enum status status = needs_survey ? survey(u, &seen) : STATUS_OK;
    if (status == STATUS_OK)
        status = upload_through(u, seen.applied_index);
    /* The store may come back with other contents. A requested base is followed by a check
     * anyway. */
    struct backup_shared *shared = backup__lock(u);
    if (status != STATUS_OK && shared->base_requests == 0)
        shared->surveyed_term = 0;
    backup__unlock(u);
    backup__finish(u, &u->segments, status, BACKOFF_MS_MAX);
}

void *backup__run_segments(void *uploader) {
    struct backup_uploader *u = uploader;
    while (backup__wait(u, &u->segments))
        work(u);
    work(u);
    return NULL;
}
