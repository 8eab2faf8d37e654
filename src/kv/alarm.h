/* Alarms: raised and lifted by clients, for a member each. While there is one of NOSPACE, nothing
 * is put; while there is one of CORRUPT, nothing is changed.
 *
 *     KV_TABLE_ALARM  key    member (8, big-endian), kind (1)
 *                     body   empty */
#ifndef PHALANX_KV_ALARM_H
#define PHALANX_KV_ALARM_H

#include "kv/machine.h"

#define KV_ALARM_BITS (KV_ALARM_BIT(KV_ALARM_NOSPACE) | KV_ALARM_BIT(KV_ALARM_CORRUPT))

/* Whether an alarm stands against the write; then `response` says so. */
bool kv__alarm_refuses(const struct kv_machine *m, const struct kv_request *request,
                       struct kv_response *response);

enum status kv__alarm_set(struct kv_machine *m, const struct kv_request *request,
                          struct kv_response *response);
enum status kv__alarm_list(struct kv_machine *m, const struct kv_request *request,
                           struct kv_response *response);

#endif
