/* Reads etcd's flags, ETCD_* variables and configuration file as settings of Phalanx.
 *
 *   flags.c      every flag of etcd 3.4 to 3.7, and how it is treated
 *   options.c    collects values from the arguments and the environment; file.c from YAML or JSON
 *   values.c     numbers, booleans and durations in Go's notation
 *   discovery.c  fetches the initial members from etcd's discovery service, with registry.c
 *   translate.c  derives the native settings, with cluster.c, security.c and auto_tls.c */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_H
#define PHALANX_SERVER_SETTINGS_ETCD_H

#include "server/settings/settings.h"

#include <stdio.h>

/* As settings_parse(), but the arguments are etcd's up to a "--", and native ones after it.
 * `environment` holds NAME=value texts and ends with NULL. Reads the configuration file and
 * looks at the data directory; with --discovery-token it waits for the other members. On success
 * it writes a line to `warnings` for each flag that it ignores. `ret_format` gets the requested
 * log format, also on failure. */
MUST_USE enum status
settings_parse_etcd(const struct settings_source *source, char *const *environment, FILE *warnings,
                    struct settings *ret_settings, enum settings_request *ret_request,
                    enum log_format *ret_format, char ret_error[SETTINGS_ERROR_BYTES_MAX]);

/* The usage, and every flag with its treatment. */
void settings_help_etcd(FILE *out);

#endif
