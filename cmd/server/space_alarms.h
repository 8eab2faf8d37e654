/* etcd's NOSPACE alarm for a full disk or quota. It is derived from what the members report and is
 * never stored, so it ends by itself once there is space. */
#ifndef PHALANX_SERVER_SPACE_ALARMS_H
#define PHALANX_SERVER_SPACE_ALARMS_H

#include "kv/kv.h"

struct server;

#define SPACE_ALARMS_MAX (KV_ALARMS_MAX + MEMBERS_MAX + 1)

/* Adds the derived alarms to `response`, which holds the stored alarms that `request` asked for.
 * `response` then borrows `memory`. Call this from the loop or a step of the replica. */
void space_alarms_add(const struct server *s, const struct kv_request *request,
                      struct kv_response *response,
                      struct kv_alarm memory[static SPACE_ALARMS_MAX]);

#endif
