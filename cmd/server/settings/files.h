/* The files that settings name: reads secrets, and checks what a start would need. */
#ifndef PHALANX_SERVER_SETTINGS_FILES_H
#define PHALANX_SERVER_SETTINGS_FILES_H

#include "server/settings/settings.h"

/* Take GOSSIP_KEY, CLUSTER_KEY and MONITOR_URL from their files, where those are set: lines count
 * as commas.
 *
 * STATUS_INVALID  `ret_error` holds one line, as settings_parse() makes it.
 * STATUS_IO       likewise, for a file that is missing, unreadable or empty. */
enum status settings__read_key_file(struct settings *settings,
                                    char ret_error[SETTINGS_ERROR_BYTES_MAX]);

/* Look at everything that a start would need, and change nothing: certificates and keys, and the
 * data directory.
 *
 * STATUS_OK           `ret_error` is empty, or warns of what this user may not do and the server's
 *                     own may.
 * STATUS_INVALID      `ret_error` says what is wrong. */
enum status settings__check_files(const struct settings *settings,
                                  char ret_error[SETTINGS_ERROR_BYTES_MAX]);

/* Fails if BACKUP_KEY_FILE exists but holds no key. A missing file is no error: the backup waits
 * for it. */
enum status settings__check_backup_key_file(const struct settings *settings,
                                            char ret_error[SETTINGS_ERROR_BYTES_MAX]);

/* Blank a secret where it was given as a flag, since everybody on the machine can read those. True:
 * there was one. */
bool settings__hide_secrets(const struct settings *settings, int argc, char *const *argv);

#endif
