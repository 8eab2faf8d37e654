/* Decides how healthy a node is. Pure.
 *
 *     facts                       verdicts                  views
 *     the node's status,    -->   health_judge():     -->   probes, metrics, findings,
 *     its peers' digests          a reason for each no      the dashboard, the CLI
 *
 * A view never combines flags of the status. A new cause of bad health is a row in verdicts.c, and
 * a new probe is a row in probes.c. All arguments are borrowed. */
#ifndef PHALANX_HEALTH_H
#define PHALANX_HEALTH_H

#include "node/node_report.h"
#include "raft/raft.h"

/* A status of this age means that the event loop is stalled. An idle loop publishes every
 * second. */
#define HEALTH_STALL_MS 10000

enum health_verdict {
    HEALTH_LIVE,           /* the event loop runs */
    HEALTH_UNSEALED,       /* no restored cluster has replaced this cluster */
    HEALTH_HAS_LEADER,     /* it knows a leader */
    HEALTH_SERVES_READS,   /* linearizable ones: it has caught up, and does not lag */
    HEALTH_IN_SYNC,        /* it also is not starting or shutting down */
    HEALTH_HAS_SPACE,      /* etcd's API reports no NOSPACE alarm */
    HEALTH_INTACT,         /* etcd's API reports no CORRUPT alarm */
    HEALTH_CONSISTENT,     /* no majority of the voters is known to have other data */
    HEALTH_ACCEPTS_WRITES, /* nothing that it knows of makes a put fail */
    HEALTH_NON_LEARNER,
    /* A learner that is meant to stay one passes the next two, because no rollout waits for it. */
    HEALTH_JOINED,   /* it awaits no promotion, so it takes part in a leadership transfer */
    HEALTH_CAN_VOTE, /* also in the election after a leader's crash */
    HEALTH_MAY_STOP, /* the other voters keep a quorum without it */
    HEALTH_VERDICT_COUNT,
};

/* Why a verdict is no. The texts are constant, or point into the status that was judged. */
struct health_reason {
    const char *text;        /* a sentence; NULL: the verdict is yes */
    const char *waiting_for; /* the same as an item of the JSON field `waiting_for` */
};

struct health {
    struct health_reason reasons[HEALTH_VERDICT_COUNT];
    bool is_new; /* the node belongs to no cluster yet */
};

/* If `report` is NULL, HEALTH_MAY_STOP is no, and HEALTH_ACCEPTS_WRITES ignores the quorum. */
struct health health_judge(const struct node_status *status, const struct node_report *report);

static inline bool health_is(const struct health *health, enum health_verdict verdict) {
    return health->reasons[verdict].text == NULL;
}

/* The name in /debug/status, such as "serves_reads". */
const char *health_verdict_name(enum health_verdict verdict);

/* ---- Probes ---------------------------------------------------------------------------------- */

enum health_probe {
    HEALTH_PROBE_LIVE,         /* /health on the debug port */
    HEALTH_PROBE_READY,        /* /ready, phalanx_ready, systemd, and the digest for the peers */
    HEALTH_PROBE_READY_OR_NEW, /* /ready-or-new */
    HEALTH_PROBE_GRPC,         /* grpc.health.v1 */
    HEALTH_PROBE_CLI,          /* `phalanx health`, after its linearizable read */
    HEALTH_PROBE_SERVING,      /* etcd's log line "ready to serve" */
    HEALTH_PROBE_ETCD_HEALTH,  /* /health on the client port, after its linearizable read */
    HEALTH_PROBE_ETCD_SPACE,   /* the rest are the named checks of etcd's /health and /readyz */
    HEALTH_PROBE_ETCD_CORRUPTION,
    HEALTH_PROBE_ETCD_DATA_CORRUPTION,
    HEALTH_PROBE_ETCD_LEADER,
    HEALTH_PROBE_ETCD_SERIALIZABLE_READ,
    HEALTH_PROBE_ETCD_LINEARIZABLE_READ,
    HEALTH_PROBE_ETCD_NON_LEARNER,
    HEALTH_PROBE_COUNT,
};

/* The reason of the first verdict that the probe needs and that is no. NULL: the probe passes. */
const char *health_probe_failure(enum health_probe probe, const struct node_status *status);

static inline bool health_passes(enum health_probe probe, const struct node_status *status) {
    return health_probe_failure(probe, status) == NULL;
}

/* Whether a service manager may count the node as started. The nodes of a cold cluster may be
 * started one after the other, so a node that has never seen a leader counts after a while, unless
 * it `needs_quorum`, as etcd does. */
bool health_has_started(const struct node_status *status, const struct node_report *report,
                        bool needs_quorum);

/* ---- Whether a member may stop --------------------------------------------------------------- */

struct health_stop_request {
    const char *name; /* NULL: this node */
    /* Another voter counts toward the quorum only if its digest is within these limits. Before it
     * stops a voter, a caller requires digests that were made after the operator asked, and that
     * have applied the commit index of that moment. */
    uint64_t age_ms_max;
    uint64_t applied_min;
    uint64_t awaited_index; /* from the previous answer to the same question; at first 0 */
};

enum health_stop_outcome {
    HEALTH_STOP_YES,
    HEALTH_STOP_NOT_NOW,
    HEALTH_STOP_NEVER, /* the cluster has fewer than three voters */
    HEALTH_STOP_NO_SUCH_MEMBER,
};

struct health_stop {
    enum health_stop_outcome outcome;
    bool needs_digests;     /* the outcome rests on the digests of other members */
    uint64_t awaited_index; /* what this node must commit to know the leader's members; or 0 */
    char text[2048];        /* a sentence with the member's name and the reason */
};

/* HEALTH_MAY_STOP for any member, with details. Of `report`, it reads the members, `quorum`,
 * `is_joint` and `election_timeout_ms`. */
struct health_stop health_may_stop(const struct node_status *status,
                                   const struct node_report *report,
                                   const struct health_stop_request *request);

/* ---- Whether the members have the same data -------------------------------------------------- */

#define HEALTH_STATES_MAX (MEMBERS_MAX + 1)

struct health_states {
    uint32_t quorum;
    size_t count;
    struct health_state {
        raft_id id;
        bool is_voter;
        const struct node_hashes *hashes; /* NULL: it has sent none recently */
    } members[HEALTH_STATES_MAX];         /* this node first */
};

/* What is remembered of each pair of members. The caller zeroes it before the first comparison. */
struct health_pairs {
    size_t count;
    raft_id ids[HEALTH_STATES_MAX];
    struct health_pair {
        raft_index compared_index; /* the newest index of which both had a hash; 0: none */
        raft_index agreed_index;   /* the newest at which their hashes were equal; 0: none */
        raft_index differs_from;   /* they have differed since this index; 0: they do not */
    } of[HEALTH_STATES_MAX][HEALTH_STATES_MAX];
    raft_index own_diverged_index; /* a majority contradicted this node there; 0: none does */
};

/* Compares the hashes of all members, and updates `pairs`. Only hashes of the same log index are
 * compared, so their age and the lag of a member can delay a result, but cause no mismatch. */
struct node_comparison health_compare(struct health_pairs *pairs,
                                      const struct health_states *states);

/* ---- Facts that follow from the membership --------------------------------------------------- */

/* node_status.awaits_promotion. `is_to_vote`: the node was added as a voter. `was_awaiting`: the
 * previous result. */
bool health_awaits_promotion(const struct node_status *status,
                             const struct raft_configuration *members, bool is_to_vote,
                             bool was_awaiting);

/* The highest applied index among the other voters that are reachable and ready. UINT64_MAX: one of
 * them has applied its whole log, or its digest is too old to tell. 0: there is none. */
raft_index health_peer_progress(const struct node_report *report);

/* Whether a peer counts as reachable. A silent connection does not, even if it is still open. */
bool health_is_reachable(const struct node_member *peer, uint64_t election_timeout_ms);

/* Estimates of the state's parts: the least that its live data takes, and how much of
 * `state_used_bytes` a compaction of all history would free. */
uint64_t health_live_bytes_min(const struct node_status *status);
uint64_t health_expendable_bytes(const struct node_status *status);

struct health_space {
    enum node_space quorum; /* what the best quorum of the voters has */
    bool is_cluster_full;   /* as in node_status */
};

/* By the digests of the reachable peers. The replica knows about this node's own disk. */
struct health_space health_cluster_space(const struct node_report *report,
                                         const struct raft_configuration *members, raft_id leader);

/* Whether a reachable member other than this node cannot defragment by itself. */
bool health_has_fragmenting_peer(const struct node_report *report,
                                 const struct raft_configuration *members);

/* The least `state_disk_bytes` that a connected member reports; UINT64_MAX: none does. */
uint64_t health_peer_disk_bytes(const struct node_report *report,
                                const struct raft_configuration *members);

#endif
