/* The thread that uploads applied entries. It reads them back from the log. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

#define SEGMENT_MS 1000
#define POSITION_POLL_MS 10
#define ARCHIVE_POLL_MS 250

/* Longer than the time between two reports, and shorter than the data loss that is promised. */
#define LEADER_SILENCE_MS 1300

/* How long a leader waits for another member's upload, once the store responds. */
#define GAP_WAIT_MS 20000

/* Stores date their responses to the second, and may be slow to send them. */
#define STORE_CLOCK_ERROR_MS 30000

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

static void compare_clocks(struct backup_uploader *u) {
    int64_t ahead_ms = u->segments.archive->storage->clock_ahead_ms;
    if (llabs(ahead_ms) <= STORE_CLOCK_ERROR_MS || u->shared.is_store_clock_noted)
        return;
    log_warn("this node's clock differs from the backup store's: a restore by -time may be off",
             log_i64("store_ahead_ms", ahead_ms));
    u->shared.is_store_clock_noted = true;
    u->shared.clock_error_ms = (uint64_t)llabs(ahead_ms);
}

/* Records an upload; a check may have moved the position meanwhile. A late segment counts against
 * the store only if the upload itself was slow. */
static void record_segment(struct backup_uploader *u, const struct backup_object *object,
                           uint64_t began_at_ms) {
    struct backup_shared *shared = backup__lock(u);
    if (shared->unprotected_from_ms == 0 && backup__is_late(u) &&
        clock_ms() > began_at_ms + SEGMENT_MS / 2)
        shared->late_at_ms = clock_ms();
    if (object->first <= shared->shipped_index + 1 && object->end.index > shared->shipped_index) {
        shared->shipped_index = object->end.index;
        shared->until_ms = object->end.at_ms;
        backup__marks_drop(&u->marks, object->end.index);
    }
    shared->bytes_since_base += u->segments.archive->sealed.len;
    shared->unmerged_count++;
    shared->uploaded_at_ms = clock_ms();
    compare_clocks(u);
    backup__unlock(u);
}

/* A write may wait only 2 s for its upload, so a stalled request is abandoned early. The store may
 * still complete it, so the next attempt uses another name. */
static enum status write_segment(struct backup_archive *a, struct backup_object *object) {
    a->storage->is_urgent = true;
    enum status status = backup__write(a, object, backup__bytes(&a->content));
    a->storage->is_urgent = false;
    if (status != STATUS_UNAVAILABLE)
        return status;
    object->id = backup__new_id(backup__writer_of(object));
    return backup__write(a, object, backup__bytes(&a->content));
}

/* Whether another member may still upload the entries from `first` on. A check then finds them. */
static bool awaits_member(struct backup_uploader *u, raft_index first) {
    struct backup_shared *shared = backup__lock(u);
    bool is_held = shared->peers_first_index != 0 && shared->peers_first_index <= first;
    if (is_held && (shared->gap_at_ms == 0 || *u->bases.problem.text))
        shared->gap_at_ms = clock_ms() + GAP_WAIT_MS;
    bool awaits = clock_ms() < shared->gap_at_ms || shared->shipped_index >= first;
    backup__unlock(u);
    return awaits;
}

static enum status upload_segment(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->segments.archive;
    struct segment s = {.uploader = u,
                        .object = {.cluster_id = seen->cluster_id,
                                   .first = seen->shipped_index + 1,
                                   .id = backup__new_id(seen->writer)}};
    a->keys = seen->keys;
    a->content.len = 0;
    enum status status = backup__read_log(u, s.object.first, seen->applied_index, add_entry, &s);
    if (status == STATUS_NOT_FOUND && seen->leads && awaits_member(u, s.object.first))
        return FAILURE(&a->failure, status,
                       "the leader waits for another member to upload entry %" PRIu64
                       ", which its own log lacks",
                       s.object.first);
    bool is_lost = status == STATUS_NOT_FOUND || status == STATUS_CORRUPT;
    if (is_lost && seen->leads && seen->flushed_index > seen->shipped_index) {
        log_error("backup has a gap: the log no longer has these entries, so a new base follows",
                  log_u64("first_index", s.object.first),
                  log_u64("last_index", seen->flushed_index));
        backup__start_span(u, UINT64_MAX, true);
        return STATUS_OK;
    }
    if (status != STATUS_OK && status != STATUS_OVERLOAD)
        return FAILURE(&a->failure, status, "cannot read the log from entry %" PRIu64 ": %s",
                       s.object.first, status_text(status));
    s.object.kind = a->content.len < BACKUP_CONTENT_BYTES / 8 ? BACKUP_LOG : BACKUP_PACK;
    uint64_t began_at_ms = clock_ms();
    status = write_segment(a, &s.object);
    if (status == STATUS_OK)
        record_segment(u, &s.object, began_at_ms);
    return status;
}

static enum status upload_through(struct backup_uploader *u, raft_index last) {
    enum status status = STATUS_OK;
    for (struct backup_shared seen = backup__look(u);
         status == STATUS_OK && seen.shipped_index < last && backup__may_upload(&seen) &&
         !u->segments.archive->storage->is_cancelled;
         seen = backup__look(u))
        status = upload_segment(u, &seen);
    backup__release(u->segments.archive);
    return status;
}

/* ---- The thread ---------------------------------------------------------------------------- */

/* A follower continues from the index that the leader has last reported. */
static void work(struct backup_uploader *u) {
    struct backup_shared seen = backup__look(u);
    bool is_alone = u->is_stopping || !seen.has_leader || seen.is_leader_barred ||
                    clock_ms() > seen.leader_heard_at_ms + LEADER_SILENCE_MS;
    bool has_entries = seen.shipped_index < seen.applied_index;
    if (!backup__may_upload(&seen) || !(seen.leads || is_alone || seen.has_leaders_entries))
        return;
    if (!has_entries) {
        if (u->segments.backoff_ms > 0) /* a check has found the entries of a failed upload */
            backup__finish(u, &u->segments, STATUS_OK, 0);
        return;
    }
    if (seen.leads || seen.is_leader_barred)
        u->segments.due_at_ms = clock_ms() + SEGMENT_MS;
    enum status status = upload_through(u, seen.applied_index);
    /* The store may come back with other contents. */
    backup__lock(u)->is_check_wanted |= status != STATUS_OK;
    backup__unlock(u);
    backup__finish(u, &u->segments, status, BACKUP_SHORT_BACKOFF_MS);
}

/* A member cannot upload just after startup, or while its settings differ. If it shuts down in that
 * state, it waits until the archive shows that a leader has uploaded its entries. */
static void await_leader(struct backup_uploader *u) {
    struct backup_archive *a = u->segments.archive;
    const struct backup_shared seen = backup__look(u);
    if (seen.leads || backup__may_upload(&seen) || seen.shipped_index >= seen.applied_index)
        return;
    while (!a->storage->is_cancelled && backup_list(a, seen.cluster_id) == STATUS_OK) {
        const struct backup_object *base = backup__newest_base(a, seen.cluster_id);
        bool is_uploaded = base && backup__span_from(a, base).until.index >= seen.applied_index;
        backup__lock(u)->shipped_index = is_uploaded ? seen.applied_index : seen.shipped_index;
        backup__unlock(u);
        if (is_uploaded || !base || !seen.has_leader)
            return;
        (void)poll(NULL, 0, ARCHIVE_POLL_MS);
    }
}

void *backup__run_segments(void *uploader) {
    struct backup_uploader *u = uploader;
    while (backup__wait(u, &u->segments))
        work(u);
    while (backup__look(u).leads && !backup__look(u).has_position && !u->has_checks_ended &&
           !u->segments.archive->storage->is_cancelled)
        (void)poll(NULL, 0, POSITION_POLL_MS);
    work(u);
    await_leader(u);
    return NULL;
}
