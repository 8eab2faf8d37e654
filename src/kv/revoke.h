/* Revokes a lease: deletes its keys in key order, at one revision, and then the lease. */
#ifndef PHALANX_KV_REVOKE_H
#define PHALANX_KV_REVOKE_H

#include "kv/machine.h"

struct kv_revocation; /* the progress of a revocation, in the task's memory */

/* Begins or continues the task's revocation. Statuses as for kv_machine_resume(). */
enum status kv__revoke(struct kv_machine *m, struct kv_task *task);
void kv__revocation_close(struct kv_revocation *revocation);

#endif
