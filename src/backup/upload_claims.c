/* Tells a cluster from copies of its disks, which have the same ID and another history.
 *
 * A leader that has not inherited a position in the archive starts a new tag, and first writes a
 * claim with a committed index and its term. A started copy always does, in a new term. The
 * original then finds a claim that its own log contradicts, and voids the copy's tag: listings
 * leave out those objects from then on. */
#include "backup/uploader_internal.h"
#include "os/logger.h"

enum status backup__claim(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    const struct backup_object claim = {.cluster_id = seen->cluster_id,
                                        .kind = BACKUP_CLAIM,
                                        .first = seen->term,
                                        .end.index = seen->term_index,
                                        .id = backup__new_id(seen->writer)};
    return backup__find_note(a, BACKUP_CLAIM, seen->writer) ? STATUS_OK
                                                            : backup__write_note(a, &claim);
}

/* ---- Other claims -------------------------------------------------------------------------- */

enum relation {
    RELATION_ANCESTOR,
    RELATION_SUSPECT, /* a copy, or a newer leader that this one has not heard of yet */
    RELATION_FORK,
};

static enum status compare_term(void *claim, const struct raft_entry *own) {
    return own->term == ((const struct backup_object *)claim)->first ? STATUS_OK
                                                                     : STATUS_PRECONDITION;
}

/* Committed entries are equal on all members, and a term has one leader. */
static enum relation relate(struct backup_uploader *u, const struct backup_shared *seen,
                            struct backup_object *claim) {
    raft_index index = claim->end.index;
    if (claim->first > seen->term)
        return index > seen->applied_index ? RELATION_SUSPECT : RELATION_FORK;
    if (claim->first == seen->term || index > seen->applied_index)
        return RELATION_FORK;
    return backup__read_log(u, index, index, compare_term, claim) == STATUS_PRECONDITION
               ? RELATION_FORK
               : RELATION_ANCESTOR;
}

/* The copy may have merged this cluster's segments into its own, so a base follows. */
static enum status void_claim(struct backup_uploader *u, struct backup_object claim) {
    struct backup_archive *a = u->bases.archive;
    claim.kind = BACKUP_VOID;
    enum status status = backup__write_note(a, &claim);
    if (status != STATUS_OK)
        return status;
    log_error("a copy of this cluster has written to the backup: its objects are now ignored",
              log_u64("first_index", claim.end.index));
    backup__lock(u)->base_requests++;
    backup__unlock(u);
    return FAILURE(&a->failure, STATUS_BUSY, "a copy of this cluster has written to the archive");
}

static enum status check_claims(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    const struct backup_object *own = backup__find_note(a, BACKUP_CLAIM, seen->writer);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < a->notes.count; i++) {
        struct backup_object *claim = &a->notes.list[i];
        uint32_t writer = backup__writer_of(claim);
        if (claim->kind != BACKUP_CLAIM || writer == seen->writer ||
            (own && claim->first < own->first) || backup__find_note(a, BACKUP_VOID, writer))
            continue;
        enum relation relation = relate(u, seen, claim);
        if (relation == RELATION_ANCESTOR)
            continue;
        bool is_senior = own && own->first < claim->first;
        if ((is_senior || claim->is_refuted) && relation == RELATION_FORK)
            return void_claim(u, *claim);
        if (!is_senior)
            return STATUS_PRECONDITION;
        status = FAILURE(&a->failure, STATUS_BUSY,
                         "a copy of this cluster writes to the archive: stop the copy. Further "
                         "writes to this cluster repair the archive");
    }
    return status;
}

/* ---- The entries --------------------------------------------------------------------------- */

static enum status compare_entry(void *context, const struct raft_entry *own) {
    const struct raft_entry *archived = context;
    return own->term == archived->term && bytes_equal(own->payload, archived->payload)
               ? STATUS_OK
               : STATUS_PRECONDITION;
}

/* Copies that run 2.2 write no claim. An unreadable last segment is left out of the span, and so
 * uploaded again. */
static enum status check_history(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    if (backup_last_index(a, seen->cluster_id) > backup__look(u).last_index)
        return STATUS_PRECONDITION;
    if (seen->has_position || a->count == 0 || !backup__is_segment(&a->objects[a->count - 1]))
        return STATUS_OK;
    enum status status = backup__read(a, &a->objects[a->count - 1]);
    struct backup_cursor cursor = {.rest = backup__bytes(&a->content)};
    raft_index *index = &cursor.entry.index;
    while (status == STATUS_OK && backup__next_entry(&cursor))
        continue;
    if (*index > 0)
        status = backup__read_log(u, *index, *index, compare_entry, &cursor.entry);
    return backup__is_fault(status) ? STATUS_OK : status;
}

enum status backup__check_rivals(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    const struct backup_object *own = backup__find_note(a, BACKUP_CLAIM, seen->writer);
    bool is_void = backup__find_note(a, BACKUP_VOID, seen->writer) || (own && own->is_refuted);
    if (is_void) { /* the followers discard their archive positions when the leader does */
        struct backup_shared *shared = backup__lock(u);
        shared->has_position = false;
        shared->shipped_index = 0;
        backup__unlock(u);
    }
    enum status status = is_void ? STATUS_PRECONDITION : check_claims(u, seen);
    if (status == STATUS_OK)
        status = check_history(u, seen);
    if (status == STATUS_PRECONDITION || status == STATUS_BUSY)
        status = backup__confirm(u, seen, status);
    if (status == STATUS_PRECONDITION)
        return FAILURE(&a->failure, status,
                       "the archive has entries that this cluster lacks, as after a copy or a "
                       "rollback: repair any diverged member, or else set a new BACKUP_URL here");
    return status;
}
