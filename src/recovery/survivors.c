/* The sources are data directories of Phalanx. The newest log is applied to its end: a node does
 * not store how far its log is committed, and any entry may have been acknowledged. */
#include "recovery/internal.h"
#include "store/survivor.h"

#include <inttypes.h>
#include <stdlib.h>

struct survivor {
    const char *path;
    struct store_survivor *store;
    const struct store_survivor_info *info;
};

static enum status fail(struct recovery *r, const struct survivor *s, enum status status) {
    const char *problem = store_survivor_problem(s->store);
    if (status == STATUS_BUSY)
        problem = "it is in use by a running server: stop it first";
    return FAILURE(r->failure, status, "%s: %s", s->path, *problem ? problem : status_text(status));
}

static enum status open_one(struct recovery *r, struct survivor *s) {
    enum status status =
        store_survivor_open(s->path, recovery__is_same_file(s->path, r->target_path), &s->store);
    s->info = store_survivor_info(s->store);
    if (status != STATUS_OK)
        return fail(r, s, status);
    if (s->info->cluster_id == 0 && s->info->last_index == 0) /* a restored node has data */
        return FAILURE(
            r->failure, STATUS_PRECONDITION,
            "%s: this node has not joined a cluster and has no data; earlier data may be "
            "in a folder aside-N there",
            s->path);
    if (!s->info->is_log_corrupt)
        return STATUS_OK;
    failure_print(r->failure,
                  "%s: the log is corrupt, and its entries after %" PRIu64 " are lost (%s)",
                  s->path, s->info->last_index, store_survivor_problem(s->store));
    return recovery__loss(r, STATUS_CORRUPT, false, "Leave this directory out");
}

/* Opens all sources, and moves the source with the newest log to all[0]. */
static enum status open_all(struct recovery *r, struct survivor *all) {
    for (size_t i = 0; i < r->sources->count; i++) {
        all[i].path = r->sources->paths[i];
        enum status status = open_one(r, &all[i]);
        if (status != STATUS_OK)
            return status;
        struct survivor s = all[i];
        if (s.info->cluster_id != all->info->cluster_id)
            return FAILURE(r->failure, STATUS_INVALID, "%s and %s belong to different clusters",
                           all->path, s.path);
        if (recovery__is_newer(s.info->last_term, s.info->last_index, all->info->last_term,
                               all->info->last_index)) {
            all[i] = all[0];
            all[0] = s;
        }
    }
    return STATUS_OK;
}

/* Checks the quorum among the voters with `right`: a joint configuration has two voter sets. */
static enum status check_quorum(struct recovery *r, const struct survivor *all, unsigned right) {
    const struct raft_configuration *configuration = &all->info->configuration;
    size_t voters = 0;
    size_t given = 0;
    for (size_t m = 0; m < configuration->count; m++) {
        bool is_given = false;
        if (!(configuration->members[m].rights & right))
            continue;
        for (size_t i = 0; i < r->sources->count; i++)
            is_given |= all[i].info->id == configuration->members[m].id;
        voters++;
        given += is_given;
    }
    return recovery__check_quorum(r, given, voters);
}

/* Finds a valid state that the log continues. Any member's will do, as states are committed. */
static enum status find_state(struct recovery *r, const struct survivor *all,
                              const struct survivor **ret_base) {
    for (size_t i = 0; i < r->sources->count; i++) {
        struct kv_meta meta;
        enum status status = store_survivor_check(all[i].store, &meta, &r->total_bytes);
        *ret_base = &all[i];
        if (status == STATUS_OK && meta.applied_index + 1 >= all->info->first_index)
            return STATUS_OK;
        if (status != STATUS_OK && status != STATUS_CORRUPT)
            return fail(r, &all[i], status);
        if (status == STATUS_CORRUPT)
            recovery__warn(r, "%s: the state is corrupt and is not used (%s)", all[i].path,
                           store_survivor_problem(all[i].store));
    }
    if (all->info->first_index > 1)
        return FAILURE(r->failure, STATUS_CORRUPT,
                       "%s has the newest log, but no valid state reaches its first entry: add "
                       "another member's directory, leave this one out, or restore a snapshot",
                       all->path);
    *ret_base = all;
    store_survivor_ignore_state(all->store);
    return STATUS_OK;
}

static enum status apply(void *context, const struct raft_entry *entry) {
    struct recovery *r = context;
    enum status status = store_restore_apply(r->restore, entry);
    r->result.entry_count++;
    if (status == STATUS_CORRUPT || status == STATUS_UNSUPPORTED)
        return FAILURE(r->failure, status, "%s: cannot apply log entry %" PRIu64 ": %s",
                       r->result.path, entry->index, status_text(status));
    return status == STATUS_OK ? recovery__progress(r, entry->payload) : status;
}

enum status recovery__apply_log(struct recovery *r, struct store_survivor *survivor) {
    return store_survivor_entries(survivor, recovery__meta(r)->applied_index + 1, apply, r);
}

static enum status read_newest(struct recovery *r, const struct survivor *all) {
    const struct survivor *base = all;
    r->result.path = all->path;
    r->result.info.cluster_id = all->info->cluster_id;
    r->result.written_at_ms = all->info->written_at_ms;
    if (all->info->last_index == 0 && !all->info->is_log_corrupt)
        return FAILURE(r->failure, STATUS_PRECONDITION,
                       "%s: this node has received no data from its cluster", all->path);
    enum status status = check_quorum(r, all, RAFT_VOTER_NEW);
    if (status == STATUS_OK)
        status = check_quorum(r, all, RAFT_VOTER_OLD);
    if (status == STATUS_OK && r->sources->wants_backup && !r->sources->backup)
        status = recovery__check_missing_backup(r);
    if (status == STATUS_OK)
        status = find_state(r, all, &base);
    if (status == STATUS_OK)
        status = store_restore_copy(r->restore, base->store, recovery__progress, r);
    if (status == STATUS_OK)
        status = r->sources->backup ? recovery__apply_with_backup(r, all->store)
                                    : recovery__apply_log(r, all->store);
    r->result.info.bytes = r->done_bytes;
    return status;
}

enum status recovery__read_survivors(struct recovery *r) {
    CHECK(r->sources->count > 0);
    struct survivor *all = calloc(r->sources->count, sizeof *all);
    if (!all)
        return STATUS_NO_MEMORY;
    enum status status = open_all(r, all);
    if (status == STATUS_OK)
        status = read_newest(r, all);
    for (size_t i = 0; i < r->sources->count; i++)
        store_survivor_close(all[i].store);
    free(all);
    return status;
}
