/* Keeps an attempt of a batch that arrives late from undoing newer writes.
 *
 * etcd's API has no request IDs, so an attempt without a response can still be applied after its
 * retry, or after the import has exited. Each batch therefore has the condition that one copied
 * key, the witness, still has a known revision. After an attempt without a response, the import
 * puts the witness again, with the same value. A revision never returns, so that attempt can no
 * longer apply.
 *
 * Without a witness, as in the first batch, the condition is that the batch's own keys have not
 * been written since it was sent. That holds again once all of them are deleted, so such an attempt
 * can bring back deleted keys. The comparison repairs that, if the attempt arrives before it. */
#ifndef PHALANX_CLI_GUARD_H
#define PHALANX_CLI_GUARD_H

#include "phalanx/client/batch.h"
#include "phalanx/migration/own_writes.h"

struct cli_guard {
    struct cli_batch *batch;
    struct cli_own_writes *own;
    struct bytes witness;     /* its key, owned; empty: there is none */
    int64_t witness_revision; /* its modification revision on the target */
    uint64_t witness_hash;    /* as cli_own_writes_hash() */
    bool has_open_attempt;    /* one that depends on this witness has got no response */
};

/* From now on it sends the batch's transactions, and records them in `own`. Borrows both. */
void cli_guard_init(struct cli_guard *guard, struct cli_batch *batch, struct cli_own_writes *own);
void cli_guard_close(struct cli_guard *guard);

/* Makes this item of the target the witness, if there is none. */
void cli_guard_offer(struct cli_guard *guard, const struct kv_item *item);

/* Makes sure that no earlier attempt can still apply. Each send does that, unless it fails. As
 * cli_caller_etcd(). */
enum cli_exit cli_guard_fence(struct cli_guard *guard, const char *command);

#endif
