/* Chooses how far a recovery raises the revision: past every revision that a client may have seen.
 * The evidence is the source, the backup archive, and the data that the new cluster replaces. */
#include "os/clock.h"
#include "recovery/internal.h"
#include "store/survivor.h"

#include <inttypes.h>
#include <stdio.h>

/* An upper bound on the write rate of any cluster. */
#define REVISIONS_PER_MS 1000

/* A revision that a cluster has reached. */
struct reached {
    int64_t revision;
    uint64_t at_ms; /* wall time; 0: unknown */
};

static int64_t larger(int64_t a, int64_t b) {
    return a > b ? a : b;
}

/* Raises `revision` past all that the cluster can have made since. The bump grows with time, so a
 * second recovery from the same source also passes the first one. */
static int64_t bump_past(struct reached old, int64_t revision) {
    uint64_t now_ms = clock_unix_ms();
    uint64_t age_ms = old.at_ms > 0 && old.at_ms < now_ms ? now_ms - old.at_ms : 0;
    int64_t highest = old.revision < KV_LOAD_REVISION_MAX ? old.revision : KV_LOAD_REVISION_MAX;
    return KV_REVISION_JUMP + (int64_t)age_ms * REVISIONS_PER_MS + larger(highest - revision, 0);
}

int64_t recovery_backup_bump(const struct backup_archive *archive, int64_t revision) {
    struct backup_totals totals = backup_totals(archive);
    return bump_past((struct reached){totals.revision, totals.at_ms}, revision);
}

/* ---- The data that is replaced ------------------------------------------------------------- */

/* Raises `highest` to the revision of a data directory. False: its data cannot be read. */
static bool read_revision(const char *path, struct reached *highest) {
    struct store_survivor *old;
    int64_t revision;
    enum status status = store_survivor_open(path, true, &old);
    if (status == STATUS_OK)
        status = store_survivor_revision(old, &revision);
    if (status == STATUS_OK && revision > highest->revision)
        *highest = (struct reached){revision, store_survivor_info(old)->written_at_ms};
    store_survivor_close(old);
    return status == STATUS_OK || recovery__is_blank(path);
}

/* The folders aside-N count too, because the node may have rejoined or been restored since. Those
 * that cannot be read were usually set aside for that reason. */
static struct reached read_replaced(const struct recovery *r) {
    char path[PATH_MAX];
    struct reached highest = {0};
    bool is_source = r->result.path && recovery__is_same_file(r->result.path, r->target_path);
    if (!is_source && !read_revision(r->target_path, &highest))
        recovery__warn(r,
                       "%s: cannot read the revision of the old data. If clients have seen a "
                       "higher revision than the new one, restart them",
                       r->target_path);
    for (unsigned number = recovery__last_aside(r->target_path); number > 0; number--) {
        (void)snprintf(path, sizeof path, "%s/aside-%u", r->target_path, number);
        (void)read_revision(path, &highest);
    }
    return highest;
}

int64_t recovery_replacing_bump(const struct recovery_sources *sources, const char *directory,
                                int64_t revision) {
    const struct recovery r = {.sources = sources, .target_path = directory};
    return larger(recovery_backup_bump(sources->backup, revision),
                  bump_past(read_replaced(&r), revision));
}

/* ---- The bump of recovery_build() ---------------------------------------------------------- */

static int64_t safe_bump(const struct recovery *r, struct reached replaced) {
    struct backup_archive *backup = r->sources->backup;
    const struct reached source = {recovery__meta(r)->revision, r->result.written_at_ms};
    int64_t bump = bump_past(source, source.revision);
    if (replaced.revision > source.revision)
        bump = larger(bump, bump_past(replaced, source.revision));
    /* An automatic restore may have continued these sources, at a far higher revision. */
    if (backup && backup_list(backup, 0) == STATUS_OK)
        bump = larger(bump, recovery_backup_bump(backup, source.revision));
    return bump;
}

/* An operator's own bump is never changed, because all members must arrive at the same state. */
enum status recovery__choose_bump(struct recovery *r, const struct recovery_target *target) {
    const struct reached replaced = target->is_starting ? (struct reached){0} : read_replaced(r);
    int64_t revision = recovery__meta(r)->revision;
    bool is_undecided = target->bump == RECOVERY_BUMP_IF_INCOMPLETE;
    if (target->bump == RECOVERY_BUMP_SAFE || (is_undecided && !r->result.is_complete))
        r->result.bump = safe_bump(r, replaced);
    else
        r->result.bump = is_undecided ? 0 : target->bump;
    if (r->result.bump >= replaced.revision - revision)
        return STATUS_OK;
    if (is_undecided)
        return FAILURE(r->failure, STATUS_PRECONDITION,
                       "the revision would fall from %" PRId64 " to %" PRId64
                       ", so watchers would miss changes and fencing tokens would repeat. Use "
                       "`phalanx recover` on every member, or pass -no-bump",
                       replaced.revision, revision);
    recovery__warn(r,
                   "the revision falls from %" PRId64 " to %" PRId64
                   ", so watchers will miss changes and fencing tokens will repeat. To avoid "
                   "that, restore every member with `-replace -bump-revision %" PRId64
                   " -mark-compacted`",
                   replaced.revision, revision + target->bump, safe_bump(r, replaced));
    return STATUS_OK;
}
