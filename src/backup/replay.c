/* Rebuilds a state from a base and the segments after it, to restore or to verify. */
#include "backup/internal.h"
#include "backup/times.h"

#include <inttypes.h>

struct replay {
    struct backup_archive *archive;
    struct backup_target target;
    raft_index last_index; /* in the archive, when the replay began */
    struct store_restore *restore;
    uint64_t reached_ms; /* of the last applied entry */
    uint64_t at_ms;      /* the same, but not after the target */
    bool is_past_time;   /* the next entry is later than the target */
    size_t fault_count;
    kv_entry_visit *visit; /* may be NULL */
    void *context;
};

static const struct kv_meta *meta_of(const struct replay *r) {
    return kv_machine_meta(store_restore_machine(r->restore));
}

static bool is_done(const struct replay *r) {
    const struct kv_meta *meta = meta_of(r);
    return r->is_past_time || meta->applied_index >= r->last_index ||
           (r->target.revision > 0 && meta->revision >= r->target.revision);
}

/* A fault of one object becomes a warning, as others may hold the same. */
static enum status tolerate(struct replay *r, enum status status) {
    if (!backup__is_fault(status))
        return status;
    backup__warn(r->archive, r->archive->failure.text);
    r->fault_count++;
    return STATUS_OK;
}

/* ---- Applying ------------------------------------------------------------------------------ */

static enum status start_from(struct replay *r, struct backup_object *base) {
    struct store_directory *directory = r->target.directory;
    store_restore_free(r->restore);
    r->restore = NULL;
    r->at_ms = r->reached_ms = base->end.at_ms;
    enum status status = !directory ? store_restore_new_scratch(&r->restore)
                         : r->target.is_replacing
                             ? store_restore_new_replacing(directory, r->target.name, &r->restore)
                             : store_restore_new(directory, r->target.name, &r->restore);
    if (status != STATUS_OK)
        return FAILURE(&r->archive->failure, STATUS_IO, "%s: %s",
                       directory ? store_directory_path(directory)
                                 : "the temporary directory (TMPDIR)",
                       status == STATUS_BUSY ? "holds data already: name a new directory"
                                             : status_text(status));
    return backup__load_base(r->archive, base, r->restore);
}

/* A command's own time is exact. Other entries have the time at which the uploader applied them. */
static struct backup_mark date_of(const struct backup_cursor *c) {
    bool is_command = c->entry.type == RAFT_ENTRY_COMMAND;
    uint64_t at_ms = is_command ? kv_command_wall_at_ms(c->entry.payload) : 0;
    return at_ms > 0 ? (struct backup_mark){.point.at_ms = at_ms} : c->mark;
}

static bool is_dated_later(const struct replay *r, const struct backup_mark *mark) {
    return r->target.at_ms > 0 && mark->point.at_ms > r->target.at_ms;
}

/* An entry that may be on either side of the target's time matters only if it is a command. */
static bool stops_before(const struct replay *r, const struct raft_entry *entry,
                         const struct backup_mark *date) {
    char time[BACKUP_TIME_BYTES];
    struct failure warning;
    if (!is_dated_later(r, date))
        return false;
    if (backup__earliest_ms(date) > r->target.at_ms)
        return true;
    if (entry->type != RAFT_ENTRY_COMMAND)
        return false;
    failure_print(&warning,
                  "writes after revision %" PRId64 " are left out, but may be older than -time: "
                  "they were logged without a time, and are only known to precede %s. "
                  "To include them, use that time or -revision %" PRId64,
                  meta_of(r)->revision, backup_print_time(time, date->point.at_ms),
                  date->point.revision);
    backup__warn(r->archive, warning.text);
    return true;
}

static enum status apply_segment(struct replay *r, struct backup_object *segment) {
    struct backup_archive *a = r->archive;
    struct backup_cursor c = {.rest = backup__bytes(&a->content)};
    while (!is_done(r) && backup__next_entry(&c)) {
        if (c.entry.index <= meta_of(r)->applied_index)
            continue;
        const struct backup_mark date = date_of(&c);
        r->is_past_time = stops_before(r, &c.entry, &date);
        if (r->is_past_time)
            break;
        enum status status = r->visit ? r->visit(r->context, &c.entry) : STATUS_OK;
        if (status == STATUS_OK)
            status = store_restore_apply(r->restore, &c.entry);
        segment->is_corrupt = status == STATUS_CORRUPT;
        if (status != STATUS_OK)
            return FAILURE(&a->failure, status, "cannot apply log entry %" PRIu64 ": %s",
                           c.entry.index, status_text(status));
        r->reached_ms = c.mark.point.at_ms;
        if (!is_dated_later(r, &date))
            r->at_ms = date.point.at_ms;
        if (c.entry.index == c.mark.point.index &&
            (meta_of(r)->hash != c.mark.hash || meta_of(r)->revision != c.mark.point.revision))
            return backup__reject(a, segment, "does not replay to its state hash");
    }
    if (!is_done(r) && (c.rest.len > 0 || meta_of(r)->applied_index < segment->end.index))
        return backup__reject(a, segment, "is corrupt: its entries are malformed");
    return STATUS_OK;
}

/* As far as the listed segments lead. */
static enum status apply_listed(struct replay *r) {
    struct backup_archive *a = r->archive;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < a->count && status == STATUS_OK && !is_done(r); i++) {
        struct backup_object *object = &a->objects[i];
        raft_index next = meta_of(r)->applied_index + 1;
        if (!backup__is_segment(object) || object->cluster_id != r->target.cluster_id ||
            object->is_corrupt || object->first > next || object->end.index < next)
            continue;
        status = backup__read(a, object);
        if (status == STATUS_OK)
            status = apply_segment(r, object);
        else
            status = status == STATUS_NOT_FOUND ? STATUS_OK : tolerate(r, status);
    }
    return status;
}

/* A running cluster merges segments, so a gap counts only if a new listing has it too. */
static enum status apply_segments(struct replay *r) {
    enum status status = apply_listed(r);
    raft_index listed_at = UINT64_MAX;
    while (status == STATUS_OK && !is_done(r) && r->fault_count == 0 &&
           listed_at != meta_of(r)->applied_index) {
        listed_at = meta_of(r)->applied_index;
        status = backup_list(r->archive, 0);
        if (status == STATUS_OK)
            status = apply_listed(r);
    }
    if (status != STATUS_OK || is_done(r) || (r->target.at_ms > 0 && r->target.at_ms == r->at_ms))
        return status;
    return FAILURE(&r->archive->failure, STATUS_NOT_FOUND,
                   "the archive has a gap after revision %" PRId64
                   ": the segment with log entry %" PRIu64 " is missing or unreadable",
                   meta_of(r)->revision, meta_of(r)->applied_index + 1);
}

/* ---- Restoring ----------------------------------------------------------------------------- */

static enum status choose_cluster(struct replay *r) {
    struct backup_archive *a = r->archive;
    if (r->target.cluster_id == 0 && a->count > 0) {
        r->target.cluster_id = a->objects->cluster_id;
        if (a->objects[a->count - 1].cluster_id != r->target.cluster_id)
            return FAILURE(&a->failure, STATUS_INVALID,
                           "the archive holds several clusters: name one with -cluster");
    }
    r->last_index = backup_last_index(a, r->target.cluster_id);
    return STATUS_OK;
}

/* The newest one before the target. A base at the target's revision may hold later changes of users
 * or leases, so an earlier one is better if its segments lead there. */
static struct backup_object *choose_base(const struct replay *r) {
    const struct backup_target *target = &r->target;
    struct backup_object *same = NULL;
    for (size_t i = r->archive->count; i-- > 0;) {
        struct backup_object *base = &r->archive->objects[i];
        if (base->kind != BACKUP_BASE || base->cluster_id != target->cluster_id ||
            base->is_corrupt || (target->at_ms > 0 && base->end.at_ms > target->at_ms) ||
            (target->revision > 0 && base->end.revision > target->revision))
            continue;
        if (base->end.revision != target->revision)
            return same && backup__span_from(r->archive, base).until.revision < target->revision
                       ? same
                       : base;
        same = base;
    }
    return same;
}

static enum status replay_to_target(struct replay *r) {
    struct backup_archive *a = r->archive;
    for (struct backup_object *base = choose_base(r); base; base = choose_base(r)) {
        a->done_bytes = 0;
        a->total_bytes = backup__base_bytes(a, base) + backup__bytes_after(a, base);
        enum status status = start_from(r, base);
        if (status == STATUS_OK)
            return apply_segments(r);
        if (!base->is_corrupt || !choose_base(r))
            return status;
        (void)tolerate(r, status);
    }
    return FAILURE(&a->failure, STATUS_NOT_FOUND,
                   "the archive has no base of cluster %016" PRIx64 " at or before that point",
                   r->target.cluster_id);
}

/* The archive of an idle cluster looks like one whose uploads have stopped. */
static void warn_of_early_end(const struct replay *r) {
    char time[BACKUP_TIME_BYTES];
    struct failure warning;
    failure_print(&warning, "the archive ends at %s, before -time: any later writes are missing",
                  backup_print_time(time, r->reached_ms));
    backup__warn(r->archive, warning.text);
}

enum status backup_replay(struct backup_archive *archive, const struct backup_target *target,
                          struct store_restore **ret_restore, uint64_t *ret_at_ms) {
    struct replay r = {.archive = archive, .target = *target};
    enum status status = choose_cluster(&r);
    if (status == STATUS_OK)
        status = replay_to_target(&r);
    if (status == STATUS_OK && target->revision > 0 && meta_of(&r)->revision != target->revision)
        status = FAILURE(&archive->failure, STATUS_NOT_FOUND,
                         "the archive has no revision %" PRId64, target->revision);
    if (status != STATUS_OK) {
        store_restore_free(r.restore);
        return status;
    }
    if (!r.is_past_time && r.reached_ms < target->at_ms)
        warn_of_early_end(&r);
    *ret_restore = r.restore;
    *ret_at_ms = r.at_ms;
    return STATUS_OK;
}

enum status backup_continue(struct backup_archive *archive, uint64_t cluster_id,
                            struct store_restore *restore, kv_entry_visit *visit, void *context) {
    struct replay r = {.archive = archive,
                       .target.cluster_id = cluster_id,
                       .last_index = backup_last_index(archive, cluster_id),
                       .restore = restore,
                       .visit = visit,
                       .context = context};
    return apply_listed(&r);
}

/* ---- Verifying ----------------------------------------------------------------------------- */

static struct backup_object *first_base_of(const struct backup_archive *a,
                                           const struct backup_span *span) {
    struct backup_object *base = a->objects;
    while (base->end.index != span->from.index ||
           !backup__is_usable_base(a, base, span->cluster_id))
        base++;
    return base;
}

static enum status replay_spans(struct replay *r) {
    struct backup_span done = {0};
    enum status status = STATUS_OK;
    for (struct backup_span span = done; status == STATUS_OK && backup_next_span(r->archive, &span);
         span = done) {
        r->target.cluster_id = span.cluster_id;
        r->last_index = backup_last_index(r->archive, span.cluster_id);
        status = start_from(r, first_base_of(r->archive, &span));
        if (status == STATUS_OK) {
            status = apply_segments(r);
            done.cluster_id = span.cluster_id;
            done.until.index = meta_of(r)->applied_index;
        }
        status = tolerate(r, status);
    }
    return status;
}

/* For an object that no replay has needed. */
static enum status check_object(struct backup_archive *a, size_t position) {
    struct backup_object *object = &a->objects[position];
    if (object->kind == BACKUP_BASE)
        return backup__check_base(a, object);
    if (position == 0 || a->objects[position - 1].cluster_id != object->cluster_id)
        return FAILURE(&a->failure, STATUS_NOT_FOUND,
                       "the base of cluster %016" PRIx64 " is missing", object->cluster_id);
    enum status status = backup__is_segment(object) ? backup__read(a, object) : STATUS_OK;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status; /* merged or pruned meanwhile */
}

enum status backup_verify(struct backup_archive *archive) {
    struct replay r = {.archive = archive};
    archive->total_bytes = backup_totals(archive).bytes;
    enum status status = replay_spans(&r);
    store_restore_free(r.restore);
    for (size_t i = 0; i < archive->count && status == STATUS_OK; i++)
        if (!archive->objects[i].is_read)
            status = tolerate(&r, check_object(archive, i));
    if (status == STATUS_OK && r.fault_count > 0)
        return FAILURE(&archive->failure, STATUS_CORRUPT, "found %zu problem%s", r.fault_count,
                       r.fault_count == 1 ? "" : "s");
    return status;
}
