/* Converts etcd's operations to kv operations, for requests from clients and from etcd's WAL. The
 * results borrow from the message and the arena, and are not checked yet (kv_txn_check()). */
#ifndef PHALANX_ETCD_DATA_CODEC_TXN_H
#define PHALANX_ETCD_DATA_CODEC_TXN_H

#include "kv/kv.h"

#include "etcd/kv.upb.h"

struct kv_range etcd_range_of(const etcdserverpb_RangeRequest *from);
struct kv_put etcd_put_of(const etcdserverpb_PutRequest *from);
struct kv_delete etcd_delete_of(const etcdserverpb_DeleteRangeRequest *from);
struct kv_txn etcd_txn_of(const etcdserverpb_TxnRequest *from, upb_Arena *arena);

#endif
