/* A revocation cannot be undone, so an older state gets those of the data that it replaces. They
 * come from a replay of that data, because its log also holds the commands that were refused. */
#include "node/revocations.h"
#include "recovery/internal.h"

#include <stdio.h>

struct transfer {
    struct recovery reporter;
    struct store_restore *restore;
    size_t kept_count;
    size_t lost_count; /* their lists are full */
};

/* Leaves out the keys, so the scratch state needs space only for the writes of the log. */
static enum status replay(const char *path, bool accepts_loss, struct store_restore **ret_old,
                          struct failure *failure) {
    const struct recovery_sources sources = {.paths = &path,
                                             .count = 1,
                                             .accepts_minority = true,
                                             .accepts_loss = accepts_loss};
    struct recovery r = {.sources = &sources, .target_path = path, .failure = failure};
    enum status status = store_restore_new_scratch(&r.restore);
    if (status == STATUS_OK) {
        store_restore_omit_keys(r.restore);
        status = recovery__read_survivors(&r);
    }
    if (status == STATUS_OK)
        *ret_old = r.restore;
    else
        store_restore_free(r.restore);
    return status;
}

/* The old data of members may differ. The rank grows with each further revocation and with each
 * later cutoff, so the member that was furthest ahead provides the state of the new cluster. */
static void count(void *context, const struct revocation *revocation, bool is_kept) {
    struct transfer *t = context;
    t->kept_count += is_kept;
    t->lost_count += !is_kept;
    if (is_kept)
        store_restore_add_rank(t->restore,
                               revocation->serial.len > 0 ? 1 : revocation->issued_until_ms);
}

static enum status add_all(struct transfer *t, struct kv_machine *old) {
    struct arena memory = {};
    struct bytes lists[REVOCATION_LISTS] = {};
    enum status status = STATUS_OK;
    for (size_t number = 0; status == STATUS_OK && number < REVOCATION_LISTS; number++) {
        status = kv_machine_revocations(old, number, &lists[number]);
        lists[number] = arena_keep(&memory, lists[number]);
    }
    if (status == STATUS_OK)
        status = kv_load_revocations(store_restore_machine(t->restore), lists, count, t);
    arena_close(&memory);
    return status == STATUS_OK ? store_restore_make_room(t->restore) : status;
}

static bool is_source(const struct recovery_sources *sources, const char *path) {
    for (size_t i = 0; i < sources->count; i++)
        if (recovery__is_same_file(sources->paths[i], path))
            return true;
    return false;
}

/* An unreadable folder aside-N was usually set aside for that reason, and gets no warning. */
static enum status take_from(struct transfer *t, const char *path, bool is_aside) {
    struct store_restore *old = nullptr;
    struct failure ignored = {0};
    if (is_source(t->reporter.sources, path) || recovery__is_blank(path))
        return STATUS_OK;
    enum status status = replay(path, is_aside, &old, &ignored);
    if (status != STATUS_OK && !is_aside) {
        recovery__warn(&t->reporter,
                       "%s: cannot read all revocations of the old data (%s). Repeat any later "
                       "`cert revoke` and `user delete`",
                       path, status_text(status));
        status = replay(path, true, &old, &ignored);
    }
    status = status == STATUS_OK ? add_all(t, store_restore_machine(old)) : STATUS_OK;
    store_restore_free(old);
    return status;
}

enum status recovery_keep_revocations(const struct recovery_sources *sources, const char *directory,
                                      struct store_restore *restore, enum store_restore_role role) {
    struct transfer t = {.reporter.sources = sources, .restore = restore};
    char path[PATH_MAX];
    store_restore_fix_family(restore, role);
    enum status status = take_from(&t, directory, false);
    for (unsigned number = recovery__last_aside(directory); status == STATUS_OK && number > 0;
         number--) {
        (void)snprintf(path, sizeof path, "%s/aside-%u", directory, number);
        status = take_from(&t, path, true);
    }
    if (status == STATUS_OK && t.kept_count > 0)
        recovery__warn(&t.reporter,
                       "%s: kept the later revocations of the old data (%zu); `phalanx "
                       "revocations` lists them",
                       directory, t.kept_count);
    if (t.lost_count > 0)
        recovery__warn(&t.reporter, "%s: %zu revocations of the old data are lost: %s", directory,
                       t.lost_count, REVOCATIONS_FULL_TEXT);
    return status;
}
