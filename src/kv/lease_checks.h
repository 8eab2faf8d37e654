/* Caches the progress of permission checks on the keys of large leases.
 *
 * To use a lease, a user needs the permission for all its keys. They are stored in the order in
 * which they were attached, so a check continues where the last one with the same permissions
 * ended. This only saves time: the result is that of a full check. */
#ifndef PHALANX_KV_LEASE_CHECKS_H
#define PHALANX_KV_LEASE_CHECKS_H

#include "kv/machine.h"
#include "kv/span_set.h"

/* All keys that were attached before this place are in `permitted`. Zeros: nothing is known. */
struct kv_place kv__lease_checked_until(struct kv_machine *m, int64_t lease,
                                        const struct kv_span_set *permitted);

/* Records that the keys attached before `until` are permitted. Does nothing if out of memory. */
void kv__lease_note_checked(struct kv_machine *m, int64_t lease,
                            const struct kv_span_set *permitted, struct kv_place until);

void kv__lease_checks_free(struct kv_lease_checks *checks);

#endif
