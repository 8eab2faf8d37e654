/* On a host that runs the systemd service, the CLI takes its address and credentials from the
 * service's settings, if the user can read them. They apply only to that cluster and its backup,
 * and never replace what the user has given. Call these functions before any thread starts. */
#ifndef PHALANX_CLI_HOST_H
#define PHALANX_CLI_HOST_H

#include "phalanx/line/flags.h"

#define CLI_HOST_SETTINGS "/etc/phalanx/phalanx.env"

/* The value in the settings file. Empty: it is not set, or the file cannot be read. */
const char *cli_host_setting(const char *name);

/* For a command without a context: sets the default address, and puts the credentials into the
 * environment if all addresses belong to this host's cluster. */
void cli_host_apply(struct cli_flags *flags, bool has_address);

/* Whether cli_host_apply() has chosen this address, as that of the local service. */
bool cli_host_is_local(const char *address);

/* Puts the cluster key into the environment, unless that has one. */
void cli_host_use_cluster_key(void);

/* If `url` is the service's backup, puts its key and the store's settings into the environment. */
void cli_host_use_backup(const char *url);

/* Whether this NAME=value was put into the environment here. Child processes must not get it. */
bool cli_host_owns(const char *entry);

#endif
