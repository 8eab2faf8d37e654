/* Finds the revision of a delete, which only the history shows. */
#ifndef PHALANX_CLI_LAST_DELETE_H
#define PHALANX_CLI_LAST_DELETE_H

#include "phalanx/client/caller.h"

/* Returns the last delete under the prefix that is later than `after`, and no later than `until`.
 * 0: there is none, it is compacted or hidden, or the search has failed. */
int64_t mirror_find_last_delete(struct cli_caller *caller, const char *command, struct bytes prefix,
                                int64_t after, int64_t until);

#endif
