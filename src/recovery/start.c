/* What a server rebuilds in its own data directory before it starts. */
#include "os/logger.h"
#include "recovery/internal.h"
#include "store/survivor.h"

static void log_warning(void *context, const char *text) {
    (void)context;
    log_warn("rebuilding the data directory", log_text("warning", text));
}

static void log_progress(void *context, uint64_t done_bytes, uint64_t total_bytes) {
    (void)context;
    log_every(5000, LOG_LEVEL_INFO, "rebuilding the data directory",
              log_u64("done_bytes", done_bytes), log_u64("total_bytes", total_bytes));
}

/* The rebuilt node advertises its state, so that other restored nodes start no second cluster. */
static enum status rebuild(struct recovery_target target, struct recovery_sources sources,
                           bool has_served, struct recovery_result *result,
                           struct failure *failure) {
    bool is_forced = sources.accepts_minority;
    bool is_bumped = is_forced && has_served;
    sources.count = 1;
    sources.warn = log_warning;
    sources.progress = log_progress;
    target.bump = is_bumped ? RECOVERY_BUMP_SAFE : 0;
    target.role = is_bumped ? STORE_RESTORE_RELATED : STORE_RESTORE_SHARED;
    target.is_starting = true;
    enum status status = recovery_build(&sources, &target, result, failure);
    if (status == STATUS_OK)
        log_warn(is_forced ? "forced a new cluster: start the other members with --rejoin"
                           : "converted the data of etcd",
                 log_u64("keys", result->info.meta.key_count),
                 log_i64("old_revision", result->info.meta.revision),
                 log_i64("revision", result->info.meta.revision + result->bump),
                 log_text("old_data", *result->aside ? result->aside : "member"));
    return status;
}

enum status recovery_convert(struct store_directory *directory, struct recovery_sources options,
                             struct node_etcd_log *ret_log, uint64_t *ret_fingerprint,
                             struct failure *failure) {
    char member[PATH_MAX];
    const char *path = store_directory_path(directory);
    const char *source = recovery__join(path, "member", member);
    const struct recovery_target target = {.directory = directory};
    struct recovery_result result;
    options.paths = &source;
    options.is_in_place = true;
    if (recovery__has(path, "log"))
        log_warn("member/ has changed, so the data of etcd is converted again");
    enum status status = rebuild(target, options, true, &result, failure);
    if (status != STATUS_OK)
        return status;
    if (!result.is_complete && result.etcd_member.id == 0) /* a restored snapshot */
        recovery__mark_converted(path);
    *ret_log = result.etcd_member;
    *ret_fingerprint = recovery__fingerprint(path);
    return STATUS_OK;
}

enum status recovery_force(struct store_directory *directory, bool is_converted,
                           struct failure *failure) {
    const char *path = store_directory_path(directory);
    struct store_survivor *survivor;
    enum status status = store_survivor_open(path, true, &survivor);
    const struct store_survivor_info info = *store_survivor_info(survivor);
    store_survivor_close(survivor);
    if (status == STATUS_NOT_FOUND) /* store_log_open() reports the missing log */
        return STATUS_OK;
    const struct recovery_target target = {.directory = directory, .name = info.name};
    const struct recovery_sources sources = {.paths = &path, .accepts_minority = true};
    struct recovery_result result;
    bool has_served = info.cluster_id != 0 || info.is_version_1 || is_converted;
    return rebuild(target, sources, has_served, &result, failure);
}

enum status recovery_check_format(struct store_directory *directory, struct failure *failure) {
    const char *path = store_directory_path(directory);
    switch (store_directory_format(directory)) {
    case STORE_FORMAT_NONE:
    case STORE_FORMAT_CURRENT: break;
    case STORE_FORMAT_1:
        return FAILURE(failure, STATUS_UNSUPPORTED,
                       "version 1.0 wrote this directory. Stop all members, then migrate it: "
                       "phalanx snapshot restore %s -data-dir %s",
                       path, path);
    case STORE_FORMAT_UNKNOWN:
        return FAILURE(failure, STATUS_UNSUPPORTED, "a newer version wrote this directory");
    }
    return STATUS_OK;
}
