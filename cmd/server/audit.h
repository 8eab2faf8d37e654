/* Audit lines for what this node applies from the Raft log, and for the snapshots that it sends to
 * members. They do not depend on the client's call, which may have ended or gone to another node.
 * Call these on the thread that runs the replica. */
#ifndef PHALANX_SERVER_AUDIT_H
#define PHALANX_SERVER_AUDIT_H

#include "server/internal.h"

/* A callback of the replica. Logs the commands that change access rights or the cluster. */
void audit_command(void *context, const struct kv_request *request,
                   const struct kv_response *response);

/* Logs how `members` differ from `s->told_members`. */
void audit_members(const struct server *s, const struct raft_configuration *members);

/* Logs an action that concerns one member. `index` is a Raft log index. */
void audit_member(const struct server *s, const char *action, raft_id id, const char *name,
                  raft_index index);

#endif
