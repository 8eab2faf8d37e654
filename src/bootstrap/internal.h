/* What the files of the bootstrap state machine share.
 *
 *   bootstrap.c      the door: events in, ready out
 *   nodes.c          which nodes are known, and which of them could be members
 *   propose.c        the smallest identity's part: propose, collect, cancel
 *   answer.c         responses to the messages about a proposal, held or not
 *   ballot.c         start or drop, by ballots
 *   outcome.c        how a held proposal ends: started, dead, dropped, reset
 *   waiting.c        what this node waits for, in words
 *   message.c        the format of messages
 *   durable_state.c  the format of the durable record
 *
 * What a node does about the proposal that it holds, and the function for each edge:
 *
 *              propose            all accepted: start         a majority
 *      IDLE ──────────► COLLECTING ────────────► DECIDING ────────────► (chosen)
 *       │                   │ cancel               ▲   │ overtaken
 *       │ accept            ▼                      │   ▼
 *       └─────────► HOLDING ───────────► PREPARING ┘  HOLDING
 *                           out of patience
 *
 * If "start" is chosen, STARTING follows. If "drop" is chosen, or anything else shows that the
 * proposal is dead, IDLE follows. */
#ifndef PHALANX_BOOTSTRAP_INTERNAL_H
#define PHALANX_BOOTSTRAP_INTERNAL_H

#include "base/plant.h"
#include "base/wire.h"
#include "bootstrap/bootstrap.h"

/* In multiples of retry_ms; bootstrap.h explains them. */
#define SETTLE_RETRIES 2
#define CANCEL_RETRIES 15
#define PATIENCE_RETRIES 30 /* .. twice that, at random, so that two holders seldom begin at once */
#define ATTEMPT_RETRIES 6   /* .. three times that: how long one ballot may take */
#define GONE_RETRIES 50
#define ASK_RETRIES 4 /* between two questions of a holder for the outcome */

/* The largest numbers in a valid message: no node ever counts that far. */
#define NUMBER_MAX ((uint64_t)1 << 62)
#define ROUND_MAX ((uint32_t)1 << 30)

/* Identifies a proposal; its cluster's id is computed from it. */
struct bootstrap_key {
    raft_id proposer;
    uint64_t number; /* counts from 1; above all that the proposer had seen */
};

/* Round 0 belongs to the proposer. In later rounds each leader has a ballot of its own. */
struct bootstrap_ballot {
    uint32_t round;
    raft_id leader; /* 0: none */
};

enum bootstrap_value { VALUE_NONE, VALUE_START, VALUE_DROP };

enum bootstrap_kind {
    BOOTSTRAP_PROPOSE = 1, /* proposer to members, until all have accepted */
    BOOTSTRAP_ACCEPTED,
    BOOTSTRAP_REFUSED, /* may accept later; `reason` says why not now */
    BOOTSTRAP_ASK,     /* holder to members: do you know the outcome? Changes nothing there */
    BOOTSTRAP_WHAT,    /* holder to a non-member in a cluster: which cluster is yours? */
    BOOTSTRAP_PREPARE, /* a ballot's first step; a member that has not accepted declines for good */
    BOOTSTRAP_PROMISE,
    BOOTSTRAP_DECIDE, /* a ballot's second step */
    BOOTSTRAP_DECIDED,
    BOOTSTRAP_OVERTAKEN, /* a higher ballot, `ballot`, has taken over */
    BOOTSTRAP_STARTED,   /* the sender has started this cluster; carries the members */
    BOOTSTRAP_DEAD,      /* can never be started, as one of its members says */
    BOOTSTRAP_LEFT,      /* the sender, a member, was reset: it will never start this */
    BOOTSTRAP_KIND_COUNT,
};

enum bootstrap_reason {
    REASON_NONE,
    REASON_HOLDS,     /* holds another proposal */
    REASON_CLUSTERED, /* belongs to a cluster, or knows an existing one */
    REASON_MEMBERS,   /* expects other members, or another number of them */
    REASON_CROWD,     /* sees at least twice the expected number of blank nodes */
    REASON_COUNT,
};

/* The content of a message of any kind. Fields that a kind does not use are 0. */
struct bootstrap_content {
    enum bootstrap_kind kind;
    struct bootstrap_key key;
    struct bootstrap_ballot ballot;
    struct bootstrap_ballot accepted;        /* PROMISE: the ballot in which `value` was accepted */
    enum bootstrap_value value;              /* PROMISE, DECIDE */
    enum bootstrap_reason reason;            /* REFUSED */
    uint64_t floor;                          /* REFUSED, DEAD: the sender's floor */
    struct raft_configuration configuration; /* PROPOSE, STARTED; else empty */
};

/* The durable state. */
struct bootstrap_state {
    raft_id self;
    uint64_t floor;           /* accepts no number up to this (again) */
    uint64_t reset_floor;     /* up to this, it cannot say "dead": it let go because of a reset */
    uint64_t dropped_cluster; /* started and then dropped; the store may still have it; 0: none */
    bool is_held;             /* holds a proposal; the fields below are valid only then */
    bool is_started;
    struct bootstrap_key key;
    struct bootstrap_ballot promised; /* lower ballots are refused */
    struct bootstrap_ballot accepted;
    enum bootstrap_value value;
    struct raft_configuration configuration;
};

enum bootstrap_role {
    BOOTSTRAP_IDLE,       /* holds no proposal */
    BOOTSTRAP_COLLECTING, /* the proposer, before all have accepted */
    BOOTSTRAP_HOLDING,    /* waits for the outcome */
    BOOTSTRAP_PREPARING,  /* leads `ballot`, first step */
    BOOTSTRAP_DECIDING,   /* second step */
    BOOTSTRAP_STARTING,   /* has started the cluster */
};

struct bootstrap_known {
    raft_id id;
    uint64_t cluster_id;         /* 0: blank */
    uint64_t disconnected_at_ms; /* since when */
    uint64_t order;              /* a node that became reachable later has a higher number */
    bool is_connected;
    char name[NAME_BYTES_MAX];
};

struct bootstrap_queued {
    raft_id to;
    bool is_offered;  /* was in the last bootstrap_ready() */
    uint64_t version; /* the version of the state from which it follows */
    size_t len;
    uint8_t bytes[BOOTSTRAP_MESSAGE_BYTES_MAX];
};

struct bootstrap {
    /* As configured. */
    char name[NAME_BYTES_MAX];
    char names[MEMBERS_MAX][NAME_BYTES_MAX];
    bool has_names;
    size_t expect;
    struct bootstrap_plan plan;
    uint64_t retry_ms;
    uint64_t start_ms; /* start of this process */

    struct bootstrap_state state;
    uint64_t version;   /* of `state`; counts its changes */
    uint64_t offered;   /* the version in the last bootstrap_ready(); 0: no record */
    uint64_t in_flight; /* the version being written; 0: none */
    uint64_t durable;   /* the last durable version */

    uint64_t cluster_id; /* the store's, once it has carried out the decision; 0: none */
    bool has_committed;
    struct bootstrap_decision told; /* the last one */
    bool is_telling;                /* a decision was in the last bootstrap_ready(): */
    struct bootstrap_decision telling;

    /* What this node does about the proposal that it holds. A restart forgets it. */
    enum bootstrap_role role;
    struct bootstrap_ballot ballot; /* the ballot that this node leads */
    enum bootstrap_value value;     /* DECIDING: the value of `ballot`; PREPARING: that of `best` */
    struct bootstrap_ballot best;   /* PREPARING: the highest accepted ballot so far */
    uint32_t answered;              /* bit per member: said yes to the current step */
    uint32_t left;                  /* bit per member: has left */
    enum bootstrap_reason reasons[MEMBERS_MAX];
    uint64_t held_ms;               /* held since, in this process */
    uint64_t heard_ms[MEMBERS_MAX]; /* newest message of each member; 0: none */
    uint64_t act_ms;                /* when to send or ask again */
    uint64_t limit_ms;              /* when to cancel, or to begin a ballot; UINT64_MAX: never */
    uint64_t propose_ms;            /* do not propose before this */
    bool is_eligible;               /* may propose, as of the last step */
    uint64_t choice;                /* a digest of the members that it would propose */

    uint64_t seen_number; /* the highest number in any message */
    uint32_t seen_round;
    uint64_t random;
    uint64_t now_ms;
    uint64_t order;

    struct bootstrap_known nodes[BOOTSTRAP_NODES_MAX];
    size_t node_count;
    struct bootstrap_queued queue[BOOTSTRAP_MESSAGES_MAX]; /* ordered by version */
    size_t queue_count;
    struct bootstrap_message messages[BOOTSTRAP_MESSAGES_MAX];
    uint8_t record[BOOTSTRAP_RECORD_BYTES_MAX];
};

/* ---- bootstrap.c ---- */
/* The durable state has changed. Messages sent from here on wait until it is durable. */
void bootstrap__mark(struct bootstrap *f);
void bootstrap__send(struct bootstrap *f, raft_id to, const struct bootstrap_content *content);
/* To all members of the held proposal but this node and those in `except` (a bit per place). */
void bootstrap__send_members(struct bootstrap *f, uint32_t except,
                             const struct bootstrap_content *content);
uint64_t bootstrap__random_ms(struct bootstrap *f, uint64_t low_retries, uint64_t high_retries);
void bootstrap__become(struct bootstrap *f, enum bootstrap_role role, uint64_t limit_ms);
uint64_t bootstrap__cluster_id(struct bootstrap_key key);
/* A member's place in the held proposal; MEMBERS_MAX: it is no member. */
size_t bootstrap__place(const struct bootstrap *f, raft_id id);
bool bootstrap__is_majority(const struct bootstrap *f, uint32_t members);
bool bootstrap__is_witness(const struct bootstrap *f); /* of the held proposal */
bool bootstrap__is_held(const struct bootstrap *f, struct bootstrap_key key);

/* Returns below 0, 0 or above 0. */
int bootstrap__ballot_compare(struct bootstrap_ballot a, struct bootstrap_ballot b);

/* ---- nodes.c ---- */
/* The blank nodes that could be members, one for each name, this node included, ordered by
 * identity. */
struct bootstrap_candidates {
    size_t count;
    struct {
        raft_id id;
        const char *name;
    } list[BOOTSTRAP_NODES_MAX + 1];
};
enum status bootstrap__connected(struct bootstrap *f, const struct bootstrap_node *node);
void bootstrap__disconnected(struct bootstrap *f, raft_id id);
void bootstrap__candidates(const struct bootstrap *f, struct bootstrap_candidates *ret_candidates);
/* Whether a member counts as wiped: it has been silent for long, counted from `since_ms` at the
 * earliest, and another node has its name. */
bool bootstrap__was_wiped(const struct bootstrap *f, raft_id id, const char *name,
                          uint64_t since_ms);
/* A node that belongs to a cluster, connected or not; NULL: none. */
const struct bootstrap_known *bootstrap__clustered(const struct bootstrap *f);
/* The only cluster of all reachable nodes; 0: none, or several. */
uint64_t bootstrap__joinable(const struct bootstrap *f);
bool bootstrap__is_crowd(const struct bootstrap *f, const struct bootstrap_candidates *candidates);

/* ---- propose.c ---- */
/* Whether it is this node that must propose, at once or after a wait. */
bool bootstrap__is_eligible(const struct bootstrap *f,
                            const struct bootstrap_candidates *candidates);
void bootstrap__choose_members(const struct bootstrap *f,
                               struct raft_configuration *ret_configuration);
void bootstrap__propose(struct bootstrap *f);
void bootstrap__collect_again(struct bootstrap *f);
void bootstrap__accepted(struct bootstrap *f, raft_id from);
void bootstrap__refused(struct bootstrap *f, raft_id from, const struct bootstrap_content *content);

/* ---- answer.c ---- */
/* Handles any valid message from another node. */
enum status bootstrap__receive(struct bootstrap *f, raft_id from,
                               const struct bootstrap_content *content);

/* ---- ballot.c ---- */
/* All members have accepted: the proposer begins ballot 0. */
void bootstrap__start(struct bootstrap *f);
/* Begin a ballot above all known ones, with its first step. */
void bootstrap__prepare(struct bootstrap *f);
void bootstrap__ballot_again(struct bootstrap *f);
void bootstrap__recv_prepare(struct bootstrap *f, raft_id from, const struct bootstrap_content *c);
void bootstrap__recv_promise(struct bootstrap *f, raft_id from, const struct bootstrap_content *c);
void bootstrap__recv_decide(struct bootstrap *f, raft_id from, const struct bootstrap_content *c);
void bootstrap__recv_decided(struct bootstrap *f, raft_id from, const struct bootstrap_content *c);
void bootstrap__recv_overtaken(struct bootstrap *f, const struct bootstrap_content *c);

/* ---- outcome.c ---- */
/* The held proposal is started. That is durable before it is told. */
void bootstrap__become_started(struct bootstrap *f);
/* The held proposal is dead: tell its members, and let go of it. */
void bootstrap__close(struct bootstrap *f);
/* Ask the members for the outcome. */
void bootstrap__ask(struct bootstrap *f);
/* Ask the reachable nodes of other clusters, whose answers may show that the held proposal is
 * dead. */
void bootstrap__ask_others(struct bootstrap *f);
/* Let go of the held proposal if too many members were wiped or have left for a majority. */
void bootstrap__count_gone(struct bootstrap *f);
enum status bootstrap__reset(struct bootstrap *f);
void bootstrap__recv_started(struct bootstrap *f, const struct bootstrap_content *c);
void bootstrap__recv_dead(struct bootstrap *f, const struct bootstrap_content *c);
void bootstrap__recv_left(struct bootstrap *f, raft_id from);

/* ---- message.c, durable_state.c ---- */
/* What messages and durable records both have about a proposal. */
struct bootstrap_votes {
    struct bootstrap_key key;
    struct bootstrap_ballot ballot;
    struct bootstrap_ballot accepted;
    enum bootstrap_value value;
};
void bootstrap__votes_put(struct wire_writer *w, const struct bootstrap_votes *votes);
MUST_USE bool bootstrap__votes_get(struct wire_reader *r, struct bootstrap_votes *ret_votes);
/* Whether it has the order of a plan, and each member has a name of its own. */
bool bootstrap__configuration_is_sound(const struct raft_configuration *configuration);
size_t bootstrap__content_encode(const struct bootstrap_content *content,
                                 uint8_t data[static BOOTSTRAP_MESSAGE_BYTES_MAX]);
/* STATUS_INVALID, STATUS_UNSUPPORTED: as for bootstrap_step(). */
enum status bootstrap__content_decode(struct bytes bytes, struct bootstrap_content *ret_content);
size_t bootstrap__state_encode(const struct bootstrap_state *state,
                               uint8_t data[static BOOTSTRAP_RECORD_BYTES_MAX]);
/* STATUS_CORRUPT, STATUS_UNSUPPORTED: as for bootstrap_new(). */
enum status bootstrap__state_decode(struct bytes bytes, struct bootstrap_state *ret_state);

#endif
