/* Large responses and request bodies, as they wait for memory in the ledger. Pure.
 *
 * A response stays with the gRPC server until its claim is granted, and a body with its client;
 * clients take turns. While memory is short, clients that hold some and have stalled lose it: who
 * causes the shortage pays. Lists have a class of their own, so that they delay no watch event. */
#ifndef PHALANX_GATEWAY_BUDGET_H
#define PHALANX_GATEWAY_BUDGET_H

#include "admission/queue.h"

/* A client that has read nothing for this long is stalled. */
#define GATEWAY__STALL_MS 2000

enum gateway__pool_kind { GATEWAY__PAGES, GATEWAY__LISTS, GATEWAY__UPLOADS };
#define GATEWAY__POOLS 3

/* Begins as all zeros, but for `entry.client`. */
struct gateway__claim {
    struct admission_entry entry;
    TAILQ_ENTRY(gateway__claim) link; /* once it is granted */
    struct gateway__pool *pool;       /* NULL: nothing is claimed */
    size_t bytes;
    bool is_granted;
    uint64_t claimed_at_ms;
    /* Set by the owner: since when it waits for the client; 0: it does not. */
    uint64_t blocked_at_ms;
};

struct gateway__pool {
    enum admission_class class;
    struct admission_queue waiting;
    TAILQ_HEAD(, gateway__claim) granted;
    uint64_t seen_shortages;
};

struct gateway__budget {
    struct admission *admission;
    void (*on_grant)(struct gateway__claim *claim);
    struct gateway__pool pools[GATEWAY__POOLS];
};

void gateway__budget_init(struct gateway__budget *budget, struct admission *admission,
                          void (*on_grant)(struct gateway__claim *claim));

/* Whether the claim is granted. If not, it waits; asking again keeps its place and its size. */
bool gateway__budget_claim(struct gateway__budget *budget, struct gateway__claim *claim,
                           size_t bytes, enum gateway__pool_kind kind, uint64_t now_ms);
/* Corrects a granted claim to what it really holds. */
void gateway__budget_resize(struct gateway__budget *budget, struct gateway__claim *claim,
                            size_t bytes);
/* For a claim in any state. */
void gateway__budget_release(struct gateway__budget *budget, struct gateway__claim *claim);

/* Grants what fits. Other threads free memory too, so repeat it soon while it returns true: claims
 * still wait. */
bool gateway__budget_run(struct gateway__budget *budget, uint64_t now_ms);

/* The claim of a stalled client that keeps others waiting, or NULL. */
struct gateway__claim *gateway__budget_find_stalled(struct gateway__budget *budget,
                                                    uint64_t now_ms);

#endif
