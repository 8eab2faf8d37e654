/* What the files of the lifecycle share.
 *
 *   lifecycle.c   events in, actions out, and the invariants
 *   startup.c     the start-up record: one-time flags, and which data a start serves
 *   open.c        what a start does about the log and the state that it finds
 *   join.c        the way into a cluster, by bootstrap or by invitation
 *   restored.c    what a restored node stores and advertises
 *   plan.c        with whom a node without a cluster may create one
 *   archive.c     visits to the backup archive
 *   lineage.c     which of its clusters an automatic restore continues
 *   restore.c     the steps of an automatic restore
 *   seal.c        whether such a restore has replaced this node's cluster
 *   service.c     whether that cluster has kept serving, so that no seal stops it
 *   neighbors.c   what a running cluster learns from the others in its archive
 *   membership.c  becoming a member, and being removed
 *   rebuild.c     replacing a corrupt state by another member's
 *   stop.c        how the process ends
 *   notes.c       the durable notes
 *   peers.c       the connected nodes
 *   advice.c      where the newest data is, if there is no leader
 *   waiting.c     what the node waits for, in words */
#ifndef PHALANX_LIFECYCLE_INTERNAL_H
#define PHALANX_LIFECYCLE_INTERNAL_H

#include "base/plant.h"
#include "base/wire.h"
#include "lifecycle/lifecycle.h"

/* Actions that wait for the caller. An event adds a few, and the caller takes them all. */
#define LIFECYCLE_ACTIONS_MAX ((size_t)32)

/* Intervals for the backup archive, in beats: multiples of heartbeat_ms. One beat lies between two
 * visits, and a written object is visible to every node within one. */
#define RARE_BEATS 6  /* between two heartbeats without BACKUP_RESTORE=auto */
#define QUIET_BEATS 3 /* the shortest silence after which a restore begins */

/* Other clusters with this label whose activity a leader follows. */
#define LIFECYCLE_NEIGHBORS_MAX ((size_t)32)

enum lifecycle_write { LIFECYCLE_WRITE_NONE, LIFECYCLE_WRITE_IN_FLIGHT, LIFECYCLE_WRITE_FAILED };

struct lifecycle_value {
    uint8_t data[LIFECYCLE_NOTE_BYTES_MAX];
    size_t len;
};

struct lifecycle_stored {
    struct lifecycle_value value;   /* the newest, durable or not */
    struct lifecycle_value writing; /* lent to the caller */
    enum lifecycle_write write;
    bool is_outdated; /* `value` has changed since the write began */
};

/* Where a restored state came from. States of one family differ by their revision bump, or are
 * survivors of one cluster. A cluster starts from the state with the newest log. */
struct lifecycle_origin {
    uint64_t family; /* 0: none, so only an equal digest fits */
    raft_term term;
    raft_index index;
};

struct lifecycle_position {
    raft_term term;
    raft_index index;
};

struct lifecycle_standing {
    bool is_restored;
    uint8_t digest[LIFECYCLE_DIGEST_BYTES];
    struct lifecycle_origin origin;
    bool can_witness; /* blank, and it has forgotten no promise */
    bool restores_backup;
    bool is_empty;   /* it has joined a cluster, and has never had an entry */
    bool is_running; /* lifecycle__is_running() */
    bool is_standby; /* it has LIFECYCLE_NOTE_STANDBY */
    struct node_source source;
    size_t voter_count; /* voters that an automatic restore has to bring back; otherwise 0 */
    uint64_t etcd_member_id;
    struct node_conversion etcd;   /* belongs to the restored state */
    struct lifecycle_position log; /* its end, while a converted cluster accepts no writes */
};

struct lifecycle_known {
    raft_id id;
    char name[NAME_BYTES_MAX];
    uint64_t cluster_id;
    struct lifecycle_standing standing;
};

/* Why a node without a cluster does not simply follow bootstrap. */
enum lifecycle_obstacle {
    LIFECYCLE_OBSTACLE_NONE,
    LIFECYCLE_OBSTACLE_DIFFERENT, /* a node has restored unrelated data */
    LIFECYCLE_OBSTACLE_OLDER,     /* a cluster has started from less than this node has */
    LIFECYCLE_OBSTACLE_FOREIGN,   /* half of the nodes belong to another cluster */
    LIFECYCLE_OBSTACLE_MINORITY,  /* too few nodes are connected */
    LIFECYCLE_OBSTACLE_UNFIT,     /* too few nodes, and a connected one cannot be a witness */
    LIFECYCLE_OBSTACLE_ETCD,      /* too few of etcd's voters have converted */
    LIFECYCLE_OBSTACLE_LATE,      /* this node gives the others time to start */
    LIFECYCLE_OBSTACLE_PROPOSER,  /* another node is to propose */
    LIFECYCLE_OBSTACLE_BACKUP,    /* the archive has to be surveyed or restored first */
};

struct lifecycle_verdict {
    enum lifecycle_obstacle obstacle;
    char name[NAME_BYTES_MAX]; /* the node that causes the obstacle; empty: unknown */
    size_t count;              /* MINORITY, ETCD: the nodes that could take part */
    size_t needed;             /* ETCD: a majority */
};

struct lifecycle_archive {
    bool is_visiting;
    bool is_wanted; /* a visit is scheduled for due_at_ms */
    uint64_t due_at_ms;
    struct node_visit visit; /* the newest visit */
    uint64_t began_at_ms;
    char problem[LIFECYCLE_TEXT_BYTES_MAX / 2]; /* why the last visit failed; empty: no error */
};

enum lifecycle_fit {
    LIFECYCLE_FIT_SAME,     /* as far as labels can tell, it is this node's cluster */
    LIFECYCLE_FIT_DOUBTFUL, /* its label, or this node's, may have been set later */
    LIFECYCLE_FIT_FOREIGN,  /* an operator gave it another label */
};

/* Two of the candidates for a restore, borrowed from the survey; NULL: there are fewer. */
struct lifecycle_choice {
    const struct node_archived *first;
    const struct node_archived *second;
};

enum lifecycle_stage {
    LIFECYCLE_STAGE_WATCHING,
    LIFECYCLE_STAGE_REPLAYING,
    LIFECYCLE_STAGE_SEALING
};

/* Why this node does not restore. */
enum lifecycle_hindrance {
    LIFECYCLE_HINDRANCE_NONE,
    LIFECYCLE_HINDRANCE_UNKNOWN,    /* the archive has not been read */
    LIFECYCLE_HINDRANCE_AMBIGUOUS,  /* there are two candidates */
    LIFECYCLE_HINDRANCE_RUNNING,    /* the source writes */
    LIFECYCLE_HINDRANCE_LABEL,      /* LIFECYCLE_FIT_DOUBTFUL */
    LIFECYCLE_HINDRANCE_INCOMPLETE, /* the source has no usable base */
    LIFECYCLE_HINDRANCE_VOTERS,     /* the source had more voters than there are blank nodes */
    LIFECYCLE_HINDRANCE_EARLY,      /* the source has not been silent for long enough */
    LIFECYCLE_HINDRANCE_STANDBY,    /* a second installation needs an operator's word */
    LIFECYCLE_HINDRANCE_RESTORER,   /* another node will do the restore */
};

struct lifecycle_restore {
    bool is_wanted; /* all expected nodes are blank */
    enum lifecycle_stage stage;
    bool is_known;               /* the last survey has succeeded, and these are its results: */
    struct node_archived source; /* an ID of 0: there is no candidate */
    enum lifecycle_fit fit;
    uint64_t other_id; /* a second candidate */
    size_t voter_count;
    uint64_t pulse;
    uint64_t changed_at_ms;        /* when the results last changed */
    uint64_t wanted_at_ms;         /* since when all expected nodes have been blank */
    struct node_archived baseline; /* the source, once its last uploads had time to show */
    uint64_t met_id; /* the last cluster with a member that has connected to this node */
    bool is_quiet;
    uint64_t began_at_ms;  /* when the replay began */
    uint64_t sealed_at_ms; /* the store acknowledged the seal; 0: not yet */
    uint64_t seen_at_ms;   /* the first survey that listed the seal; 0: none has */
    uint64_t replay_at_ms; /* no replay begins earlier */
    char problem[LIFECYCLE_TEXT_BYTES_MAX / 2]; /* why the last replay failed; empty: no error */
};

struct lifecycle_neighbor {
    uint64_t cluster_id;
    uint64_t pulse;
    uint64_t changed_at_ms;
    int64_t own_revision; /* this cluster's archived revision when the neighbor may last have run */
    bool has_written;     /* changed_at_ms was not this node's first survey */
};

/* What the archive holds against this node's cluster. All zeros: nothing. */
struct lifecycle_fence {
    struct node_seal seal;
    uint64_t sealed_at_ms;
    uint64_t successor_id; /* the cluster that was restored with that seal; 0: none is archived */
    bool is_overruled;     /* this cluster was restored, and its source has objected in time */
};

struct lifecycle_service {
    uint64_t from_at_ms;  /* since 1970 */
    uint64_t until_at_ms; /* since 1970; 0: there is no period */
    uint64_t store_at_ms; /* the period is not stored again before this time */
    uint64_t write_count;
    bool was_paused; /* since the period was last confirmed */
};

struct lifecycle_check {
    bool leads;
    bool has_leader;
    bool has_visited; /* with or without success */
    bool is_held;
    uint64_t held_at_ms;
    uint64_t beat_at_ms;          /* the last visit that wrote a heartbeat */
    uint64_t watch_until_at_ms;   /* until then, a seal may still follow the last gap */
    uint64_t survey_at_ms;        /* when the whole archive is listed next */
    struct lifecycle_fence fence; /* by the last complete survey */
    struct node_seal objection;   /* the seal that the next visit withdraws */
    bool has_neighbors; /* `neighbors` was filled since this node's leadership last changed */
    struct lifecycle_neighbor neighbors[LIFECYCLE_NEIGHBORS_MAX];
};

struct lifecycle {
    struct lifecycle_config config; /* its names point to `names` */
    char names[MEMBERS_MAX][NAME_BYTES_MAX];
    struct lifecycle_status status;
    uint64_t now_ms;
    uint64_t unix_ms;

    /* What the start has found. */
    struct node_record record;
    unsigned flags;      /* the one-time flags that act in this start */
    unsigned aside;      /* the folder aside-N with the data that it has set aside; 0: none */
    uint64_t names_hash; /* for the record */
    bool has_etcd_data;  /* in member/ */
    bool lacks_member;   /* member/ was deleted since the last start */
    bool is_committed;   /* this start has kept etcd out */
    bool has_given_up;   /* the log was given up during this start */
    bool has_replayed;   /* the state was replaced by an empty one in this start */
    bool needs_state;    /* the state is corrupt, and the log cannot rebuild it */
    raft_id self;
    char name[NAME_BYTES_MAX];
    uint64_t seed;
    raft_index first_index;
    raft_index last_index;
    raft_index applied_index;
    struct raft_configuration members; /* from the log at startup, then the last applied */
    struct lifecycle_stored notes[LIFECYCLE_NOTE_COUNT];

    /* The way into a cluster. */
    bool is_started;
    struct bootstrap *bootstrap; /* NULL: a cluster of one, by the settings */
    struct bootstrap_ready offered;
    uint64_t record_number; /* identifies the bootstrap record being written */
    bool has_dropped;       /* bootstrap has given up the cluster in the store */
    bool joins_only;        /* this node is blank, and must not create a cluster */
    uint64_t join_id;       /* JOINING: the cluster */
    uint64_t invited_id;    /* the last cluster that invited this node; 0: none */
    struct lifecycle_standing standing;
    uint8_t advertised[LIFECYCLE_STANDING_BYTES];
    bool advertises_digest;
    struct lifecycle_verdict verdict;
    uint64_t propose_at_ms; /* when a majority may go on without the rest; 0: there is none */
    struct bootstrap_decision storing;
    enum lifecycle_write store;

    struct lifecycle_known peers[BOOTSTRAP_NODES_MAX];
    size_t peer_count;

    struct lifecycle_archive archive;
    struct lifecycle_restore restore;
    struct lifecycle_check check;
    struct lifecycle_service service;

    bool has_replica;
    uint64_t replica_at_ms;
    uint64_t advise_at_ms;
    bool is_transferring; /* a snapshot is in flight */
    size_t donor_place;   /* REBUILDING: which member is asked next */
    bool is_rebuilt;      /* REBUILDING: the new state is in place */
    enum server_exit exit_status;
    bool is_closed;

    struct lifecycle_action actions[LIFECYCLE_ACTIONS_MAX]; /* the oldest first */
    size_t action_count;
};

/* ---- lifecycle.c ---- */
void lifecycle__configure(struct lifecycle *l, const struct lifecycle_config *config);
void lifecycle__do(struct lifecycle *l, struct lifecycle_action action);
/* An action without arguments. */
void lifecycle__ask(struct lifecycle *l, enum lifecycle_action_kind kind);
/* Does nothing once the node is STOPPING. */
void lifecycle__become(struct lifecycle *l, enum lifecycle_phase phase);
/* BLANK, RESTORED or JOINING. */
bool lifecycle__seeks_cluster(const struct lifecycle *l);

static inline uint64_t lifecycle__after(const struct lifecycle *l, uint64_t at_ms,
                                        uint64_t retries) {
    return at_ms + retries * l->config.retry_ms;
}

static inline uint64_t lifecycle__after_beats(const struct lifecycle *l, uint64_t at_ms,
                                              uint64_t beats) {
    return at_ms + beats * l->config.heartbeat_ms;
}

/* ---- startup.c ---- */
void lifecycle__directory_opened(struct lifecycle *l, const struct node_directory *d);
void lifecycle__converted(struct lifecycle *l, const struct node_etcd_log *log,
                          uint64_t fingerprint);
void lifecycle__record_start(struct lifecycle *l);
/* The commit point of a conversion. Call it before anything that etcd's return would contradict. */
void lifecycle__commit(struct lifecycle *l);
void lifecycle__give_up(struct lifecycle *l);
/* True from the moment that data is set aside until lifecycle__regain(), as a member again. */
bool lifecycle__has_set_aside(const struct lifecycle *l);
void lifecycle__regain(struct lifecycle *l);
void lifecycle__check_deletion(struct lifecycle *l);
/* A node that a leader still accepts was not removed before its member/ was deleted. */
void lifecycle__cancel_deletion(struct lifecycle *l);
void lifecycle__tend_deletion(struct lifecycle *l, bool has_leader);
/* Whether a removed node is to join again, because an operator has followed etcd's runbook. */
bool lifecycle__is_added_again(const struct lifecycle *l);

/* ---- advice.c ---- */
void lifecycle__tend_advice(struct lifecycle *l, struct lifecycle_position log);
/* Appends to the reason in `text`. */
void lifecycle__advise(const struct lifecycle *l, char text[static LIFECYCLE_TEXT_BYTES_MAX]);

/* ---- open.c ---- */
void lifecycle__open_log(struct lifecycle *l);
void lifecycle__log_opened(struct lifecycle *l, const struct lifecycle_log *log);
void lifecycle__state_opened(struct lifecycle *l, const struct lifecycle_state *state);
void lifecycle__notes_read(struct lifecycle *l, const struct bytes *values);

/* ---- join.c ---- */
MUST_USE enum status lifecycle__started(struct lifecycle *l);
/* Does nothing without a bootstrap. */
enum status lifecycle__tell_bootstrap(struct lifecycle *l, struct bootstrap_event event);
enum status lifecycle__introduce(struct lifecycle *l, const struct lifecycle_known *peer);
void lifecycle__take_bootstrap(struct lifecycle *l, const struct bootstrap_ready *ready);
void lifecycle__accept_invitation(struct lifecycle *l);
void lifecycle__store_cluster(struct lifecycle *l);
void lifecycle__cluster_stored(struct lifecycle *l, bool is_done);

/* ---- restored.c ---- */
struct lifecycle_standing lifecycle__standing_of(const struct lifecycle_profile *profile);
bool lifecycle__is_alike(const struct lifecycle_standing *a, const struct lifecycle_standing *b);
/* Whether a cluster that starts from `a` has every write of `b`. */
bool lifecycle__covers(const struct lifecycle_standing *a, const struct lifecycle_standing *b);
/* Whether `base` covers this node's state, ignoring entries that etcd never committed. */
bool lifecycle__may_yield(const struct lifecycle *l, const struct lifecycle_standing *base);
void lifecycle__open_restored(struct lifecycle *l);
/* Advertises the standing if it has changed, and reports missing voters. */
void lifecycle__tend_standing(struct lifecycle *l);
bool lifecycle__is_left_behind(const struct lifecycle *l, const struct raft_configuration *applied,
                               const struct raft_configuration *newest);
/* A converted cluster holds its writes until a majority of etcd's voters vote in it. */
bool lifecycle__awaits_voters(const struct lifecycle *l);
void lifecycle__tend_absent(struct lifecycle *l, struct bytes removed);
void lifecycle__follow_restored(struct lifecycle *l, const struct raft_configuration *applied);
void lifecycle__adopt_restored(struct lifecycle *l, const struct lifecycle_known *peer);

/* ---- plan.c ---- */
bool lifecycle__has_name(const struct raft_configuration *members, const char *name);
/* Gives bootstrap its plan, and sets the verdict. */
void lifecycle__plan(struct lifecycle *l);

/* ---- archive.c ---- */
/* The length of a beat when this node waits for `cluster`: the longer of their two settings. */
uint64_t lifecycle__beat_ms(const struct lifecycle *l, const struct node_archived *cluster);
/* Whether the last survey shows that `cluster`, unchanged since `changed_at_ms`, has stopped. */
bool lifecycle__is_quiet(const struct lifecycle *l, const struct node_archived *cluster,
                         uint64_t changed_at_ms);
void lifecycle__tend_archive(struct lifecycle *l);
void lifecycle__visited(struct lifecycle *l, const struct lifecycle_survey *survey);

/* ---- lineage.c ---- */
/* NULL: the archive has no such cluster. */
const struct node_archived *lifecycle__archived(const struct lifecycle_survey *survey,
                                                uint64_t cluster_id);
/* A value that changes whenever the cluster uploads an entry or a heartbeat. */
uint64_t lifecycle__pulse(const struct node_archived *cluster);
bool lifecycle__is_silent(const struct node_archived *cluster, const struct node_activity *then);
/* Whether the cluster's folder has neither data nor facts, but at most a heartbeat. */
bool lifecycle__is_trace(const struct node_archived *cluster);
enum lifecycle_fit lifecycle__fit(const struct lifecycle *l, const struct lifecycle_survey *survey,
                                  const struct node_archived *cluster);
/* The cluster that has replaced this one, preferring an automatic restore; NULL: none. */
const struct node_archived *lifecycle__successor(const struct lifecycle *l,
                                                 const struct lifecycle_survey *survey,
                                                 uint64_t cluster_id);
/* Chooses the cluster to restore, ignoring `except_id` and its successors unless that is 0. */
struct lifecycle_choice lifecycle__choose(const struct lifecycle *l,
                                          const struct lifecycle_survey *survey,
                                          uint64_t except_id);

/* ---- restore.c ---- */
/* Counts the blank nodes, including this one. Nodes with the same name count once. */
size_t lifecycle__count_blank(const struct lifecycle *l, bool is_expected_only);
/* Uses this node's settings, which may name too few nodes. The archive's voters then decide. */
bool lifecycle__seems_stranded(const struct lifecycle *l);
void lifecycle__leave_if_empty(struct lifecycle *l, const struct lifecycle_survey *survey);
/* Whether a blank node must not create an empty cluster, now or at all. */
bool lifecycle__awaits_backup(const struct lifecycle *l);
/* The blank node that is to restore the backup; NULL: this one. */
const struct lifecycle_known *lifecycle__restorer(const struct lifecycle *l);
enum lifecycle_hindrance lifecycle__hindrance(const struct lifecycle *l);
void lifecycle__plan_restore(struct lifecycle *l, struct node_visit *visit);
void lifecycle__take_restore_survey(struct lifecycle *l, const struct lifecycle_survey *survey);
void lifecycle__backup_replayed(struct lifecycle *l, const struct lifecycle_replay *replay);
void lifecycle__install_backup(struct lifecycle *l);

/* ---- seal.c ---- */
void lifecycle__hold(struct lifecycle *l, uint64_t now_ms);
/* Call before the clock advances to `now_ms`. */
void lifecycle__notice_pause(struct lifecycle *l, uint64_t now_ms);
uint64_t lifecycle__hold_deadline_ms(const struct lifecycle *l);
void lifecycle__tend_seal(struct lifecycle *l);
void lifecycle__plan_check(struct lifecycle *l, struct node_visit *visit);
void lifecycle__take_check(struct lifecycle *l, const struct lifecycle_survey *survey);

/* ---- service.c ---- */
void lifecycle__open_service(struct lifecycle *l);
void lifecycle__tend_service(struct lifecycle *l, uint64_t write_count);
/* Records that no restore has replaced the cluster up to now. */
void lifecycle__confirm_service(struct lifecycle *l);
/* Whether the cluster serves, and no seal can date from an interruption of its service. */
bool lifecycle__is_running(const struct lifecycle *l);
bool lifecycle__has_served_at(const struct lifecycle *l, uint64_t at_ms);

/* ---- waiting.c ---- */
void lifecycle__explain_seal(const struct lifecycle *l, char text[static NODE_SEAL_TEXT_BYTES]);

/* ---- neighbors.c ---- */
/* Whether this node's cluster was created during this start. */
bool lifecycle__is_created(const struct lifecycle *l);
/* Records that a new cluster began empty, if it has a backup. Call before the replica starts. */
void lifecycle__note_empty(struct lifecycle *l);
/* Takes a complete survey. */
void lifecycle__observe(struct lifecycle *l, const struct lifecycle_survey *survey);
void lifecycle__forget_neighbors(struct lifecycle *l);

/* ---- membership.c ---- */
void lifecycle__open_membership(struct lifecycle *l);
enum status lifecycle__configuration(struct lifecycle *l, const struct raft_configuration *applied,
                                     const struct raft_configuration *newest);
void lifecycle__outside(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest);
void lifecycle__removed(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest);

/* ---- rebuild.c ---- */
void lifecycle__tend_rebuild(struct lifecycle *l);
enum status lifecycle__state_offered(const struct lifecycle *l, raft_index index);

/* ---- stop.c ---- */
void lifecycle__stop(struct lifecycle *l, enum lifecycle_reason reason);
void lifecycle__fail(struct lifecycle *l, enum server_exit exit_status);
void lifecycle__closed(struct lifecycle *l);

/* ---- notes.c ---- */
struct bytes lifecycle__note(const struct lifecycle *l, enum lifecycle_note note);
/* Sets a note in memory without writing it to disk. */
void lifecycle__load_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value);
void lifecycle__write_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value);
/* Does nothing if there is no such note. */
void lifecycle__clear_note(struct lifecycle *l, enum lifecycle_note note);
void lifecycle__note_written(struct lifecycle *l, enum lifecycle_note note, bool is_done);
void lifecycle__retry_notes(struct lifecycle *l);

/* ---- peers.c ---- */
/* NULL: the peer is not connected. */
const struct lifecycle_known *lifecycle__peer(const struct lifecycle *l, raft_id id);
/* Whether the peer is a member of this node's cluster. */
bool lifecycle__is_fellow(const struct lifecycle *l, const struct lifecycle_known *peer);
/* Whether the settings, or an automatic restore, allow the peer as an initial member. */
bool lifecycle__is_expected(const struct lifecycle *l, const struct lifecycle_known *peer);
enum status lifecycle__connected(struct lifecycle *l, const struct lifecycle_peer *peer);
enum status lifecycle__disconnected(struct lifecycle *l, raft_id id);

#endif
