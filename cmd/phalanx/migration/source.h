/* The running cluster that an import reads. Every linearizable response must come from the cluster
 * that the import began with, and must not be older than what the import has seen. Otherwise the
 * source was replaced, restored or emptied, and the request fails with CLI_EXIT_ERROR. An emptied
 * etcd keeps its cluster ID, so both checks are needed.
 *
 * All functions that send requests also fail as cli_caller_etcd(). */
#ifndef PHALANX_CLI_SOURCE_H
#define PHALANX_CLI_SOURCE_H

#include "phalanx/client/pager.h"
#include "phalanx/migration/copy.h"

struct cli_source {
    struct cli_caller *reader; /* for its pages and its changes */
    struct cli_caller *asker;  /* for all else, while a page or a change is borrowed */
    struct cli_pager pager;
    uint64_t cluster_id; /* 0: not known yet */
    int64_t revision;    /* the highest that it has reported */
};

/* False: the flags are invalid, and a line on stderr says why. To be closed in any case. */
bool cli_source_init(struct cli_source *source, const struct cli_caller *target,
                     const struct cli_flags *flags);
void cli_source_close(struct cli_source *source);

/* Makes `revision` include every write that the source has acknowledged. A partitioned member
 * fails this, although it still serves watches and lists leases. */
enum cli_exit cli_source_find_revision(struct cli_source *source);
/* A cheaper check that the source is the same. `revision` may stay behind. */
enum cli_exit cli_source_check(struct cli_source *source);
/* As cli_source_find_revision(), but in one attempt at this server. False: the source is not the
 * same. If the server does not respond, the result is true, and the outcome says why. */
bool cli_source_check_server(struct cli_source *source, struct rpc_client *client,
                             uint64_t timeout_ms, struct rpc_outcome *ret_outcome);

/* Begins to read all keys at a revision; 0: at the newest. The rest is as cli_pager_next(). */
void cli_source_rewind(struct cli_source *source, int64_t revision);
struct cli_copy_status cli_source_next(struct cli_source *source, const struct kv_item **ret_item);

/* ---- source_leases.c ------------------------------------------------------------------------- */

/* Holds all leases of the source on the target, and notes in `ended_at` which ones have ended. */
enum cli_exit cli_source_sync_leases(struct cli_source *source, struct cli_leases *leases);
/* Holds the leases that these changes, or this item, need on the target. */
enum cli_exit cli_source_carry_event_leases(struct cli_source *source, struct cli_leases *leases,
                                            const struct kv_event *events, size_t count);
enum cli_exit cli_source_carry_item_lease(struct cli_source *source, struct cli_leases *leases,
                                          const struct kv_item *item);
enum cli_exit cli_source_has_lease_ended(struct cli_source *source, int64_t id,
                                         bool *ret_has_ended);

#endif
