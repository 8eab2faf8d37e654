#include "server/settings/backup.h"

#include "base/timespan.h"
#include "server/settings/service.h"

struct backup_location settings_backup_location(const struct settings *s) {
    return (struct backup_location){.url = s->backup_url,
                                    .keys = s->backup_keys,
                                    .key_file = s->backup_key_file,
                                    .sse = s->backup_s3_sse,
                                    .kms_key_id = s->backup_s3_kms_key_id};
}

static uint64_t duration_ms(const char *text) {
    uint64_t ns;
    CHECK(timespan_parse(text, TIMESPAN_EXTENDED, &ns));
    return ns / TIMESPAN_MILLISECOND_NS;
}

struct backup_uploader_config settings_backup_uploader(const struct settings *s) {
    return (struct backup_uploader_config){.location = settings_backup_location(s),
                                           .retention_ms = duration_ms(s->backup_retention),
                                           .verify_interval_ms =
                                               duration_ms(s->backup_verify_interval),
                                           .label = s->cluster};
}

bool settings__is_retention(const char *text) {
    uint64_t ns;
    return timespan_parse(text, TIMESPAN_EXTENDED, &ns) && (ns == 0 || ns >= TIMESPAN_SECOND_NS);
}

enum status settings__check_backup(const struct settings *s, bool tries_store,
                                   char ret_error[SETTINGS_ERROR_BYTES_MAX]) {
    struct backup_location location = settings_backup_location(s);
    struct backup_archive *archive = NULL;
    struct failure failure;
    if (!*s->backup_url)
        return STATUS_OK;
    if (!tries_store && !*s->backup_keys)
        location.key_file = NULL;
    enum status status = backup_open(&location, NULL, &archive, &failure);
    /* A node starts without its store, so an outage must not fail the unit's reload. */
    if (status == STATUS_OK && tries_store && !settings__is_in_service())
        status = backup_check(archive, duration_ms(s->backup_retention) > 0);
    if (status != STATUS_OK)
        (void)snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "BACKUP_URL: %.600s",
                       archive ? backup_problem(archive) : failure.text);
    backup_close(archive);
    return status;
}
