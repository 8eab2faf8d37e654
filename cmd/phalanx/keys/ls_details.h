/* What `ls -l` adds to the keys of a page: their remaining TTLs, and who changed them. */
#ifndef PHALANX_CLI_LS_DETAILS_H
#define PHALANX_CLI_LS_DETAILS_H

#include "phalanx/client/listing.h"

struct cli_details {
    int64_t lease;           /* 0: none */
    int64_t ttl_s;           /* with a lease */
    struct kv_origin origin; /* of the key's last change */
};

/* Returns one element for each entry, with a few requests for all of them. Those of
 * folders stay zeroed. The results borrow from `memory`. Returns as cli_caller_kv(). */
enum cli_exit cli_details_read(struct cli_caller *caller, const struct cli_entry *entries,
                               size_t count, struct arena *memory,
                               struct cli_details **ret_details);

#endif
