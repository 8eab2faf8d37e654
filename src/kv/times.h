/* Which revision the store had when: for compaction by time.
 *
 *     KV_TABLE_TIME   key    minute of logged time (8, big-endian)
 *                     body   varint: the revision at the first command of that minute, before it */
#ifndef PHALANX_KV_TIMES_H
#define PHALANX_KV_TIMES_H

#include "kv/machine.h"

/* Logged time advances from `before_ms` to `now_ms`. */
enum status kv__times_advance(struct kv_machine *m, uint64_t before_ms, uint64_t now_ms);

/* Forget what lies before the compacted revision. */
enum status kv__times_compact(struct kv_machine *m);

#endif
