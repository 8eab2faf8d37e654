/* Clients that hold leases: they attach keys, renew, detach, let go. What a holder was told gives
 * it a claim: until then its keys must be there.
 *
 * A patient holder acts like a program beside one node. It only renews its lease, at that node, and
 * waits for each response for as long as a server lets it. */
#ifndef PHALANX_SIM_HOLDER_H
#define PHALANX_SIM_HOLDER_H

#include "sim/revisions.h"

#define SIM_LEASES_MAX ((size_t)512)

struct sim_lease {
    uint64_t claimed_until_us; /* 0: no claim */
    bool is_revoked;           /* or perhaps */
};

struct sim_holder {
    struct sim *sim;
    size_t number;
    struct sim_random random;
    size_t node;       /* where it asks next */
    int64_t lease;     /* 0: none */
    uint64_t question; /* its number: answers to earlier ones come too late */
    uint64_t asked_us;
    uint64_t renewing_since_us;  /* the first try of a patient holder's renewal; 0: none is open */
    enum kv_operation operation; /* asked for */
};

void sim_holder_open(struct sim_holder *holder, struct sim *sim, size_t number);
void sim_holder_start(struct sim_holder *holder);

/* Hours have passed for everybody: nobody has a claim any more. */
void sim_leases_forget(struct sim *sim);

/* Keys that were deleted at a new revision had leases, which were not ended too early; and all keys
 * of those are gone. */
void sim_check_leased(struct sim *sim, int64_t revision);

#endif
