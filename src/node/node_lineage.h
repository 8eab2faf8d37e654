/* How the clusters in one backup archive descend from each other. src/backup stores these facts,
 * and src/lifecycle decides by them. docs/internals/restore.md has the rules. */
#ifndef PHALANX_NODE_LINEAGE_H
#define PHALANX_NODE_LINEAGE_H

#include "base/bounds.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What a cluster was restored from. */
struct node_source {
    uint64_t cluster_id; /* 0: it was not restored, or the source is not known */
    int64_t revision;    /* before the bump */
    uint64_t seal;       /* the rank of the seal that an automatic restore wrote; 0: by hand */
};

/* The last signs of life of a cluster in the archive. */
struct node_activity {
    uint64_t cluster_id;
    int64_t revision;   /* the highest archived revision */
    uint64_t heartbeat; /* a hash of the heartbeat object; 0: there is none */
};

enum node_label_kind {
    NODE_LABEL_UNKNOWN,
    NODE_LABEL_DERIVED, /* from PEERS or DISCOVERY_DNS, so it changes with them */
    NODE_LABEL_SET,     /* by an operator, in CLUSTER */
};

/* What a cluster states about itself. */
struct node_facts {
    enum node_label_kind label_kind;
    uint64_t label; /* a hash */
    size_t voter_count;
    struct node_source source;
    /* For a cluster that was restored by hand: the cluster that an automatic restore would have
     * chosen when this one first saw the archive. Its ID is 0 if there was none. */
    bool has_predecessor;
    struct node_activity predecessor;
    struct node_activity source_then; /* the source (usually the predecessor) at that time */
    bool has_outlived;                /* it has accepted writes while its predecessor was silent */
    bool has_had_base;
    bool is_silent_when_idle; /* without BACKUP_RESTORE=auto: rare heartbeats, none before 2.5 */
    uint64_t heartbeat_ms;    /* its BACKUP_HEARTBEAT_MS; 0 before 2.5 */
};

/* One cluster's folder. */
struct node_archived {
    struct node_activity activity;
    uint64_t last_index;
    uint64_t seal;           /* the highest rank among seals not withdrawn; 0: none */
    uint64_t sealed_at_ms;   /* since 1970, by the clock of that seal's writer; 0 before 2.5 */
    bool is_overruled;       /* the seal with which this cluster was restored has been withdrawn */
    bool may_fail_over;      /* `phalanx backup failover` was run, and it has been silent since */
    bool is_heartbeat_valid; /* the heartbeat object exists and can be decoded */
    bool has_data;           /* a base, a part of one, or a segment */
    bool is_complete;        /* a base has all its parts */
    bool has_facts;          /* false for 2.2 and 2.3: at most the label is known then */
    struct node_facts facts;
};

struct node_seal {
    uint64_t cluster_id; /* 0: none */
    uint64_t rank;       /* a later restore of that cluster has a higher one */
};

enum node_scope {
    NODE_SCOPE_NOTHING,
    NODE_SCOPE_SEALS, /* only what concerns the seals of the visitor's cluster and of its source */
    NODE_SCOPE_ALL,
};

/* What a node writes to and reads from the archive in one visit, in this order. */
struct node_visit {
    uint64_t cluster_id; /* the visiting node's cluster; 0: none */
    struct node_source source;
    struct node_seal withdrawn;
    struct node_seal written;
    bool writes_heartbeat;
    enum node_scope scope; /* what the node reads */
};

enum node_writes {
    NODE_WRITES_OPEN,
    NODE_WRITES_HELD,     /* until a converted cluster has its voters */
    NODE_WRITES_CHECKING, /* for a bounded time, while the node looks for a seal */
    NODE_WRITES_SEALED,   /* an automatic restore has replaced this cluster */
};

/* For refused requests. Findings and /ready add advice that depends on the case. */
#define NODE_SEALED_TEXT "this cluster is sealed by an automatic restore, and accepts no writes"
#define NODE_SEAL_TEXT_BYTES ((size_t)256)

/* The last automatic restore in the history of a state. Times are since 1970; zeros: none. */
struct node_restore {
    uint64_t done_at_ms;
    uint64_t point_at_ms; /* the time of the last restored entry */
    int64_t revision;     /* its revision, before the bump */
};

/* The states of an automatic restore on which a script may act. */
enum node_restoring {
    NODE_RESTORING_NONE,
    NODE_RESTORING_AWAITS_FAILOVER, /* it begins with `phalanx backup failover` */
    NODE_RESTORING_REPLAYS,
    NODE_RESTORING_LACKS_SPACE, /* the last replay has failed on a full disk */
};

/* What a running node has found out. IDs are 0 where there is no such cluster. */
struct node_lineage {
    bool is_removed; /* from its cluster, and not added again */
    enum node_restoring restoring;
    uint64_t restoring_id; /* the cluster in the archive to which that state refers */
    bool is_sealed;
    char seal_text[NODE_SEAL_TEXT_BYTES]; /* NODE_SEALED_TEXT and advice; empty: not sealed */
    bool is_unchecked;     /* the node serves, but could not look for a seal since it started */
    uint64_t rival_id;     /* another cluster that writes to this archive with the same label */
    uint64_t candidate_id; /* another cluster that an automatic restore would or might choose */
    /* An older cluster in the archive, if this one started empty instead of restoring it. */
    uint64_t replaced_id;
    int64_t replaced_revision;
    bool has_other_label; /* that is why BACKUP_RESTORE=auto did not restore the older cluster */
    bool may_lack_volume; /* the node has replaced its former self, on the system disk */
    size_t
        voters_configured; /* expected count while a cluster that began alone has fewer, else 0 */
    struct node_restore restore;
    size_t voters_expected;        /* target count while a restored cluster lacks voters, else 0 */
    char outsider[NAME_BYTES_MAX]; /* a connected non-voter while voters are missing; empty: none */
};

#endif
