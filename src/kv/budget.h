/* The budget of a transaction. It is checked before anything changes, on the replicated state
 * alone, so all replicas agree. These numbers are part of the command format. */
#ifndef PHALANX_KV_BUDGET_H
#define PHALANX_KV_BUDGET_H

#include "base/bounds.h"

/* Keys that compares, ranges and deletes with previous values visit. Other deletes are free. */
#define KV_BUDGET_KEYS ((size_t)262144)

/* Keys and values that are returned, or held for sorting. */
#define KV_BUDGET_RETURNED_BYTES (64 * MIB)

/* Keys and values that are compared, filtered or searched for in the history. */
#define KV_BUDGET_READ_BYTES (256 * MIB)
#define KV_BUDGET_CHANGED_KEY_BYTES ((size_t)256) /* for each key of such a search */

/* Keys and values that are put, kept values included. */
#define KV_BUDGET_WRITTEN_BYTES (32 * MIB)

/* A command without `has_budget` has only a key limit. Each deleted key counts this many times. */
#define KV_UNBUDGETED_DELETE_KEYS ((size_t)2)

struct kv_cost {
    uint64_t keys;
    uint64_t returned_bytes;
    uint64_t read_bytes;
    uint64_t written_bytes;
};

#endif
