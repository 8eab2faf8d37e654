/* Whether a peer has caught up: the one measure for promotion, leadership transfer, the autopilot
 * and leader placement. A peer has caught up if commits would wait for it no longer than an
 * election timeout.
 *
 * "The replication of entries to the new server is split into rounds. Each round replicates all the
 * log entries present in the leader's log at the start of the round." (thesis 4.2.1) The first
 * round covers a log or a snapshot of unknown size, so it must be complete. After it, neither the
 * last round nor the current one may take longer than the timeout. Time alone would miss a burst
 * that was only just appended, so the bytes that the peer lacks must also fit the pace that it has
 * shown. */
#ifndef PHALANX_RAFT_CATCH_UP_H
#define PHALANX_RAFT_CATCH_UP_H

#include "raft/log.h"

/* Every peer is assumed to receive at least this much within an election timeout. */
#define CATCH_UP_BYTES_MIN ((uint64_t)(1536 * KIB))

/* Positions in bytes are values of raft_log.appended_bytes. */
struct raft_catch_up {
    raft_index goal_index; /* the current round's last entry; 0: the peer has the whole log */
    uint64_t goal_bytes;
    uint64_t begun_at_ms;
    uint64_t done_bytes; /* the goal of the last complete round */
    uint64_t pace_bytes; /* bytes the peer receives per election timeout; 0: no complete round */
    bool was_slow;       /* the last round exceeded the timeout, and the peer still lags */
};

/* Call it before appends are sent, and when the peer acknowledges entries. */
void raft__catch_up_follow(struct raft_catch_up *c, const struct raft_log *log,
                           raft_index match_index, uint64_t now_ms, uint64_t timeout_ms);

bool raft__catch_up_is_done(const struct raft_catch_up *c, const struct raft_log *log,
                            uint64_t now_ms, uint64_t timeout_ms);

#endif
