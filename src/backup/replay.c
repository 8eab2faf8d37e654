/* Rebuilds a state from a base and the segments after it. */
#include "backup/replay.h"

#include "backup/clock_faults.h"
#include "base/date.h"
#include "os/temporary_directory.h"

#include <inttypes.h>

static bool is_done(const struct backup_replay *r) {
    const struct kv_meta *meta = backup__meta_of(r);
    return r->next_ms != 0 || meta->applied_index >= r->last_index ||
           (r->target.revision > 0 && meta->revision >= r->target.revision);
}

enum status backup__tolerate(struct backup_replay *r, enum status status) {
    if (!backup__is_fault(status))
        return status;
    backup__warn(r->archive, r->archive->failure.text);
    r->fault_count++;
    return STATUS_OK;
}

/* ---- Applying ------------------------------------------------------------------------------ */

enum status backup__start_from(struct backup_replay *r, struct backup_object *base) {
    struct store_directory *directory = r->target.directory;
    store_restore_free(r->restore);
    r->restore = NULL;
    r->at_ms = r->reached_ms = base->end.at_ms;
    enum status status = !directory ? store_restore_new_scratch(&r->restore)
                         : r->target.is_replacing
                             ? store_restore_new_replacing(directory, r->target.name, &r->restore)
                             : store_restore_new(directory, r->target.name, &r->restore);
    if (status != STATUS_OK && !directory)
        temporary_directory_explain(status, &r->archive->failure);
    else if (status != STATUS_OK)
        failure_print(&r->archive->failure, "%s: %s", store_directory_path(directory),
                      status == STATUS_BUSY
                          ? "already holds data: choose a new directory, or add -replace"
                          : status_text(status));
    if (status != STATUS_OK)
        return status == STATUS_DISK_FULL ? status : STATUS_IO;
    if (r->omits_keys)
        store_restore_omit_keys(r->restore);
    status = backup__load_base(r->archive, base, r->restore);
    r->has_base = status == STATUS_OK;
    return status == STATUS_OK && r->on_state ? r->on_state(r, NULL) : status;
}

static bool is_dated_later(const struct backup_replay *r, const struct backup_mark *mark) {
    return r->target.at_ms > 0 && mark->point.at_ms > r->target.at_ms;
}

/* Whether a restore with -time stops before `entry`. If its timestamp is too imprecise to tell, the
 * restore stops before a command, and continues past other entries. */
static bool stops_before(const struct backup_replay *r, const struct raft_entry *entry,
                         const struct backup_mark *date) {
    char time[DATE_TEXT_BYTES];
    struct failure warning;
    if (!is_dated_later(r, date) || entry->index < r->misdated_index)
        return false;
    if (backup__earliest_ms(date) > r->target.at_ms)
        return true;
    if (entry->type != RAFT_ENTRY_COMMAND)
        return false;
    failure_print(
        &warning,
        "writes after revision %" PRId64
        " are omitted, but may be older than -time: they were logged without a time, and are only "
        "known to precede %s. To include them, use that time or -revision %" PRId64,
        backup__meta_of(r)->revision, date_print_ms(time, date->point.at_ms), date->point.revision);
    backup__warn(r->archive, warning.text);
    return true;
}

static void follow_clock(struct backup_replay *r, const struct backup_point *command) {
    uint64_t back_ms = r->commanded_ms - least(command->at_ms, r->commanded_ms);
    r->commanded_ms = command->at_ms;
    if (r->target.at_ms == 0 || back_ms <= BACKUP_CLOCK_JUMP_MS || r->has_warned_of_clock)
        return;
    r->has_warned_of_clock = true;
    backup__warn_of_clock(r->archive, back_ms, command);
}

static enum status apply_segment(struct backup_replay *r, struct backup_object *segment) {
    struct backup_archive *a = r->archive;
    struct backup_cursor c = {.rest = backup__bytes(&a->content)};
    while (!is_done(r) && backup__next_entry(&c)) {
        if (c.entry.index <= backup__meta_of(r)->applied_index)
            continue;
        const struct backup_mark date = backup__date_of(&c);
        if (stops_before(r, &c.entry, &date)) {
            r->next_ms = date.point.at_ms;
            break;
        }
        if (date.point.index == 0)
            follow_clock(r, &date.point);
        if (r->omits_keys && !kv_command_is_setting(c.entry.payload) &&
            !kv_command_is_auth_change(c.entry.payload))
            c.entry.type = RAFT_ENTRY_NOOP;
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
        if (c.entry.index == c.mark.point.index && !r->omits_keys &&
            (backup__meta_of(r)->hash != c.mark.hash ||
             backup__meta_of(r)->revision != c.mark.point.revision))
            return backup__reject(a, segment, "does not replay to its state hash");
        status = r->on_state ? r->on_state(r, &c.entry) : STATUS_OK;
        if (status != STATUS_OK)
            return status;
    }
    if (!is_done(r) && (c.rest.len > 0 || backup__meta_of(r)->applied_index < segment->end.index))
        return backup__reject(a, segment, "is corrupt: its entries are malformed");
    return STATUS_OK;
}

/* Applies the listed segments up to the target or the first gap. */
static enum status apply_listed(struct backup_replay *r) {
    struct backup_archive *a = r->archive;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < a->count && status == STATUS_OK && !is_done(r); i++) {
        struct backup_object *object = &a->objects[i];
        raft_index next = backup__meta_of(r)->applied_index + 1;
        if (!backup__is_segment(object) || object->cluster_id != r->target.cluster_id ||
            object->is_corrupt || object->first > next || object->end.index < next)
            continue;
        status = backup__read_in_order(a, object, r->last_index);
        r->is_store_down = status != STATUS_OK && !backup__is_fault(status);
        if (status == STATUS_OK)
            status = apply_segment(r, object);
        else
            status = status == STATUS_NOT_FOUND ? STATUS_OK : backup__tolerate(r, status);
    }
    return status;
}

/* A running cluster merges segments, so a gap counts only if a new listing has it too. */
enum status backup__apply_segments(struct backup_replay *r) {
    enum status status = apply_listed(r);
    raft_index listed_at = UINT64_MAX;
    while (status == STATUS_OK && !is_done(r) && r->fault_count == 0 &&
           listed_at != backup__meta_of(r)->applied_index) {
        listed_at = backup__meta_of(r)->applied_index;
        status = backup_list(r->archive, r->archive->listed_cluster_id);
        if (status == STATUS_OK)
            status = apply_listed(r);
    }
    if (status != STATUS_OK || is_done(r) || (r->target.at_ms > 0 && r->target.at_ms == r->at_ms))
        return status;
    return FAILURE(&r->archive->failure, STATUS_NOT_FOUND,
                   "the archive has a gap after revision %" PRId64
                   ": the segment with log entry %" PRIu64 " is missing or unreadable",
                   backup__meta_of(r)->revision, backup__meta_of(r)->applied_index + 1);
}

/* ---- Restoring ----------------------------------------------------------------------------- */

enum status backup__choose_cluster(struct backup_replay *r) {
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

/* Returns the newest base before the target. A base at the target's revision may hold later user or
 * lease changes, so an earlier base is preferred if its segments reach the target. */
struct backup_object *backup__choose_base(const struct backup_replay *r) {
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

static void warn_of_order(const struct backup_replay *r, const struct backup_point *earlier) {
    char time[DATE_TEXT_BYTES];
    struct failure warning;
    failure_print(&warning,
                  "writes after revision %" PRId64 " are left out, but may be older than -time: "
                  "the leader's clock showed %s, ",
                  backup__meta_of(r)->revision, date_print_ms(time, r->next_ms));
    if (earlier->index == 0)
        failure_print(&warning, "%swhich is in the future. Use -revision", warning.text);
    else
        failure_print(&warning, "%sand was set back by revision %" PRId64 ". Use -revision",
                      warning.text, earlier->revision);
    backup__warn(r->archive, warning.text);
}

/* A timestamp in the future is certainly wrong, so its entry counts as older than the following
 * entries. If two past timestamps are out of order, either may be wrong, so the replay stops. */
static enum status apply_to_target(struct backup_replay *r) {
    enum status status = backup__apply_segments(r);
    while (status == STATUS_OK && r->next_ms != 0) {
        const struct backup_point earlier =
            backup__find_earlier(r->archive, r->target.cluster_id,
                                 backup__meta_of(r)->applied_index + 1, r->target.at_ms);
        bool is_misdated = backup__is_in_future(r->next_ms);
        if (earlier.index == 0 && !is_misdated)
            break;
        if (earlier.index == 0 || !is_misdated) {
            warn_of_order(r, &earlier);
            break;
        }
        r->misdated_index = earlier.index;
        r->next_ms = 0;
        status = backup__apply_segments(r);
    }
    return status;
}

enum status backup__replay_to_target(struct backup_replay *r) {
    struct backup_archive *a = r->archive;
    for (struct backup_object *base = backup__choose_base(r); base; base = backup__choose_base(r)) {
        a->done_bytes = a->content_bytes = 0;
        a->total_bytes = backup__base_bytes(a, base) + backup__bytes_after(a, base);
        enum status status = backup__start_from(r, base);
        if (status == STATUS_OK)
            return apply_to_target(r);
        if (!base->is_corrupt || !backup__choose_base(r))
            return status;
        (void)backup__tolerate(r, status);
    }
    return FAILURE(&a->failure, STATUS_NOT_FOUND,
                   "the archive has no base of cluster %016" PRIx64 " at or before that point",
                   r->target.cluster_id);
}

/* The archive of an idle cluster looks like one whose uploads have stopped. */
static void warn_of_early_end(const struct backup_replay *r) {
    char time[DATE_TEXT_BYTES];
    struct failure warning;
    failure_print(&warning, "the archive ends at %s, before -time: any later writes are missing",
                  date_print_ms(time, r->reached_ms));
    backup__warn(r->archive, warning.text);
}

enum status backup_replay(struct backup_archive *archive, const struct backup_target *target,
                          struct store_restore **ret_restore, uint64_t *ret_at_ms) {
    struct backup_replay r = {.archive = archive, .target = *target};
    enum status status = backup__choose_cluster(&r);
    if (status == STATUS_OK && target->at_ms > 0)
        r.has_warned_of_clock = backup__warn_of_listed_clock(archive, r.target.cluster_id);
    if (status == STATUS_OK)
        status = backup__replay_to_target(&r);
    if (status == STATUS_OK && target->revision > 0 &&
        backup__meta_of(&r)->revision != target->revision)
        status = FAILURE(&archive->failure, STATUS_NOT_FOUND,
                         "the archive has no revision %" PRId64, target->revision);
    if (status != STATUS_OK) {
        store_restore_free(r.restore);
        if (status == STATUS_DISK_FULL && target->directory)
            backup__explain_full_disk(&r, archive->content_bytes);
        return status;
    }
    if (r.next_ms == 0 && r.reached_ms < target->at_ms)
        warn_of_early_end(&r);
    *ret_restore = r.restore;
    *ret_at_ms = r.at_ms;
    return STATUS_OK;
}

enum status backup_continue(struct backup_archive *archive, uint64_t cluster_id,
                            struct store_restore *restore, kv_entry_visit *visit, void *context) {
    struct backup_replay r = {.archive = archive,
                              .target.cluster_id = cluster_id,
                              .last_index = backup_last_index(archive, cluster_id),
                              .restore = restore,
                              .visit = visit,
                              .context = context};
    enum status status = apply_listed(&r);
    return status != STATUS_OK && r.is_store_down ? STATUS_UNAVAILABLE : status;
}
