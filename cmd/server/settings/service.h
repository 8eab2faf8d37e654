/* The part of --check-config that depends on who runs the server, and on which host. */
#ifndef PHALANX_SERVER_SETTINGS_SERVICE_H
#define PHALANX_SERVER_SETTINGS_SERVICE_H

#include "server/settings/settings.h"

/* Whether this process has the user and the sandbox of the systemd unit, as in its ExecReload. */
bool settings__is_in_service(void);

/* Writes why the service would not start, or leaves `ret_problem` as it is. Outside the unit this
 * is only a warning, because the settings may be meant for another host or user. */
void settings__check_service(const struct settings *settings,
                             char ret_problem[SETTINGS_ERROR_BYTES_MAX]);

#endif
