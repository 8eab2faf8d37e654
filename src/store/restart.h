/* How a start uses what it finds on the disk. The server and the simulator both call this. */
#ifndef PHALANX_STORE_RESTART_H
#define PHALANX_STORE_RESTART_H

#include "store/store.h"

/* The settings of the Raft engine that do not depend on the disk. */
struct restart_timing {
    uint64_t election_timeout_ms;
    uint64_t heartbeat_ms;
    bool has_lease_reads;
    uint64_t now_ms;
};

/* Make `timeout_ms` durable, so that this node may announce it as its election timeout. Other
 * nodes' leases rely on every timeout that it ever announced: after a start it must neither
 * campaign nor vote for the longest of them. `ret_declared_ms` is the longest one announced before
 * this start; 0: the node belonged to no cluster, so it announced none. STATUS_CORRUPT, and as for
 * store_log_write(). */
enum status restart_declare(struct store_log *log, const struct kv_identity *identity,
                            uint64_t timeout_ms, uint64_t *ret_declared_ms);

/* The Raft engine's configuration. It borrows `runs`. */
struct raft_config restart_config(const struct store_log_summary *log, const struct kv_meta *state,
                                  const struct raft_term_run *runs, size_t run_count,
                                  uint64_t declared_ms, const struct restart_timing *timing);

#endif
