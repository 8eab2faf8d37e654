/* Leases, for the commands that need one of their own. */
#ifndef PHALANX_CLI_LEASE_REQUESTS_H
#define PHALANX_CLI_LEASE_REQUESTS_H

#include "phalanx/client/caller.h"

/* The response has the lease, and the time granted, which may be longer. A request that was lost is
 * repeated: a lease that nobody knows runs out. */
enum cli_exit cli_lease_grant(struct cli_caller *caller, const char *command, int64_t ttl_s,
                              struct kv_response *ret_response);

/* Its keys go with it. */
enum cli_exit cli_lease_revoke(struct cli_caller *caller, const char *command, int64_t lease);

/* CLI_EXIT_NOT_FOUND, without a line: there is no such lease any more. */
enum cli_exit cli_lease_renew(struct cli_caller *caller, const char *command, int64_t lease,
                              int64_t *ret_ttl_s);

#endif
