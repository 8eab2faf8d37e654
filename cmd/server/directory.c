/* Tells the lifecycle what the data directory holds, and changes the directory as it asks. */
#include "base/text.h"
#include "os/logger.h"
#include "recovery/recovery.h"
#include "server/internal.h"
#include "server/settings/etcd/stored_members.h"

void server__refuse_directory(struct server *s, enum status status, const char *problem) {
    log_error("cannot use the data directory", log_status("status", status),
              log_text("problem", problem));
    server__fail(s, status == STATUS_PRECONDITION ? SERVER_EXIT_SETTINGS : server_exit_of(status));
}

static const char *wal_dir_of(const struct settings *settings) {
    return *settings->etcd_wal_dir ? settings->etcd_wal_dir : NULL;
}

static void log_ignored(unsigned flags) {
    /* In the order of enum node_flag. */
    static const char *const names[] = {"--rejoin", "--force-new-cluster", "--adopt",
                                        "--reset-bootstrap"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (flags >> i & 1)
            log_warn("a one-time flag is ignored, because the previous start had it too",
                     log_text("flag", names[i]),
                     log_text("to_use_it_again", "start once without it"));
}

/* After --rejoin, the members in etcd's data lead to the cluster too. */
static bool is_alone(const struct settings *given) {
    struct settings settings = *given;
    if (settings.is_rejoining)
        settings_take_stored_members(&settings, false);
    return settings_is_alone(&settings);
}

/* --rejoin keeps the old data, so the disk must hold the cluster's state beside it. */
static enum status check_rejoin_space(struct server *s, struct failure *failure) {
    char size[TEXT_SIZE_BYTES];
    uint64_t missing_bytes =
        store_directory_missing_bytes(s->directory, s->settings->log_reserve_bytes +
                                                        s->settings->state_reserve_bytes);
    if (missing_bytes == 0)
        return STATUS_OK;
    return FAILURE(
        failure, STATUS_DISK_FULL,
        "--rejoin needs %s more disk space for a second copy of the state, and has moved "
        "nothing. Extend the volume or remove old aside-* folders; or, if the other "
        "members are healthy, delete %s/state* and repeat the start",
        text_print_size(size, missing_bytes), s->settings->data_dir);
}

void server__survey_directory(struct server *s) {
    struct lifecycle_config config = server__lifecycle_config(s->settings);
    struct node_directory found;
    struct failure failure = {0};
    enum status status = store_restore_resume(s->directory);
    if (status == STATUS_OK)
        status = recovery_survey(s->settings->data_dir, wal_dir_of(s->settings), config.flags,
                                 &found, &failure);
    config.is_alone = is_alone(s->settings);
    if (status == STATUS_OK && (config.flags & ~found.record.obeyed_flags & NODE_FLAG_REJOIN) &&
        !config.is_alone && !found.has_unfinished_aside)
        status = check_rejoin_space(s, &failure);
    if (status != STATUS_OK) {
        server__refuse_directory(s, status, failure.text);
        return;
    }
    log_ignored(config.flags & found.record.obeyed_flags);
    server__step(s, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_DIRECTORY_OPENED,
                                             .directory = {&found, &config}});
}

enum status server__write_record(struct server *s, const struct lifecycle_action *action) {
    enum status status = recovery_write_record(s->settings->data_dir, &action->record.value);
    if (status == STATUS_OK || action->record.is_required)
        return status;
    log_warn("cannot update the start-up record", log_status("status", status));
    return STATUS_OK;
}

void server__convert(struct server *s, bool is_forced) {
    const struct settings *settings = s->settings;
    const struct recovery_sources options = {
        .wal_dir = wal_dir_of(settings),
        .accepts_minority = is_forced,
        .quota_bytes = settings->state_bytes_max,
        .reserve_bytes = settings->log_reserve_bytes + settings->state_reserve_bytes,
    };
    struct lifecycle_event event = {.kind = LIFECYCLE_EVENT_CONVERTED};
    struct failure failure = {0};
    enum status status = recovery_convert(s->directory, options, &event.converted.log,
                                          &event.converted.fingerprint, &failure);
    if (status == STATUS_OK)
        server__step(s, event);
    else
        server__refuse_directory(s, status, failure.text);
}

void server__force(struct server *s, bool is_converted) {
    struct failure failure = {0};
    if (s->settings->backup_url[0] != '\0')
        log_warn("--force-new-cluster does not read the backup, which may have newer writes; "
                 "`phalanx recover` does");
    enum status status = recovery_force(s->directory, is_converted, &failure);
    if (status != STATUS_OK)
        server__refuse_directory(s, status, failure.text);
}
