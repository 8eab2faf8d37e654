/* Reads the source and the target of a copy side by side, in the order of their keys. */
#ifndef PHALANX_CLI_WALK_H
#define PHALANX_CLI_WALK_H

#include "phalanx/client/pager.h"
#include "phalanx/migration/copy.h"

struct cli_walk {
    struct cli_copy *copy;
    const struct cli_copy_source *source;
    struct cli_pager pager; /* of the target */
    /* The current key in the source, and on the target. NULL: that side lacks it. */
    const struct kv_item *wanted;
    const struct kv_item *found;
    /* The lowest key of each side that has not been passed. NULL: that side has no more. */
    const struct kv_item *source_head;
    const struct kv_item *target_head;
    /* The walk stops once `end` is not CLI_EXIT_OK. Its user may set that. */
    struct cli_copy_status status;
};

void cli_walk_open(struct cli_walk *walk, struct cli_copy *copy,
                   const struct cli_copy_source *source);
/* Moves to the next key, and renews the leases that are due. False: the walk is over. */
bool cli_walk_next(struct cli_walk *walk);
/* Returns `status`. */
struct cli_copy_status cli_walk_close(struct cli_walk *walk);

/* Holds the lease of the current key, if that is new. Call it before the functions below, which
 * ignore a lease that is not carried. As cli_caller_etcd(). */
enum cli_exit cli_walk_carry_lease(const struct cli_walk *walk);

/* Whether both sides have the current key, with the same value and lease. */
bool cli_walk_is_equal(const struct cli_walk *walk);
/* Whether only the target has the current key, and the mode keeps it. Then this counts it. */
bool cli_walk_keep(const struct cli_walk *walk);
/* The operation that makes the current key equal. It borrows from the walk. */
struct kv_op cli_walk_correction(const struct cli_walk *walk);

#endif
