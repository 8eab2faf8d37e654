/* --check-env-file: finds the lines of an EnvironmentFile that systemd would drop, or read in
 * another way than their author means. The server cannot notice those in its environment, and its
 * user cannot read the file, so the unit runs this check as root. */
#ifndef PHALANX_SERVER_SETTINGS_ENV_FILE_H
#define PHALANX_SERVER_SETTINGS_ENV_FILE_H

#include <stdio.h>

/* Prints a line for each mistake, without any of the file's text. True: there is none, or no
 * file. */
[[nodiscard]] bool settings__check_env_file(const char *path, FILE *out);

#endif
