/* A transaction as a flat list of its operations, so that it can pause anywhere. Three passes visit
 * the operations of the branches that are taken. The first two see the state before the transaction
 * and change nothing.
 *
 *   decide   txn_decide.c    evaluates the compares
 *   admit    txn_admit.c     checks the rules that depend on the state, and the budget
 *   execute  txn_execute.c   reads and writes */
#ifndef PHALANX_KV_TXN_PLAN_H
#define PHALANX_KV_TXN_PLAN_H

#include "kv/bookmark.h"
#include "kv/budget.h"
#include "kv/change.h"
#include "kv/range.h"

enum kv_pass { KV_PASS_DECIDE, KV_PASS_ADMIT, KV_PASS_EXECUTE, KV_PASS_DONE };

/* An operation. A nested transaction comes before its own operations. */
struct kv_node {
    const struct kv_op *op;
    struct kv_result *result;
    const struct kv_node *parent;      /* NULL: this is the whole transaction */
    const struct kv_node *earlier_put; /* admitted put: the previously admitted put */
    size_t value_bytes;                /* admitted put: size of the value that it writes */
    bool is_on_success;                /* the node is in its parent's success list */
    bool is_taken;
    bool is_success; /* transaction node: all compares hold */
};

/* How far a pass has come with one operation. Zeros at first. */
struct kv_node_progress {
    /* Decide. */
    size_t compares; /* number of compares that have held so far */
    bool has_keys;   /* the current compare has found keys */
    /* Admit: the items that a range would collect. */
    uint64_t items;
    uint64_t bytes;
    uint64_t first_bytes; /* size of the first `limit` + 1 items */
    uint64_t largest_bytes;
    /* Execute. */
    struct kv_items kept; /* copies, in the plan's memory */
    int64_t count;
    bool has_read; /* a delete has finished reading its previous items */
};

struct kv_plan {
    struct kv_machine *m;
    struct arena *memory;
    struct kv_changes *changes;
    struct kv_op root;
    struct kv_result result;
    struct kv_node *nodes;
    size_t node_count;
    bool may_be_large;
    bool has_budget;
    bool is_read; /* read-only transaction: not logged, and borrows items instead of copying */

    enum kv_pass pass;
    size_t next; /* index of the next node to process */
    struct kv_node_progress progress;
    struct kv_bookmark from; /* where the walk of that node continues */

    enum kv_problem problem;
    struct kv_cost cost;
    const struct kv_node *last_put; /* the most recently admitted put */
    size_t put_count;
    bool has_deletes;
    bool has_free_range;
    /* The plan writes as usual but returns no results. Either it was restored and has no client, or
     * its results would not fit in memory and it is too late to refuse it. */
    bool skips_reads;
};

/* The plan lies in `memory` and borrows `txn`. STATUS_CORRUPT, STATUS_NO_MEMORY. */
enum status kv__plan_new(struct kv_machine *m, struct bytes txn, struct arena *memory,
                         struct kv_plan **ret_plan);
void kv__plan_close(struct kv_plan *plan);

/* The progress of the execute pass: u32 next node, then for each node u8 `is_success`. */
void kv__plan_save(const struct kv_plan *plan, struct wire_writer *w);
void kv__plan_restore(struct kv_plan *plan, struct wire_reader *r);

/* Decides `is_taken` from the node's parent, and returns it. */
bool kv__node_reach(struct kv_node *node);

/* Narrows a walk to its next slice; kv__bookmark_next() on `plan->from` follows the walk. */
void kv__plan_narrow(const struct kv_plan *plan, struct kv_walk *walk);

/* Visits the next slice of a walk. STATUS_BUSY: more slices remain. */
enum status kv__plan_walk(struct kv_plan *plan, struct kv_walk *walk, kv_item_visit *visit,
                          void *context);

/* Adds to the cost. False: the transaction is refused. */
bool kv__plan_charge(struct kv_plan *plan, struct kv_cost cost);

/* Each does a bounded piece of a pass's work on a node. STATUS_BUSY: the node needs another
 * call. */
enum status kv__txn_decide(struct kv_plan *plan, struct kv_node *node);
enum status kv__txn_admit(struct kv_plan *plan, struct kv_node *node);
enum status kv__txn_execute(struct kv_plan *plan, struct kv_node *node);

/* Keys come in ascending order anyway, and a range without an order stops collecting at its
 * limit. */
static inline enum kv_sort_order kv__needed_order(const struct kv_range *range) {
    bool is_natural = range->target == KV_SORT_BY_KEY && range->order == KV_SORT_ASCENDING;
    return is_natural ? KV_SORT_NONE : range->order;
}

#endif
