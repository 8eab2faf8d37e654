/* The leases that an import carries to its target. It grants them there with their own IDs, and
 * renews them until it exits. All functions that send requests fail as cli_caller_etcd(). */
#ifndef PHALANX_CLI_LEASES_H
#define PHALANX_CLI_LEASES_H

#include "phalanx/client/lease_calls.h"

/*   FOUND -- cli_leases_hold() --> HELD -- a renewal fails --> LOST
 *     ^                                                          |
 *     +----------------- cli_leases_release_lost() --------------+ */
enum cli_lease_state {
    CLI_LEASE_FOUND, /* the target may have it, but the import does not carry it */
    CLI_LEASE_HELD,  /* the import renews it */
    CLI_LEASE_LOST,  /* it has expired or was revoked on the target, and its keys are gone */
};

struct cli_lease_entry {
    int64_t id;
    enum cli_lease_state state;
    uint64_t ttl_ms;
    uint64_t renewed_at_ms; /* when the request was sent; 0: a renewal is due */
    int64_t ended_at;       /* the source no longer had it at this revision; 0: it has it */
};

struct cli_leases {
    struct cli_caller *caller;
    const char *command;
    struct cli_lease_entry *list; /* sorted by ID */
    size_t count;
    size_t capacity;
    size_t lost_count;
    uint64_t renew_at_ms; /* no renewal is due before */
};

/* Lists the target's leases. Borrows the caller. */
enum cli_exit cli_leases_init(struct cli_leases *leases, struct cli_caller *caller,
                              const char *command);
void cli_leases_close(struct cli_leases *leases);

/* NULL: the lease is unknown. The entry is valid until a lease is held or revoked. */
struct cli_lease_entry *cli_leases_find(const struct cli_leases *leases, int64_t id);
/* Whether the lease is held or lost. A key is copied without any other lease. */
bool cli_leases_carries(const struct cli_leases *leases, int64_t id);
size_t cli_leases_held(const struct cli_leases *leases); /* how many */

/* Grants the leases with these IDs and TTLs, unless they are carried or their TTL is 0. */
enum cli_exit cli_leases_hold(struct cli_leases *leases, const struct cli_lease_calls *wanted);
/* Revokes the leases that had ended in the source by this revision. */
enum cli_exit cli_leases_revoke_ended(struct cli_leases *leases, int64_t revision);
/* Before a copy that grants the lost leases again, and brings back their keys. */
void cli_leases_release_lost(struct cli_leases *leases);

/* Sends nothing until a lease has used a third of its TTL, so call it between any two requests. */
enum cli_exit cli_leases_renew(struct cli_leases *leases);
/* Renews every held lease now, which finds all that are lost. */
enum cli_exit cli_leases_renew_all(struct cli_leases *leases);

#endif
