/* How far the keys of large leases are known to be permitted to a user.
 *
 * To use a lease, a user needs the permission for all its keys. They are stored in the order in
 * which they were attached, so a check continues where the last one ended, until a user or role
 * changes. This only saves time: the result is that of a full check. */
#ifndef PHALANX_KV_LEASE_CHECKS_H
#define PHALANX_KV_LEASE_CHECKS_H

#include "kv/machine.h"

struct kv_lease_check {
    struct bytes user;
    int64_t lease;
    enum kv_permission_kind kind;
};

/* All keys that were attached before this place are permitted. Zeros: nothing is known. */
struct kv_place kv__lease_checked_until(const struct kv_machine *m,
                                        const struct kv_lease_check *check);

/* Remembers such a place, if there is memory for it. */
void kv__lease_note_checked(struct kv_machine *m, const struct kv_lease_check *check,
                            struct kv_place until);

#endif
