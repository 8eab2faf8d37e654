#include "server/settings/backup.h"

#include "backup/times.h"

#define RETENTION_MS_MIN 1000

struct backup_location settings_backup_location(const struct settings *s) {
    return (struct backup_location){s->backup_url, s->backup_keys, s->backup_key_file};
}

uint64_t settings_backup_retention_ms(const struct settings *s) {
    uint64_t ms;
    CHECK(backup_parse_duration(s->backup_retention, &ms));
    return ms;
}

struct backup_uploader_config settings_backup_uploader(const struct settings *s) {
    return (struct backup_uploader_config){.location = settings_backup_location(s),
                                           .retention_ms = settings_backup_retention_ms(s),
                                           .label = s->cluster};
}

bool settings__is_retention(const char *text) {
    uint64_t ms;
    return backup_parse_duration(text, &ms) && (ms == 0 || ms >= RETENTION_MS_MIN);
}

enum status settings__check_backup(const struct settings *s, bool tries_store,
                                   char ret_error[SETTINGS_ERROR_BYTES_MAX]) {
    struct backup_location location = settings_backup_location(s);
    struct backup_archive *archive = NULL;
    struct failure failure;
    if (!*s->backup_url)
        return STATUS_OK;
    enum status status = backup_open(&location, NULL, &archive, &failure);
    if (status == STATUS_OK && tries_store)
        status = backup_check(archive);
    if (status != STATUS_OK)
        (void)snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "BACKUP_URL: %.600s",
                       archive ? backup_problem(archive) : failure.text);
    backup_close(archive);
    return status;
}
