/* The BACKUP_* settings. */
#ifndef PHALANX_SERVER_SETTINGS_BACKUP_H
#define PHALANX_SERVER_SETTINGS_BACKUP_H

#include "backup/uploader.h"
#include "server/settings/settings.h"

struct backup_location settings_backup_location(const struct settings *s);

/* The caller adds the label and the node's stores. */
struct backup_uploader_config settings_backup_uploader(const struct settings *s);

bool settings__is_retention(const char *text);

/* Validate the URL, the keys and the AWS_* variables. Only with `tries_store` are the
 * store, its credentials and the key file accessed: a node must start without them. */
enum status settings__check_backup(const struct settings *s, bool tries_store,
                                   char ret_error[SETTINGS_ERROR_BYTES_MAX]);

#endif
