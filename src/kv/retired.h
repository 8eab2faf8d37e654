/* The clients whose sessions were evicted because there were too many. Their responses are lost, so
 * a retry by such a client must be refused: it might be applied twice.
 *
 * This is a Bloom filter of fixed size. Its blocks are records of the state like any other. Each
 * block has the bits of the current hour of logged time and those of the hour before. So a client
 * is remembered for at least one hour, as long as its session would have lasted. The filter may
 * report a client that was never evicted: one new client in ten thousand after four million
 * evictions within an hour, one in fifty after sixteen million. */
#ifndef PHALANX_KV_RETIRED_H
#define PHALANX_KV_RETIRED_H

#include "kv/machine.h"

/* For both functions: after STATUS_CORRUPT, STATUS_IO or STATUS_NO_MEMORY the state cannot follow
 * the log. */
enum status kv__retired_add(struct kv_machine *m, uint64_t client_id);
enum status kv__retired_has(struct kv_machine *m, uint64_t client_id, bool *ret_has);

#endif
