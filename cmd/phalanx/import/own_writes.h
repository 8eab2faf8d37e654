/* Tells an import's writes on its target from those of other clients, so that a repeated copy
 * does not undo theirs. */
#ifndef PHALANX_CLI_OWN_WRITES_H
#define PHALANX_CLI_OWN_WRITES_H

#include "phalanx/client/batch.h"

struct cli_revision_range {
    int64_t first;
    int64_t last;
};

/* Starts zeroed. */
struct cli_own_writes {
    struct cli_revision_range *ranges; /* ascending; one for each run of consecutive revisions */
    size_t range_count;
    uint64_t *hashes; /* of puts that may have been applied at an unknown revision */
    size_t hash_count;
};

void cli_own_writes_close(struct cli_own_writes *own);

/* Claims these revisions of the target. Calls come in ascending order. */
void cli_own_writes_add_revisions(struct cli_own_writes *own, int64_t first, int64_t last);

/* Claims what a batch has written. The context is a struct cli_own_writes. */
cli_batch_observer cli_own_writes_add_batch;

bool cli_own_writes_include(const struct cli_own_writes *own, const struct kv_item *item);

#endif
