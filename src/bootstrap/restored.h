/* How a node that was restored from a snapshot gets its cluster. Pure.
 *
 * Operators restore either every member or only one, and start them with the same settings in both
 * cases. So the node decides by what it sees:
 *
 *  - All expected nodes have restored the same state: they bootstrap together.
 *  - A node has restored another state, or most run another cluster: it waits for the operator.
 *  - Otherwise the restored node with the first name starts alone, and the others join it.
 *
 * With fixed names, a node waits for all earlier names, unless it sees blank nodes and no others.
 * So if every member is restored, no partition makes two of them start alone. With discovery it can
 * only compare itself with the nodes that it has found. */
#ifndef PHALANX_BOOTSTRAP_RESTORED_H
#define PHALANX_BOOTSTRAP_RESTORED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How long the first node waits for the others: with fixed names, and with discovery. */
#define RESTORED_WAIT_MS 5000
#define RESTORED_DISCOVERY_WAIT_MS 10000

enum restored_kind {
    RESTORED_UNSEEN,
    RESTORED_BLANK,
    RESTORED_SAME,      /* has restored the same state */
    RESTORED_DIFFERENT, /* has restored another one */
    RESTORED_FOREIGN,   /* belongs to a cluster that does not wait for restored nodes */
    RESTORED_KINDS,
};

struct restored_node {
    const char *name;
    enum restored_kind kind;
};

struct restored_view {
    const char *name;                   /* of this node */
    const struct restored_node *others; /* all that PEERS names, or all that were discovered */
    size_t other_count;
    bool has_names;
    bool needs_seed; /* it cannot discover running nodes until a seed responds */
    size_t expect;   /* this node included */
    uint64_t waited_ms;
};

enum restored_action { RESTORED_WAIT, RESTORED_REFUSE, RESTORED_START_ALONE };

struct restored_verdict {
    enum restored_action action;
    const struct restored_node *cause; /* of a refusal; or an earlier node to wait for; or NULL */
};

struct restored_verdict restored_decide(const struct restored_view *view);

#endif
