/* Tells an import's writes on its target from those of other clients, so that a repeated copy
 * does not undo theirs. */
#ifndef PHALANX_CLI_OWN_WRITES_H
#define PHALANX_CLI_OWN_WRITES_H

#include "kv/kv.h"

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

/* Claims a put that got no response. It may have been applied at any revision. */
uint64_t cli_own_writes_hash(struct bytes key, struct bytes value);
void cli_own_writes_add_unacknowledged(struct cli_own_writes *own, uint64_t hash);

/* Whether the import wrote this item; and whether a put without a response may have done so. */
bool cli_own_writes_include(const struct cli_own_writes *own, const struct kv_item *item);
bool cli_own_writes_is_unacknowledged(const struct cli_own_writes *own, const struct kv_item *item);

#endif
