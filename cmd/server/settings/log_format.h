/* The log format has to be known before an error in the settings can be reported. */
#ifndef PHALANX_SERVER_SETTINGS_LOG_FORMAT_H
#define PHALANX_SERVER_SETTINGS_LOG_FORMAT_H

#include "server/settings/settings.h"

/* The format that LOG_FORMAT selects, even if other arguments and variables are invalid. */
enum log_format settings__log_format(const struct settings_source *source);

#endif
