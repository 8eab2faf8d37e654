/* The members that etcd has stored in the data directory. etcd prefers them to --initial-cluster,
 * so its restore runbook omits that flag, and kubeadm never brings it up to date. */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_STORED_MEMBERS_H
#define PHALANX_SERVER_SETTINGS_ETCD_STORED_MEMBERS_H

#include "server/settings/settings.h"

/* If member/snap/db has several members, and the settings name only some of them or none, make them
 * the initial members. If they cannot be used, `bootstrap_problem` says why. For a member that
 * `is_converting` in place, they replace any others, unless its own address has changed. */
void settings_take_stored_members(struct settings *settings, bool is_converting);

#endif
