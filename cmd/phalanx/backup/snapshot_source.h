/* Chooses the server that `snapshot save` reads from. */
#ifndef PHALANX_CLI_SNAPSHOT_SOURCE_H
#define PHALANX_CLI_SNAPSHOT_SOURCE_H

#include "phalanx/client/caller.h"

struct cli_snapshot_source {
    char address[ADDRESS_BYTES_MAX];
    char route[CLI_ROUTE_BYTES_MAX]; /* the chosen node, if the name has several */
    bool is_current;                 /* the server had every acknowledged write when chosen */
    uint64_t applied_index;
    uint64_t last_index; /* the end of the longest log among the servers that responded */
};

/* The first of `caller`'s servers that is confirmed current within the timeout. With -consistency
 * stale, the one that has applied the most. On failure a line on stderr says why. */
enum cli_exit cli_snapshot_choose(const struct cli_flags *flags, const struct cli_caller *caller,
                                  struct cli_snapshot_source *ret_source);

#endif
