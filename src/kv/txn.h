/* Transactions: decided and carried out. */
#ifndef PHALANX_KV_TXN_H
#define PHALANX_KV_TXN_H

#include "kv/machine.h"

/* Transactions nested in each other: as many as etcd's default limit of operations allows. A bound,
 * since each takes stack. */
#define KV_TXN_DEPTH_MAX ((size_t)128)

/* `ret_txn` borrows from `bytes` and the arena. STATUS_CORRUPT, STATUS_NO_MEMORY. */
enum status kv__txn_decode(struct bytes bytes, struct arena *arena, struct kv_txn *ret_txn);

/* Begins or continues the task's transaction. The task's response gets its result, or the rule that
 * it broke. Statuses as for kv_machine_resume(). */
enum status kv__txn_apply(struct kv_machine *m, struct kv_task *task);

/* Answers an encoded transaction without writes, in one call. */
enum status kv__txn_read(struct kv_machine *m, struct bytes bytes,
                         struct kv_response *ret_response);

#endif
