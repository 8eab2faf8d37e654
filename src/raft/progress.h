/* What a leader knows of one peer (thesis 10.2.1: pipelining).
 *
 *     PROBE ------ an answer matches -----> REPLICATE
 *       ^  ^------- refused -------------------+ |
 *       |                                        | the log was cut past what it needs
 *       +-- transfer ended -- SNAPSHOT <---------+
 *
 * PROBE      one append at a time, to find where the two logs meet.
 * REPLICATE  `next_index` runs ahead of `match_index`, as far as the window allows.
 * SNAPSHOT   no appends until the snapshot's transfer has ended. */
#ifndef PHALANX_RAFT_PROGRESS_H
#define PHALANX_RAFT_PROGRESS_H

#include "raft/catch_up.h"
#include "raft/raft.h"

/* The most appends in flight to one peer: enough for some thousand a second at a latency of 300
 * ms. */
#define WINDOW_MESSAGES_MAX ((size_t)256)
#define WINDOW_BYTES_MAX (8 * MIB)

struct raft_in_flight {
    raft_index last_index;
    size_t bytes;
};

/* Appends that stay unacknowledged (stall.c). */
struct raft_stall {
    uint64_t watched_at_ms;
    raft_index match_index; /* at that time */
    uint64_t waited_ms;     /* since the last acknowledgment, while the peer answered heartbeats */
    unsigned loss_count;    /* checks that the peer refused since then */
};

/* How promptly a peer answers heartbeat rounds (nearest.c). One round at a time is timed. */
struct raft_trip {
    uint64_t sent_round; /* the newest that it was sent */
    uint64_t sent_at_ms;
    uint64_t timed_round; /* 0: it has answered all */
    uint64_t timed_at_ms; /* when that round was sent to it */
    uint64_t last_ms;
    uint64_t usual_ms;
    bool is_measured; /* these two are known */
    bool is_late;     /* with its response to `timed_round` */
};

struct raft_progress {
    raft_id id;
    enum raft_progress_state state;
    raft_index match_index;
    raft_index next_index;
    bool is_probing;              /* a probe is in flight */
    uint64_t acked_ms;            /* when the leader last heard it in this term; 0: not yet */
    uint64_t acked_round;         /* the newest heartbeat round it answered */
    uint64_t round_sent_ms;       /* when that round was sent */
    uint64_t election_timeout_ms; /* as the peer declared it */
    struct raft_fitness fitness;  /* as the peer last reported it */
    bool is_inherited;            /* it was a member when this leader was elected */
    bool is_lost;                 /* the connection broke, and the leader heard nothing since */
    bool is_checked;              /* a check follows the appends in flight */
    struct raft_trip trip;
    struct raft_stall stall;
    struct raft_catch_up catch_up;
    /* A ring, oldest first; a probe is the only one. */
    struct raft_in_flight window[WINDOW_MESSAGES_MAX];
    size_t window_first;
    size_t window_count;
    size_t window_bytes;
};

void raft__progress_init(struct raft_progress *progress, raft_id id, raft_index next_index);
void raft__progress_to_probe(struct raft_progress *progress, raft_index next_index);
void raft__progress_to_snapshot(struct raft_progress *progress);

bool raft__progress_may_send(const struct raft_progress *progress);

/* The last entry in flight. The window must not be empty. */
raft_index raft__progress_last_sent(const struct raft_progress *progress);

/* An append up to last_index, with `bytes` of payload, was sent. */
void raft__progress_sent(struct raft_progress *progress, raft_index last_index, size_t bytes);

/* What was sent as an append up to `planned` ended at last_index, with `bytes`. Appends after it
 * are not in flight if it was cut short. */
void raft__progress_held(struct raft_progress *progress, raft_index planned, raft_index last_index,
                         size_t bytes);

/* The peer holds everything up to `index`. */
void raft__progress_matched(struct raft_progress *progress, raft_index index);

void raft__progress_check(const struct raft_progress *progress);

#endif
