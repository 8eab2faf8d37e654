/* Follows the hosts after the writes of `phalanx dashboard -edit`, with the code of -wait. The
 * state lasts from before a write, so that a host that the write brings down is missed. */
#ifndef PHALANX_CLI_DASHBOARD_ROLLOUTS_H
#define PHALANX_CLI_DASHBOARD_ROLLOUTS_H

#include "phalanx/shared/folder/commit.h"
#include "phalanx/shared/rollout/writes.h"

/* Each open page follows its last write. One more is for the write in progress. */
constexpr size_t CLI_ROLLOUTS_MAX = 8 + 1;

/* It starts zeroed, and must stay at its address. */
struct cli_rollouts {
    struct rollout_writes ring[CLI_ROLLOUTS_MAX];
    size_t next;
    bool has_begun; /* the write in progress */
};

/* Call it just before a write of a key, or of keys in a folder. It fails only in an outage, as
 * cli_caller_etcd(). After any other failure, such as a denial, the write is not followed. */
enum cli_exit cli_rollouts_begin(struct cli_rollouts *rollouts, struct cli_caller *caller,
                                 const char *command, struct bytes name, bool is_key,
                                 size_t readable_len);

/* Call it after each write, with no keys if nothing is known to be written. */
void cli_rollouts_end(struct cli_rollouts *rollouts, const struct cli_write *writes, size_t count,
                      int64_t revision);

/* Reads the reports, and prints as JSON how far the write of that revision has come:
 *
 *     outcome        open, failing, failed or loaded, as in judgment.h; overwritten or
 *                    other_cluster, as in rollout.h; or unknown if the write is not followed
 *     total, loaded  numbers of hosts
 *     hosts          those that have not loaded it: name, state, phrase and output
 *     left_out       a folder whose programs do not get the keys; optional
 *     problem        why the reports could not be read; optional */
void cli_rollouts_print(struct cli_rollouts *rollouts, int64_t revision, struct text_writer *w);

void cli_rollouts_close(struct cli_rollouts *rollouts);

#endif
