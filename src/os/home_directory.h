#ifndef PHALANX_OS_HOME_DIRECTORY_H
#define PHALANX_OS_HOME_DIRECTORY_H

#include <limits.h>

/* HOME, or else the directory in the user's passwd entry, because cloud-init and a systemd unit
 * without User= set no HOME. Returns `ret_path`, which is empty if the user has neither. */
const char *home_directory(char ret_path[static PATH_MAX]);

#endif
