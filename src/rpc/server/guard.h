/* The memory guard: a thread that watches what gRPC allocates, and returns free memory. */
#ifndef PHALANX_RPC_SERVER_GUARD_H
#define PHALANX_RPC_SERVER_GUARD_H

#include "os/worker.h"

#include <stddef.h>
#include <stdint.h>

struct rpc__heap {
    size_t resident_bytes;  /* of the process */
    size_t allocated_bytes; /* these two as malloc counts them */
    size_t free_bytes;
};

struct rpc__sample {
    size_t bytes;           /* of memory */
    uint64_t message_bytes; /* received since the start */
    uint64_t cpu_ms;        /* used since the start */
};

/* Recent memory use. It follows the current use, except in periods of growth. Starts zeroed. */
struct rpc__baseline {
    size_t bytes;           /* 0: unknown */
    uint64_t message_bytes; /* received as of that use */
    size_t last_bytes;      /* at the last tick */
    struct rpc__sample period_began;
    unsigned period_ticks;
};

/* Starts zeroed. Only the guard's thread uses the memory measurements. */
struct rpc__guard {
    struct worker worker;
    int statm;                 /* open on /proc/self/statm; -1: nothing can be watched */
    size_t streams_max;        /* of one connection */
    struct rpc__baseline fast; /* each tick is a period */
    struct rpc__baseline slow; /* a period can have many ticks */
    struct rpc__heap trimmed;  /* after the last trim */
    uint64_t trimmed_at_ms;
    uint64_t trim_at_ms;
    uint64_t sweep_at_ms;
    uint64_t seen_shortages;
    unsigned ticks;           /* without fast growth */
    size_t surge_began_bytes; /* growth beyond the ledger at the first mark; 0: there is no surge */
    uint64_t surge_began_message_bytes;
};

/* The guard runs for as long as the server serves requests. */
void rpc__guard_start(struct rpc__guard *guard);
void rpc__guard_stop(struct rpc__guard *guard);
/* Returns the resident memory that is not file-backed. 0: unknown. Any thread. */
size_t rpc__guard_measure(const struct rpc__guard *guard);

/* The guard's decisions, which need no clock. rpc__guard_note() records a tick's sample. It returns
 * the growth of the current period once that exceeds 1 MiB, and 0 until then. A period also ends
 * when memory shrinks, when the process has used a tick of CPU time, and after `ticks_max`.
 * rpc__guard_unexplained() returns the use above the baseline that messages do not explain. */
size_t rpc__guard_note(struct rpc__baseline *baseline, struct rpc__sample now, unsigned ticks_max);
size_t rpc__guard_unexplained(const struct rpc__baseline *baseline, uint64_t message_bytes);
bool rpc__guard_is_worth_a_trim(const struct rpc__heap *trimmed, const struct rpc__heap *now,
                                size_t worth_bytes);
/* Begins or continues a surge, in which memory has grown by `excess_bytes` beyond the ledger.
 * Closes a connection that floods the server. */
void rpc__guard_check_surge(struct rpc__guard *guard, size_t excess_bytes, uint64_t message_bytes);
/* Whether a connection's undelivered traffic is to blame for a lack of memory. */
bool rpc__guard_is_guilty(uint64_t debt_bytes, size_t unexplained_bytes, size_t ledger_bytes);

#endif
