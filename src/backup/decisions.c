/* What operators have decided after the point of a restore. Revocations and protections are carried
 * over, and changes to users and roles are reported. They come from a replay that omits the keys,
 * as the log also holds the commands that were refused, and may have gaps. */
#include "backup/replay.h"
#include "base/arena.h"
#include "base/plant.h"
#include "node/restore_settings.h"
#include "node/revocations.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

struct account {
    char label[sizeof "user " + KEY_BYTES_MAX];
    uint64_t hash;
    bool is_restored; /* the restored state has an account with this label */
};

struct backup_decisions {
    struct backup_decisions *next; /* of another cluster */
    struct backup_archive *archive;
    uint64_t cluster_id;
    bool has_authentication;
    uint8_t protections; /* PROTECTIONS_SETTING */
    struct account *accounts;
    size_t account_count;
    struct bytes revocations[REVOCATION_LISTS];
    struct arena memory; /* for those lists */
};

static struct account account_of(const char *kind, struct bytes name, uint64_t hash) {
    struct account account = {.hash = hash};
    size_t len = (size_t)snprintf(account.label, sizeof account.label, "%s ", kind);
    for (size_t i = 0; i < name.len && len + 1 < sizeof account.label; i++)
        account.label[len++] = (char)(iscntrl(name.data[i]) ? '?' : name.data[i]);
    return account;
}

static enum status read_setting(struct kv_machine *m, const char *name, struct bytes *ret_value) {
    struct kv_setting setting = {.value = bytes_of_text("")};
    enum status status = kv_machine_setting(m, bytes_of_text(name), &setting);
    *ret_value = setting.value;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- The newest states ----------------------------------------------------------------------- */

static void add_account(void *context, const char *kind, struct bytes name, uint64_t hash) {
    struct backup_decisions *d = context;
    d->accounts = reallocarray(d->accounts, d->account_count + 1, sizeof *d->accounts);
    CHECK(d->accounts != NULL);
    d->accounts[d->account_count++] = account_of(kind, name, hash);
}

/* Users come before roles. */
static int by_label(const void *first, const void *second) {
    const char *a = ((const struct account *)first)->label;
    const char *b = ((const struct account *)second)->label;
    return *a != *b ? *b - *a : strcmp(a, b);
}

static enum status take_state(struct backup_decisions *d, struct kv_machine *m) {
    const struct kv_auth_status *auth;
    struct bytes list, protections = {0};
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < REVOCATION_LISTS; i++) {
        status = kv_machine_revocations(m, i, &list);
        d->revocations[i] = arena_keep(&d->memory, list);
    }
    if (status == STATUS_OK)
        status = read_setting(m, PROTECTIONS_SETTING, &protections);
    d->protections = protections.len > 0 ? *protections.data : 0;
    if (status == STATUS_OK)
        status = kv_machine_auth(m, &auth);
    d->has_authentication = status == STATUS_OK && auth->is_enabled;
    if (status == STATUS_OK)
        status = kv_load_each_account(m, add_account, d);
    if (d->account_count > 0)
        qsort(d->accounts, d->account_count, sizeof *d->accounts, by_label);
    return status;
}

/* An unreadable end of the archive is a usual reason to restore an earlier point, so it only
 * warns. */
static enum status read_cluster(struct backup_archive *a, struct backup_target newest,
                                struct backup_decisions **decisions) {
    struct backup_replay r = {a, newest, .last_index = backup_last_index(a, newest.cluster_id),
                              .omits_keys = !PLANTED(restore_builds_newest)};
    enum status status = backup__replay_to_target(&r);
    if (!r.restore || (status == STATUS_DISK_FULL && newest.directory)) {
        store_restore_free(r.restore); /* the target directory is unusable */
        return status;
    }
    if (r.has_base && (status == STATUS_OK || status == STATUS_NOT_FOUND || r.is_store_down)) {
        struct backup_decisions *d = calloc(1, sizeof *d);
        CHECK(d != NULL);
        d->next = *decisions;
        d->cluster_id = newest.cluster_id;
        *decisions = d;
        if (take_state(d, store_restore_machine(r.restore)) != STATUS_OK)
            status = FAILURE(&a->failure, STATUS_IO, "cannot read the users");
    }
    store_restore_free(r.restore);
    if (status != STATUS_OK) {
        failure_print(&a->failure,
                      "later revocations and changes to users of cluster %016" PRIx64
                      " may be missing, so repeat them: %s",
                      newest.cluster_id, a->failure.text);
        backup__warn(a, a->failure.text);
    }
    return STATUS_OK;
}

static bool descends(const struct backup_archive *a, uint64_t cluster_id, uint64_t ancestor_id) {
    for (size_t i = 0; i < a->notes.count && cluster_id != 0 && cluster_id != ancestor_id; i++)
        cluster_id = backup_describe(a, cluster_id).facts.source.cluster_id;
    return cluster_id == ancestor_id;
}

enum status backup_decisions_read(struct backup_archive *archive,
                                  const struct backup_target *target,
                                  struct backup_decisions **decisions) {
    struct backup_replay r = {.archive = archive, .target = *target};
    struct backup_target newest = {.directory = target->directory,
                                   .is_replacing = target->is_replacing};
    bool is_newest = target->revision == 0 && target->at_ms == 0;
    enum status status = backup__choose_cluster(&r);
    for (struct backup_span span = {0}; status == STATUS_OK && backup_next_span(archive, &span);) {
        newest.cluster_id = span.cluster_id;
        span.until.index = UINT64_MAX; /* skips the other spans of this cluster */
        if (descends(archive, span.cluster_id, r.target.cluster_id) &&
            !(is_newest && span.cluster_id == r.target.cluster_id))
            status = read_cluster(archive, newest, decisions);
        if (*decisions && (*decisions)->cluster_id != r.target.cluster_id)
            (*decisions)->protections = 0; /* a drill has its own settings */
    }
    if (status == STATUS_DISK_FULL && target->directory)
        backup__explain_full_disk(&r, 0);
    return status == STATUS_OK ? backup_list(archive, archive->listed_cluster_id) : status;
}

void backup_decisions_free(struct backup_decisions *decisions) {
    for (struct backup_decisions *next; decisions; decisions = next) {
        next = decisions->next;
        free(decisions->accounts);
        arena_close(&decisions->memory);
        free(decisions);
    }
}

/* ---- The restored state ---------------------------------------------------------------------- */

static void report(const struct backup_decisions *d, const char *subject, const char *change,
                   const char *result) {
    struct failure warning;
    failure_print(&warning, "%.128s was %s later in cluster %016" PRIx64 ", and %s", subject,
                  change, d->cluster_id, result);
    backup__warn(d->archive, warning.text);
}

static void compare_account(void *context, const char *kind, struct bytes name, uint64_t hash) {
    struct backup_decisions *d = context;
    const struct account restored = account_of(kind, name, hash);
    struct account *later = d->account_count > 0 ? bsearch(&restored, d->accounts, d->account_count,
                                                           sizeof restored, by_label)
                                                 : nullptr;
    if (later == nullptr) {
        report(d, restored.label, "deleted", "exists again");
        return;
    }
    later->is_restored = true;
    if (later->hash != hash)
        report(d, restored.label, "changed",
               strcmp(kind, "user") == 0 ? "has its earlier password and roles again"
                                         : "has its earlier permissions again");
}

static enum status report_accounts(struct backup_decisions *d, struct kv_machine *m) {
    const struct kv_auth_status *auth;
    enum status status = kv_machine_auth(m, &auth);
    if (status != STATUS_OK)
        return status;
    if (auth->is_enabled != d->has_authentication)
        report(d, "authentication", auth->is_enabled ? "disabled" : "enabled",
               auth->is_enabled ? "is enabled again" : "is disabled again");
    status = kv_load_each_account(m, compare_account, d);
    for (size_t i = 0; i < d->account_count && status == STATUS_OK; i++)
        if (!d->accounts[i].is_restored)
            report(d, d->accounts[i].label, "added", "no longer exists");
    return status;
}

static void report_revocation(void *decisions, const struct revocation *revocation, bool is_kept) {
    const struct account owner = account_of("a certificate of", revocation->user, 0);
    report(decisions, owner.label, "revoked",
           is_kept ? "stays revoked" : "is valid again, because the revocation list is full");
}

enum status backup_decisions_apply(struct backup_archive *archive,
                                   struct backup_decisions *decisions,
                                   struct store_restore *restore) {
    enum status status = STATUS_OK;
    for (struct backup_decisions *d = decisions; d && status == STATUS_OK; d = d->next) {
        d->archive = archive;
        status = kv_load_revocations(store_restore_machine(restore), d->revocations,
                                     report_revocation, d);
        if (status == STATUS_OK)
            status = store_restore_make_room(restore);
        if (status == STATUS_OK && d->protections != 0)
            status = kv_load_setting(store_restore_machine(restore), PROTECTIONS_SETTING,
                                     bytes_of(&d->protections, 1));
        if (status == STATUS_OK)
            status = report_accounts(d, store_restore_machine(restore));
    }
    return status;
}
