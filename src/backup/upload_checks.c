/* Each member compares the archive with its own view of it, to decide whether it may upload. A
 * follower lists only the bases. The leader lists all objects, and finds its position in them. */
#include "backup/settings.h"
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"

/* The time between checks, for each thousand objects. A bucket charges for listings. */
#define DIRECTORY_CHECK_MS 2000
#define BUCKET_CHECK_MS 10000
#define BUCKET_IDLE_CHECK_MS 60000

#define KEYS_CHECK_MS 1000

/* A listing reads the whole directory, so the next check waits this multiple of its duration. */
#define REST 10

/* A network file system may take this long to show a new file. */
#define VISIBLE_AFTER_MS 90000

bool backup__is_check_due(const struct backup_uploader *u, const struct backup_shared *seen) {
    const struct backup_checks *last = &u->checks;
    bool is_directory = u->bases.archive->storage->is_directory;
    uint64_t pages = 1 + last->object_count / 1000;
    uint64_t idle_ms = pages * (is_directory ? DIRECTORY_CHECK_MS : BUCKET_IDLE_CHECK_MS);
    bool is_stale = clock_ms() > last->at_ms + idle_ms + (is_directory ? REST * last->took_ms : 0);
    if (seen->is_check_wanted || last->at_ms == 0 || last->term != seen->term ||
        last->has_led != (seen->leads && backup__agrees(seen)))
        return true;
    if (!seen->leads)
        return is_stale && (is_directory || seen->applied_index > last->applied_index);
    return is_stale || (backup__agrees(seen) && !backup__may_upload(seen)) ||
           (seen->applied_index > last->applied_index &&
            seen->uploaded_at_ms > last->at_ms + pages * BUCKET_CHECK_MS);
}

/* ---- What every member checks -------------------------------------------------------------- */

/* With other keys, a member goes through the checks of a start again before it uploads. */
static void take_keys(struct backup_uploader *u, const struct backup_keys *keys) {
    u->bases.archive->keys = *keys;
    struct backup_shared *shared = backup__lock(u);
    shared->keys = *keys;
    shared->has_keys = shared->is_check_wanted = true;
    shared->is_admitted = false;
    shared->agreement.verdict = BACKUP_UNDECIDED;
    if (!shared->leads)
        shared->base_id = 0;
    backup__unlock(u);
    log_info("loaded BACKUP_KEY_FILE", log_u64("keys", keys->count));
}

/* The key file may be mounted after startup, and changes in a rotation. */
enum status backup__reload_keys(struct backup_uploader *u, struct failure *failure) {
    struct backup_keys keys;
    if (clock_ms() < u->checks.keys_read_at_ms + KEYS_CHECK_MS)
        return STATUS_OK;
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    enum status status = backup__read_keys(&u->config.location, &keys, failure);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    if (status != STATUS_OK)
        return status;
    u->checks.keys_read_at_ms = clock_ms();
    if (memcmp(&keys, &u->bases.archive->keys, sizeof keys) != 0)
        take_keys(u, &keys);
    return STATUS_OK;
}

static void record_origin(struct backup_uploader *u, enum backup_origin_state state) {
    if (u->checks.origin_state == state)
        return;
    u->checks.origin_state = state;
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    backup__write_origin(&u->checks.origin, state);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
}

/* A manifest that is corrupt, or under another key, is not current. `base` may be NULL. */
static enum status see_base(struct backup_uploader *u, struct backup_object *base,
                            struct backup_manifest *ret_manifest) {
    struct backup_archive *a = u->bases.archive;
    enum status status = base ? backup__read_manifest(a, base, ret_manifest) : STATUS_NOT_FOUND;
    if (status != STATUS_OK && !backup__is_fault(status))
        return status;
    struct backup_shared *shared = backup__lock(u);
    if (base && base->id != shared->base_id)
        shared->base_seen_at_ms = clock_ms();
    shared->base_id = base ? base->id : 0;
    shared->can_read_base = base && a->protection != BACKUP_UNKNOWN_KEY;
    backup__unlock(u);
    return STATUS_OK;
}

static enum status refuse_key(struct backup_archive *a) {
    return FAILURE(&a->failure, STATUS_PRECONDITION, "%s",
                   a->keys.count == 0 ? "the archive is encrypted, but this member has no key: set "
                                        "BACKUP_KEY, or a new BACKUP_URL"
                                      : "BACKUP_KEY does not decrypt the archive, so this member "
                                        "uploads nothing: set the same key on every member");
}

static enum status refuse_folder(struct backup_archive *a, const char *holder) {
    return FAILURE(&a->failure, STATUS_PRECONDITION,
                   "this member does not see the base that %s sees, so it uploads nothing: %s",
                   holder,
                   a->storage->is_directory
                       ? "the folder of BACKUP_URL is not shared, or not mounted"
                       : "check that all members use the same AWS_ENDPOINT_URL");
}

/* ---- A follower ---------------------------------------------------------------------------- */

#define ANY_BASE UINT64_MAX

static struct backup_object *find_base(const struct backup_archive *a, uint64_t id) {
    for (size_t i = a->count; i-- > 0;)
        if (a->objects[i].kind == BACKUP_BASE && (a->objects[i].id == id || id == ANY_BASE))
            return &a->objects[i];
    return NULL;
}

static bool may_see_it_later(struct backup_uploader *u, const struct backup_shared *seen) {
    if (u->checks.behind_since_ms == 0)
        u->checks.behind_since_ms = clock_ms();
    bool has_seen_one = seen->is_admitted && find_base(u->bases.archive, seen->base_id);
    return clock_ms() <
           u->checks.behind_since_ms + (has_seen_one ? VISIBLE_AFTER_MS : 2 * BACKUP_LAG_MS);
}

static enum status check_as_follower(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    struct backup_manifest manifest;
    enum status status = backup__list_bases(a, seen->cluster_id);
    if (status != STATUS_OK)
        return status;
    struct backup_object *shared_base = find_base(a, seen->leader_base_id);
    struct backup_object *base = shared_base ? shared_base : find_base(a, ANY_BASE);
    if ((base ? base->id : 0) != seen->base_id)
        status = see_base(u, base, &manifest);
    if (status != STATUS_OK)
        return status;
    if (shared_base || seen->leader_base_id == 0 || u->checks.term != seen->term)
        u->checks.behind_since_ms = 0;
    if (!shared_base && seen->leader_base_id != 0 && !may_see_it_later(u, seen))
        return refuse_folder(a, "the leader");
    if (base && !backup__look(u).can_read_base)
        return refuse_key(a);
    if (shared_base && seen->has_position)
        record_origin(u, BACKUP_ORIGIN_RUNNING);
    backup__lock(u)->is_admitted =
        base && (shared_base || seen->leader_base_id == 0 || seen->is_admitted);
    backup__unlock(u);
    return STATUS_OK;
}

/* ---- The leader ---------------------------------------------------------------------------- */

/* Checks that the base is readable. A lost key may be replaced only if all members report keys. */
static enum status check_key(struct backup_uploader *u) {
    struct backup_archive *a = u->bases.archive;
    struct backup_shared now = backup__look(u);
    if (now.base_id == 0 || now.can_read_base)
        return STATUS_OK;
    if (now.agreement.has_silent_member)
        return refuse_key(a);
    log_warn("BACKUP_KEY does not decrypt the newest base: earlier points need the old key");
    return STATUS_OK;
}

static enum status check_newest(struct backup_archive *a, bool is_base, uint64_t cluster_id) {
    for (size_t i = a->count; i-- > 0;) {
        struct backup_object object = a->objects[i];
        if (object.cluster_id != cluster_id ||
            !(is_base ? object.kind == BACKUP_BASE : backup__is_segment(&object)))
            continue;
        enum status status = backup__read(a, &object);
        if (a->protection == BACKUP_UNKNOWN_KEY)
            return refuse_key(a);
        return backup__is_fault(status) ? STATUS_OK : status;
    }
    return STATUS_OK;
}

/* Keeps a leader without a key out of an encrypted archive. A cluster without a base may have been
 * restored from another cluster, so in that case all clusters are listed and checked. */
static enum status check_plaintext(struct backup_archive *a, const struct backup_shared *seen,
                                   bool has_base) {
    enum status status = check_newest(a, true, seen->cluster_id);
    if (status == STATUS_OK)
        status = check_newest(a, false, seen->cluster_id);
    if (status != STATUS_OK || has_base)
        return status;
    status = backup_list(a, 0);
    for (struct backup_span span = {0}; status == STATUS_OK && backup_next_span(a, &span);)
        status = check_newest(a, true, span.cluster_id);
    return status == STATUS_OK ? backup_list(a, seen->cluster_id) : status;
}

static enum status check_origin(struct backup_uploader *u, const struct backup_shared *seen,
                                bool has_base) {
    struct backup_archive *a = u->bases.archive;
    enum backup_origin_state state = u->checks.origin_state;
    /* A folder that only lacks parts of its base is shared all the same, and gets a new base. */
    if (a->count == 0 && a->notes.count == 0 && *seen->agreement.base_holder)
        return refuse_folder(a, seen->agreement.base_holder);
    if (seen->has_position || backup__look(u).is_confirmed) /* perhaps during the listing */
        return STATUS_OK;
    if (has_base && state == BACKUP_ORIGIN_COPY)
        return FAILURE(&a->failure, STATUS_PRECONDITION,
                       "the data directory is a copy: repair any diverged member, or else set a "
                       "new BACKUP_URL, "
                       "or run `phalanx backup now` if the original is gone");
    if (!has_base && state != BACKUP_ORIGIN_NONE && a->storage->is_directory)
        return FAILURE(&a->failure, STATUS_PRECONDITION,
                       "the archive is missing from the folder of BACKUP_URL: check that it is "
                       "mounted, or run `phalanx backup now` to start a new one");
    return STATUS_OK;
}

/* `seen` is older than the listing, and the other thread may have uploaded more since. */
static void continue_span(struct backup_uploader *u, const struct backup_shared *seen,
                          const struct backup_object *base, bool is_first) {
    struct backup_archive *a = u->bases.archive;
    struct backup_span span = {0};
    while (backup_next_span(a, &span))
        continue;
    uint64_t base_bytes = backup__base_bytes(a, base);
    uint64_t bytes_since_base = backup__bytes_after(a, base);
    struct backup_shared *shared = backup__lock(u);
    if (!seen->has_position ||
        span.until.index < least(seen->shipped_index, u->checks.visible_index) ||
        ((is_first || shared->gap_at_ms != 0) && span.until.index > shared->shipped_index)) {
        shared->gap_at_ms = 0;
        shared->shipped_index = span.until.index;
        shared->until_ms = span.until.at_ms;
    }
    shared->from_ms = span.from.at_ms;
    shared->base = *base;
    shared->base.bytes = base_bytes;
    shared->bytes_since_base = bytes_since_base;
    backup__unlock(u);
}

/* Takes over a base. If its key or release is outdated, unflushed entries are uploaded again. */
static void adopt_base(struct backup_uploader *u, const struct backup_manifest *manifest) {
    struct backup_shared *shared = backup__lock(u);
    shared->base_logged_ms = manifest->entry_logged_ms;
    if (!manifest->is_current) {
        shared->shipped_index = least(shared->shipped_index, shared->flushed_index);
        shared->base_requests++;
    }
    backup__unlock(u);
}

/* A former leader's base may have a higher index than the one that was taken to replace it. */
static struct backup_object *choose_base(const struct backup_archive *a,
                                         const struct backup_shared *seen, bool is_first) {
    for (size_t i = 0; i < a->count && !is_first; i++)
        if (a->objects[i].id == seen->base_id &&
            backup__is_usable_base(a, &a->objects[i], seen->cluster_id))
            return &a->objects[i];
    return backup__newest_base(a, seen->cluster_id);
}

static enum status check_as_leader(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    struct backup_manifest manifest = {0};
    enum status status = backup_list(a, seen->cluster_id);
    bool is_first = !backup__may_upload(seen) || !u->checks.has_led || u->checks.term != seen->term;
    struct backup_object *base = choose_base(a, seen, is_first);
    bool is_other = (base ? base->id : 0) != seen->base_id;
    bool is_new = is_first || is_other;
    if (status == STATUS_OK && is_other && seen->base_id != 0 && !find_base(a, seen->base_id) &&
        !a->storage->is_directory && clock_ms() < seen->base_seen_at_ms + 2 * BACKUP_LAG_MS)
        return STATUS_STALE;
    if (status == STATUS_OK && is_new)
        status = see_base(u, base, &manifest);
    if (status == STATUS_OK && !base && seen->base_id != 0)
        log_error("the backup's base has disappeared from the store");
    if (status != STATUS_OK || !backup__agrees(seen))
        return status;
    status = backup__check_rivals(u, seen);
    if (status == STATUS_PRECONDITION && !seen->has_position)
        record_origin(u, BACKUP_ORIGIN_COPY);
    if (status == STATUS_OK && is_new)
        status = a->keys.count > 0 ? check_key(u) : check_plaintext(a, seen, base != NULL);
    if (status == STATUS_OK)
        status = check_origin(u, seen, base != NULL);
    /* Upload no base before the lineage is known: a restore could take it for a candidate. */
    if (status == STATUS_OK && !base && !seen->has_facts) {
        u->bases.due_at_ms = clock_ms() + (backup__look(u).has_facts ? 0 : DIRECTORY_CHECK_MS);
        return STATUS_OK;
    }
    if (status == STATUS_OK && seen->has_facts)
        status = backup__state_facts(a, seen->cluster_id, &seen->facts);
    if (status == STATUS_OK)
        status = backup__claim(u, seen);
    if (status != STATUS_OK)
        return status;

    /* After a gap, new segments continue from a base that is not uploaded yet. */
    bool awaits_base = seen->has_position && seen->unprotected_from_ms != 0;
    if (base && !awaits_base)
        continue_span(u, seen, base, is_first);
    else if (!awaits_base)
        backup__start_span(u, UINT64_MAX, false);
    if (base && is_new)
        adopt_base(u, &manifest);
    if (base)
        record_origin(u, BACKUP_ORIGIN_RUNNING);
    struct backup_shared *shared = backup__lock(u);
    shared->is_admitted = shared->has_position = true;
    backup__unlock(u);
    return STATUS_OK;
}

enum status backup__check(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_checks *checks = &u->checks;
    uint64_t began_at_ms = clock_ms();
    backup__lock(u)->is_check_wanted = false;
    backup__unlock(u);
    if (checks->origin.cluster_id != seen->cluster_id) {
        checks->origin.cluster_id = seen->cluster_id;
        checks->origin_state = backup__read_origin(&checks->origin);
    }
    enum status status = seen->leads ? check_as_leader(u, seen) : check_as_follower(u, seen);
    struct backup_shared *shared = backup__lock(u);
    shared->is_admitted &= status != STATUS_PRECONDITION;
    shared->is_check_wanted |= status != STATUS_OK;
    backup__unlock(u);
    if (status != STATUS_OK)
        return status;
    checks->term = seen->term;
    checks->has_led = seen->leads && backup__agrees(seen);
    checks->at_ms = clock_ms();
    checks->took_ms = least(checks->at_ms - began_at_ms, BUCKET_CHECK_MS);
    checks->applied_index = seen->applied_index;
    checks->object_count = u->bases.archive->count;
    return STATUS_OK;
}
