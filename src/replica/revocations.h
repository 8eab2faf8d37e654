/* The replica's part in revoking certificates (node/revocations.h). The leader chooses the list of
 * each revocation. So a page is applied like any other setting, and needs no command format. */
#ifndef PHALANX_REPLICA_REVOCATIONS_H
#define PHALANX_REPLICA_REVOCATIONS_H

#include "replica/replica.h"

/* Passes all lists to the port, or only the one that a setting holds, if it holds one. */
void replica__tell_revocations(struct replica *r);
void replica__tell_revocations_of(struct replica *r, struct bytes setting_name);

/* Whether a revocation must wait at the leader, because entries in flight may change the lists. */
bool replica__revocation_waits(const struct replica *r, const struct kv_request *request);

/* Changes a revocation that need not wait as kv_machine_place_revocation() does, and leaves other
 * requests alone. After a failure, `ret_detail` may say why. */
enum status replica__revocation_place(struct replica *r, struct arena *memory,
                                      struct kv_request *request, const char **ret_detail);

#endif
