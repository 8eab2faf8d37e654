/* A node's own status. The loop publishes a plain copy, at most once per step of the replica. The
 * gRPC and debug modules read that copy without asking the loop. It holds only facts:
 * health/health.h decides what follows from them. */
#ifndef PHALANX_NODE_STATUS_H
#define PHALANX_NODE_STATUS_H

#include "base/bounds.h"
#include "node/node_comparison.h"
#include "node/node_lineage.h"

#include <stdbool.h>
#include <stdint.h>

/* The state of a node in gossip. Raft does not depend on it. */
enum node_gossip_state { NODE_ALIVE, NODE_SUSPECT, NODE_DEAD, NODE_LEFT };
const char *node_gossip_name(enum node_gossip_state state);

enum node_role { NODE_FOLLOWER, NODE_CANDIDATE, NODE_LEADER, NODE_LEARNER };
const char *node_role_name(enum node_role role);

const char *node_restoring_name(enum node_restoring restoring);

#define NODE_REMOVED_TEXT "this member was removed from its cluster: use another member"

/* Who watches for changes on this node. */
struct node_watches {
    uint64_t streams;
    uint64_t watchers;
    uint64_t behind;       /* of the watchers: not yet sent everything */
    uint64_t events_total; /* sent since the start */
};

/* A member's space, as its digest reports it. */
enum node_space {
    NODE_SPACE_LEFT = 0,
    NODE_SPACE_FULL = 1,
    NODE_SPACE_NEEDS_COMPACTION = 2,
};

/* Why a node does not defragment its state, although that would free space below its quota. */
enum node_defragment_obstacle {
    NODE_DEFRAGMENT_UNHINDERED, /* or none is due */
    NODE_DEFRAGMENT_OFF,
    NODE_DEFRAGMENT_NO_SPACE, /* on the disk, for the copy */
    NODE_DEFRAGMENT_FAILED,   /* the last attempt did, and the next one waits */
};

struct node_status {
    char name[NAME_BYTES_MAX]; /* NODE_ID */
    uint64_t identity;
    /* In etcd's API: the IDs of this node and of the leader (0: not known), and whether this node
     * was added as a learner and is still one. */
    uint64_t member_id;
    uint64_t leader_member_id;
    bool is_etcd_learner;
    bool is_promoting; /* its own promotion to a voter is not committed yet */
    uint64_t cluster_id;
    enum node_role role;
    uint64_t term;
    bool is_transfer_term;            /* a leadership transfer began it */
    uint64_t leader;                  /* its identity; 0: none known */
    char leader_name[NAME_BYTES_MAX]; /* empty: none known */
    char leader_address[ADDRESS_BYTES_MAX];
    uint32_t voter_count;   /* in the newest configuration of its log; both 0: none yet */
    uint32_t learner_count; /* with those whose promotion is in progress */
    uint64_t first_index;   /* first entry kept in the log */
    uint64_t last_index;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t flushed_index;   /* the state on the disk contains all entries up to here */
    uint64_t setting_index;   /* the last change of the cluster's settings; 0: not in this run */
    uint64_t confirmed_token; /* of the last read for which a quorum confirmed this leader */
    int64_t revision;
    int64_t compact_revision; /* older revisions can no longer be read; 0: all can */
    uint64_t history_ms;      /* the age of the oldest readable revision; 0: unknown */
    uint64_t version_count;   /* of keys, old ones and tombstones included */
    uint64_t lease_count;
    uint64_t key_count;
    uint64_t key_value_bytes;
    uint64_t history_bytes_min; /* keys and values of the versions replaced since the start */
    uint64_t state_hash;
    uint64_t session_count;
    uint64_t sessions_retired_total; /* evicted since the start, because there were too many */
    struct node_watches watches;
    uint64_t log_file_bytes;
    uint64_t state_file_bytes;
    uint64_t state_bytes; /* of that file, without the space that is reserved for a full disk */
    uint64_t state_used_bytes; /* and without its free pages */
    uint64_t state_bytes_max;  /* with more in the state, puts are refused */
    uint64_t unflushed_bytes;  /* of the memtables: applied, but not in that file yet */
    char waiting[512];         /* what a node without a cluster waits for; empty: it has one */
    char peer_problem[512];    /* why peers cannot be connected; empty: no reason is known */
    bool is_ready;             /* a leader is known and the state has caught up */
    bool is_catching_up;       /* after its start, or after a long time without a leader */
    bool is_new;               /* its data is open, and it belongs to no cluster */
    bool cannot_vote_yet;      /* as raft_is_silent(), of a follower */
    bool awaits_promotion;     /* it is a learner that was added as a voter, or replaces one */
    bool is_changing_voters;   /* as raft_is_changing_voters() */
    bool disk_is_full;         /* this node refuses puts: its disk or its quota is full */
    bool is_cluster_full;      /* puts fail, as the leader or a majority of other nodes is full */
    bool has_space_alarm;      /* clients raised the alarm NOSPACE, and none has lifted it */
    bool has_corrupt_alarm;    /* the same for CORRUPT */
    bool needs_compaction; /* the state is well above its quota, whether or not it refuses puts */
    bool can_defragment;   /* by itself, when that is due */
    enum node_defragment_obstacle defragment_obstacle;
    uint64_t state_disk_bytes;   /* disk space for the state and its copy; 0: unknown or full */
    uint64_t copy_missing_bytes; /* disk space that a second copy of the state lacks; 0: it fits */
    bool lacks_snapshot_space;   /* the last snapshot from a peer failed for lack of disk space */
    uint64_t damaged_records;
    struct node_comparison comparison;
    struct node_lineage lineage;
    uint64_t uptime_ms; /* of the node, when this was published; 0: nothing is published yet */
    uint64_t age_ms;    /* since then; filled in when it is read */
    /* Totals since the start. */
    uint64_t proposals_total;
    uint64_t proposals_failed_total; /* writes that were refused, or whose outcome is unknown */
    uint64_t puts_total;             /* this and the next three: struct kv_tally */
    uint64_t deletes_total;
    uint64_t applied_ranges_total;
    uint64_t txns_total;
    uint64_t reads_total;
    uint64_t key_reads_total;   /* of them of keys */
    uint64_t reads_local_total; /* of them linearizable and answered under a read lease */
    uint64_t elections_total;
    uint64_t early_compactions_total; /* proposed for lack of space, within the retention */
    uint64_t messages_sent_total;
    uint64_t snapshots_sent_total;      /* started, to peers */
    uint64_t snapshots_installed_total; /* from peers */
    uint64_t refused_messages_total;    /* of other nodes: misdirected, malformed, or not allowed */
    uint64_t refused_nodes_total;       /* refused because the node already knows too many others */
};

/* Whether the quota, and not the disk, is why `disk_is_full` is set. */
bool node_status_is_over_quota(const struct node_status *status);

#endif
