/* The members that etcd has stored in the data directory. etcd prefers them to --initial-cluster,
 * so its restore runbook omits that flag, and kubeadm never brings it up to date. */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_STORED_MEMBERS_H
#define PHALANX_SERVER_SETTINGS_ETCD_STORED_MEMBERS_H

#include "base/url.h"
#include "server/settings/settings.h"

#include <stdio.h>

/* Makes the members in member/snap/db the initial members, if there are several and the settings
 * name only some or none. If they are unusable, `bootstrap_problem` says why. With `is_converting`
 * (in place), they replace any configured members, unless this member's address has changed. */
void settings_take_stored_members(struct settings *settings, bool is_converting);

/* The same, from a database that is already open. */
struct etcd_database;
void etcd__take_members(struct settings *settings, const struct etcd_database *database,
                        bool is_converting);

/* Prints the name and the peer URLs in a member's record. */
void etcd__print_stored_member(struct bytes json, FILE *out);

/* Reads a member's name and first peer URL. False: it has never started, or is malformed. */
MUST_USE bool etcd__read_stored_member(struct bytes json, char ret_name[static NAME_BYTES_MAX],
                                       struct url *ret_url);

#endif
