/* Finds what remains of the leases of an export's keys, a page at a time. */
#ifndef PHALANX_CLI_TTLS_H
#define PHALANX_CLI_TTLS_H

#include "phalanx/client/lease_calls.h"

/* The caller sets the first two fields, and zeroes the others. */
struct cli_ttls {
    const struct cli_caller *reader; /* of the pages, which a request of it would replace */
    const struct cli_flags *flags;
    struct cli_caller *asker;    /* NULL until a key has a lease */
    bool is_gentle;              /* as in struct cli_lease_calls */
    struct cli_lease_call *list; /* sorted by ID */
    size_t count;
};

void cli_ttls_close(struct cli_ttls *ttls);

/* Fails as cli_caller_etcd(). */
enum cli_exit cli_ttls_read(struct cli_ttls *ttls, const struct kv_result *page);

/* The remaining seconds of a lease of the last page. 0: it has ended, or `lease` is 0. */
int64_t cli_ttls_find(const struct cli_ttls *ttls, int64_t lease);

#endif
