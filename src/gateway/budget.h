/* Memory for large responses on their way to clients. Pure.
 *
 * A response stays with the gRPC server until its claim is granted, first come, first served. While
 * a claim waits, clients that hold memory and do not read lose theirs: who causes the shortage pays
 * for it. Huge responses have a pool of their own, so that a long list delays no watch event. */
#ifndef PHALANX_GATEWAY_BUDGET_H
#define PHALANX_GATEWAY_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

/* A client that has read nothing for this long is stalled. */
#define GATEWAY__STALL_MS 2000

/* Begins as all zeros. */
struct gateway__claim {
    TAILQ_ENTRY(gateway__claim) link;
    struct gateway__pool *pool; /* NULL: nothing is claimed */
    size_t bytes;
    bool is_granted;
    /* Set by the owner: since when it waits for the client to read more; 0: it does not. */
    uint64_t blocked_at_ms;
};

struct gateway__pool {
    TAILQ_HEAD(gateway__claims, gateway__claim) waiting, granted;
    size_t granted_bytes;
};

struct gateway__budget {
    size_t pool_bytes_max; /* but a claim that is alone is granted at any size */
    void (*on_grant)(struct gateway__claim *claim);
    struct gateway__pool large;
    struct gateway__pool huge;
};

void gateway__budget_init(struct gateway__budget *budget, size_t pool_bytes_max,
                          void (*on_grant)(struct gateway__claim *claim));

/* Whether the claim is granted. If not, it waits; asking again keeps its place and its size. */
bool gateway__budget_claim(struct gateway__budget *budget, struct gateway__claim *claim,
                           size_t bytes);
/* For a claim in any state. */
void gateway__budget_release(struct gateway__budget *budget, struct gateway__claim *claim);

/* The claim of a stalled client that keeps others waiting, or NULL. */
struct gateway__claim *gateway__budget_find_stalled(const struct gateway__budget *budget,
                                                    uint64_t now_ms);

#endif
