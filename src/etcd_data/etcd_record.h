/* The records of a state as etcd keeps them in its own files (etcd 3.6, server/storage/schema).
 * Who has the state as etcd's file can go back to etcd with all of it: old revisions, leases,
 * users. */
#ifndef PHALANX_KV_ETCD_RECORD_H
#define PHALANX_KV_ETCD_RECORD_H

#include "base/arena.h"
#include "kv/kv.h"

/* Receives a record of etcd's, borrowed for the call. */
typedef enum status kv_etcd_visit(void *context, const char *bucket, struct bytes key,
                                  struct bytes value);

/* Translate a record of a snapshot, into none or several of etcd's. Their buckets come in the
 * order of kv_etcd_buckets, and their keys in order, if those of the snapshot do. Uses the
 * arena, which the caller clears. STATUS_CORRUPT, STATUS_NO_MEMORY, or what `visit` returned. */
enum status kv_etcd_record(struct bytes key, struct bytes record, struct arena *arena,
                           kv_etcd_visit *visit, void *context);

/* The same for the meta, which comes last. */
enum status kv_etcd_meta(const struct kv_meta *meta, kv_etcd_visit *visit, void *context);

#define KV_ETCD_BUCKETS 6
extern const char *const kv_etcd_buckets[KV_ETCD_BUCKETS];

#endif
