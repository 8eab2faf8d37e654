/* One operation on many leases, in few round trips. */
#ifndef PHALANX_CLI_LEASE_CALLS_H
#define PHALANX_CLI_LEASE_CALLS_H

#include "phalanx/client/caller.h"

/* The most calls in flight. They share one timeout, so a small server must finish them in it. */
#define CLI_LEASE_CALLS_MAX ((size_t)500)

struct cli_lease_call {
    int64_t id;
    /* The TTL to grant. Afterward, it is the lease's full TTL, or 0 if the server has no such
     * lease. It is also 0 after a grant of a lease that existed. */
    int64_t ttl_s;
    int64_t remaining_s; /* after a read of a lease that exists; at least 1 */
    bool may_exist;      /* a grant succeeds if the lease exists */
    bool is_done;        /* the server has responded */
};

struct cli_lease_calls {
    enum kv_operation operation; /* KV_LEASE_GRANT, _RENEW, _READ or _REVOKE */
    bool is_gentle;              /* few are in flight, for an etcd that serves other clients */
    size_t count;
    struct cli_lease_call list[CLI_LEASE_CALLS_MAX];
};

/* Repeats each call until it is done. Fails as cli_caller_etcd(); some calls may then be done. */
enum cli_exit cli_lease_calls_run(struct cli_lease_calls *calls, struct cli_caller *caller,
                                  const char *command);

#endif
