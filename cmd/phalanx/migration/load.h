/* Writes the items of a file in batches, so that a repeated batch does not undo another client's
 * write. etcd's API has no request IDs, and a batch whose response was lost may have been applied.
 *
 * Each batch therefore has the condition that a sample of its keys was not written since the last
 * response. If that fails, the load finds out whether the batch was applied. If not, it sends the
 * keys that nobody has written. The other clients' values stay, as if the batch had come first.
 *
 * A repetition cannot notice an earlier attempt if all keys of the sample were deleted since.
 * Conditions need read permission, and a batch without them is not repeated. */
#ifndef PHALANX_CLI_LOAD_H
#define PHALANX_CLI_LOAD_H

#include "phalanx/client/batch.h"

struct cli_load;

/* From now on it sends the batch's transactions. Borrows the batch. */
struct cli_load *cli_load_new(struct cli_batch *batch);
void cli_load_free(struct cli_load *load);

/* As cli_batch_add(). If the cluster lacks the put's lease, it is granted with `ttl_s`. */
enum cli_exit cli_load_put(struct cli_load *load, const struct kv_op *put, int64_t ttl_s);

#endif
