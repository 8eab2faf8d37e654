/* What a host that takes turns learns about the other hosts, from their reports and the history. */
#ifndef PHALANX_CLI_MIRROR_TURN_OTHERS_H
#define PHALANX_CLI_MIRROR_TURN_OTHERS_H

#include "phalanx/shared/mirrors/turns.h"

#define MIRROR_TURNS_NO_GOOD_VALUES \
    "waiting for a change that passes, because what the other hosts use is compacted, or hidden " \
    "from this user"

/* Sets the lanes of the record with which the first host passes a change of the folder at `index`.
 * Fails as cli_caller_etcd(). */
enum cli_exit mirror_turns_count_lanes(const struct mirror_turns *turns, struct cli_caller *caller,
                                       size_t index, struct turn_record *passed);

/* Reads the folders at a revision, and returns the version of one. It logs no RPC_OUT_OF_RANGE. */
typedef enum cli_exit mirror_turns_reader(void *context, int64_t revision, size_t folder,
                                          uint64_t *ret_version);

/* For a starting host with an obstacle: makes `read` read what the obstacle's writer runs, or the
 * newest values as turn_follows_majority() says. `newest` is the revision of the last step, and
 * `last_changes` has the revision of each folder's last change up to it.
 *
 * CLI_EXIT_NOT_FOUND  those values are compacted, or hidden from this user. A new host says so. */
enum cli_exit mirror_turns_read_good(struct mirror_turns *turns, struct cli_caller *caller,
                                     int64_t newest, const int64_t *last_changes,
                                     mirror_turns_reader *read, void *context);

#endif
