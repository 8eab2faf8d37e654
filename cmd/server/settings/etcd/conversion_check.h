/* --check-conversion: tries the in-place conversion of an etcd member, which may be running. */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_CONVERSION_CHECK_H
#define PHALANX_SERVER_SETTINGS_ETCD_CONVERSION_CHECK_H

#include "server/settings/settings.h"

/* Prints a report to standard output. False: a start with these settings would not serve. */
bool settings__check_conversion(const struct settings *settings);

#endif
