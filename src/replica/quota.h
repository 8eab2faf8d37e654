/* The storage quota. Only a flush shows how much space changes take. Near the quota, flushes
 * therefore come early and writes wait for them, so the state exceeds it by about one request. The
 * same holds near the end of the disk's space (headroom.h). */
#ifndef PHALANX_REPLICA_QUOTA_H
#define PHALANX_REPLICA_QUOTA_H

#include "replica/internal.h"

/* True after a start or a snapshot installation, until the state's size has been measured. */
bool replica__quota_is_unknown(const struct replica *r);
bool replica__is_over_quota(const struct replica *r);

/* Why replica__disk_takes() refuses a write, for its client. */
const char *replica__disk_refusal(const struct replica *r);

bool replica__quota_wants_flush(const struct replica *r);
bool replica__quota_delays(const struct replica *r, const struct kv_request *request);

#endif
