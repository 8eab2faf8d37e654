/* Follows the hosts after the writes of `phalanx dashboard -edit`, with the code of -wait. The
 * state lasts from before a write, so that a host that the write brings down is missed. */
#ifndef PHALANX_CLI_DASHBOARD_ROLLOUTS_H
#define PHALANX_CLI_DASHBOARD_ROLLOUTS_H

#include "phalanx/monitoring/dashboard_writes.h"
#include "phalanx/shared/rollout/writes.h"

/* Each open page follows its last write. One more is for the write in progress. */
constexpr size_t CLI_ROLLOUTS_MAX = 8 + 1;

/* One write. Its keys may lie in different folders, so each key or folder is followed by itself. */
struct cli_followed_write {
    struct rollout_writes *parts[CLI_PAGE_WRITES_MAX];
    size_t count;
    int64_t revision; /* 0: it is in progress */
};

/* It starts zeroed. */
struct cli_rollouts {
    struct cli_followed_write ring[CLI_ROLLOUTS_MAX];
    size_t next; /* the write in progress */
};

/* Call it just before a write, for each of its keys or for their folder. It fails only in an
 * outage, as cli_caller_etcd(). After any other failure, such as a denial, that part is not
 * followed. */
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
 *     hosts          those that have not loaded it, or have left since: name, state, phrase, and
 *                    either the output of their commands or a remark; names may repeat
 *     left_out       a folder whose programs do not get the keys; optional
 *     problem        why the reports could not be read; optional */
void cli_rollouts_print(struct cli_rollouts *rollouts, int64_t revision, struct text_writer *w);

void cli_rollouts_close(struct cli_rollouts *rollouts);

#endif
