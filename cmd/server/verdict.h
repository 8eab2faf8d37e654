/* The file `diverged` in the data directory exists while a majority contradicts this member.
 * Without it, a restarted member would serve its wrong data until the next comparison. It names
 * the member, so it does not apply after a rejoin or a restore, which create a new identity. */
#ifndef PHALANX_SERVER_VERDICT_H
#define PHALANX_SERVER_VERDICT_H

#include "raft/raft.h"

/* The index at which this member was found to differ; 0: it was not. Removes any other verdict. */
raft_index verdict_load(const char *data_dir, raft_id member);

/* An `index` of 0 removes the verdict. It waits for the disk, and only logs a failure. */
void verdict_save(const char *data_dir, raft_id member, raft_index index);

#endif
