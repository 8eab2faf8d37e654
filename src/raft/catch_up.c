#include "raft/catch_up.h"

/* A short round may have been a burst that the network buffered, so its pace is extrapolated by
 * this factor at most. */
#define PACE_FACTOR_MAX 8

static uint64_t larger(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* A small round says little about the link, so only a slow round lowers the pace. */
static void end_round(struct raft_catch_up *c, uint64_t now_ms, uint64_t timeout_ms) {
    uint64_t round_ms = now_ms - c->begun_at_ms;
    uint64_t bytes = c->pace_bytes == 0 ? 0 : c->goal_bytes - c->done_bytes;
    uint64_t pace = bytes * timeout_ms / larger(round_ms, timeout_ms / PACE_FACTOR_MAX + 1);
    c->was_slow = round_ms > timeout_ms;
    c->pace_bytes =
        larger(pace, c->was_slow ? CATCH_UP_BYTES_MIN : larger(c->pace_bytes, CATCH_UP_BYTES_MIN));
    c->done_bytes = c->goal_bytes;
    c->goal_index = 0;
}

void raft__catch_up_follow(struct raft_catch_up *c, const struct raft_log *log,
                           raft_index match_index, uint64_t now_ms, uint64_t timeout_ms) {
    if (c->goal_index != 0 && match_index >= c->goal_index)
        end_round(c, now_ms, timeout_ms);
    if (match_index == log->last_index) {
        c->was_slow = false;
        c->done_bytes = log->appended_bytes;
    } else if (c->goal_index == 0) {
        c->goal_index = log->last_index;
        c->goal_bytes = log->appended_bytes;
        c->begun_at_ms = now_ms;
    }
}

bool raft__catch_up_is_done(const struct raft_catch_up *c, const struct raft_log *log,
                            uint64_t now_ms, uint64_t timeout_ms) {
    bool is_late = c->goal_index != 0 && now_ms > c->begun_at_ms + timeout_ms;
    return c->pace_bytes != 0 && !c->was_slow && !is_late &&
           log->appended_bytes - c->done_bytes <= c->pace_bytes;
}
