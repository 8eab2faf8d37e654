/* Settings of the whole cluster, which operators change. What a value means is up to the rooms that
 * read it. Only the rules for reads and the revoked certificates are known here, as they are
 * changed one at a time (read_rules.h, revocations.h).
 *
 *     KV_TABLE_SETTING  key    name
 *                       body   u64 logged time when it was set, u64 index of the entry; value */
#ifndef PHALANX_KV_SETTING_H
#define PHALANX_KV_SETTING_H

#include "kv/machine.h"

enum status kv__setting_put(struct kv_machine *m, const struct kv_request *request,
                            raft_index index, struct kv_response *response);

/* Visits the values of the settings whose names begin with `prefix`, until a visit fails. The
 * values are borrowed as in struct kv_setting. */
typedef enum status kv_setting_visit(void *context, struct bytes value);
enum status kv__settings_each(struct kv_machine *m, struct bytes prefix, kv_setting_visit *visit,
                              void *context);

#endif
