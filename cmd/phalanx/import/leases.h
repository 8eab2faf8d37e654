/* The leases that a copy of a store takes along: granted again under their own numbers, and kept
 * alive while the copy goes on. */
#ifndef PHALANX_CLI_LEASES_H
#define PHALANX_CLI_LEASES_H

#include "phalanx/client/caller.h"

struct cli_lease_entry {
    int64_t id;
    int64_t ttl_s;
    uint64_t renew_at_ms;
    int64_t ended_at; /* revision of the source where it was missed first; 0: it is there */
    bool is_held;     /* else the cluster may have it, but it is not renewed */
};

struct cli_leases {
    struct cli_caller *caller;
    const char *command;
    struct cli_lease_entry *list; /* by number */
    size_t count;
    size_t capacity;
    uint64_t look_at_ms; /* none is due before */
    bool has_lost;       /* one had ended before it was renewed, and its keys are gone */
};

/* Learns which leases the servers have. Borrows the caller. As cli_caller_etcd(). */
enum cli_exit cli_leases_init(struct cli_leases *leases, struct cli_caller *caller,
                              const char *command);
void cli_leases_close(struct cli_leases *leases);

bool cli_leases_holds(const struct cli_leases *leases, int64_t id);
size_t cli_leases_held(const struct cli_leases *leases); /* how many */
/* Grant a lease, unless there is one of that number, and keep it alive from now on. */
enum cli_exit cli_leases_hold(struct cli_leases *leases, int64_t id, int64_t ttl_s);
/* The source has these leases at `revision`; their order changes. Revoke those that are held and
 * not among them, once the cluster has the changes up to the revision `level` that deleted their
 * keys. */
enum cli_exit cli_leases_end_others(struct cli_leases *leases, int64_t *ids, size_t count,
                                    int64_t revision, int64_t level);
/* Renew those that have lived a third of their time. Costs nothing while there are none.
 * A renewal that fails stays due. */
enum cli_exit cli_leases_renew(struct cli_leases *leases);
/* As cli_leases_renew(), but also finds lost leases whose renewal is not due yet. */
enum cli_exit cli_leases_check(struct cli_leases *leases);

#endif
