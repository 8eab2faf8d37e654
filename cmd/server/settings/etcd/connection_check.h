/* The part of --check-conversion that judges whether clients and peers can still connect. */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_CONNECTION_CHECK_H
#define PHALANX_SERVER_SETTINGS_ETCD_CONNECTION_CHECK_H

#include "recovery/etcd_check.h"
#include "server/settings/settings.h"

/* `given` are the settings from the flags, and `converted` the same after etcd__take_members().
 * This may connect to the peer URLs of the other members, and prints warnings to standard output.
 *
 * STATUS_INVALID  `failure` says what to change. */
enum status etcd__check_connections(const struct settings *given, const struct settings *converted,
                                    const struct recovery_trial *trial, struct failure *failure);

#endif
