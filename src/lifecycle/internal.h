/* What the files of the lifecycle share.
 *
 *   lifecycle.c   events in, actions out, and the invariants
 *   open.c        what a start does about the log and the state that it finds
 *   join.c        the way into a cluster, by bootstrap or by invitation
 *   restored.c    what a restored node stores and advertises
 *   plan.c        with whom a node without a cluster may create one
 *   archive.c     restoring a backup, or noticing that one should have been restored
 *   membership.c  becoming a member, and being removed
 *   rebuild.c     replacing a corrupt state by another member's
 *   stop.c        how the process ends
 *   notes.c       the durable notes
 *   peers.c       the connected nodes
 *   waiting.c     what the node waits for, in words */
#ifndef PHALANX_LIFECYCLE_INTERNAL_H
#define PHALANX_LIFECYCLE_INTERNAL_H

#include "base/plant.h"
#include "base/wire.h"
#include "lifecycle/lifecycle.h"

/* Actions that wait for the caller. An event adds a few, and the caller takes them all. */
#define LIFECYCLE_ACTIONS_MAX ((size_t)32)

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
 * survivors of one cluster. A cluster starts from the one whose log went furthest. */
struct lifecycle_origin {
    uint64_t family; /* 0: none, so only an equal digest fits */
    raft_term term;
    raft_index index;
};

struct lifecycle_standing {
    bool is_restored;
    uint8_t digest[LIFECYCLE_DIGEST_BYTES];
    struct lifecycle_origin origin;
    bool can_witness; /* blank, and it has forgotten no promise */
    bool restores_backup;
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
    LIFECYCLE_OBSTACLE_UNFIT,     /* likewise, and a connected one cannot be a witness */
    LIFECYCLE_OBSTACLE_LATE,      /* it gives the other nodes time to start */
    LIFECYCLE_OBSTACLE_PROPOSER,  /* another node is to propose */
    LIFECYCLE_OBSTACLE_BACKUP,    /* the archive has to be surveyed or restored first */
};

struct lifecycle_verdict {
    enum lifecycle_obstacle obstacle;
    char name[NAME_BYTES_MAX]; /* of the node that causes it; empty: not known */
    size_t count;              /* MINORITY: the nodes that could take part */
};

enum lifecycle_job { LIFECYCLE_JOB_NONE, LIFECYCLE_JOB_SURVEY, LIFECYCLE_JOB_REPLAY };

struct lifecycle_archive {
    enum lifecycle_job job;
    bool is_wanted; /* a survey is, at due_at_ms */
    uint64_t due_at_ms;
    uint64_t began_at_ms; /* the newest job */
    bool is_known;        /* `survey` is valid */
    bool is_written;      /* its pulse has changed between two surveys */
    bool is_quiet;        /* it has stood still for long enough */
    uint64_t changed_at_ms;
    struct lifecycle_survey survey;
    char problem[LIFECYCLE_TEXT_BYTES_MAX / 2]; /* of the newest job; empty: none */
};

struct lifecycle {
    struct lifecycle_config config; /* its names point to `names` */
    char names[MEMBERS_MAX][NAME_BYTES_MAX];
    struct lifecycle_status status;
    uint64_t now_ms;

    /* What the start has found. */
    bool is_given_up;  /* the directory has the mark */
    bool has_given_up; /* in this start */
    bool has_replayed; /* the state was replaced by an empty one in this start */
    bool needs_state;  /* it is corrupt, and the log cannot replace it */
    raft_id self;
    char name[NAME_BYTES_MAX];
    uint64_t seed;
    raft_index first_index;
    raft_index last_index;
    raft_index applied_index;
    struct raft_configuration members;
    struct lifecycle_stored notes[LIFECYCLE_NOTE_COUNT];

    /* The way into a cluster. */
    struct bootstrap *bootstrap; /* NULL: a cluster of one, by the settings */
    struct bootstrap_ready offered;
    uint64_t record_number; /* of the record that is being written */
    bool has_dropped;       /* bootstrap has given up the cluster in the store */
    bool joins_only;        /* it is blank, and must not create a cluster */
    uint64_t join_id;       /* JOINING: the cluster */
    uint64_t invited_id;    /* the last cluster that invited this node; 0: none */
    struct lifecycle_standing standing;
    uint8_t advertised[LIFECYCLE_STANDING_BYTES];
    struct lifecycle_verdict verdict;
    uint64_t propose_at_ms; /* when a majority may go on without the rest; 0: there is none */
    struct bootstrap_decision storing;
    enum lifecycle_write store;

    struct lifecycle_known peers[BOOTSTRAP_NODES_MAX];
    size_t peer_count;

    struct lifecycle_archive archive;

    bool has_replica;
    size_t donor_place; /* REBUILDING: which member is asked next */
    bool is_rebuilt;    /* REBUILDING: the new state is in place */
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

/* ---- open.c ---- */
void lifecycle__directory_opened(struct lifecycle *l, bool is_given_up);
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
void lifecycle__open_restored(struct lifecycle *l);
bool lifecycle__is_left_behind(const struct lifecycle *l, const struct raft_configuration *applied,
                               const struct raft_configuration *newest);
void lifecycle__follow_restored(struct lifecycle *l, const struct raft_configuration *applied);
void lifecycle__adopt_restored(struct lifecycle *l, const struct lifecycle_known *peer);

/* ---- plan.c ---- */
/* Gives bootstrap its plan, and sets the verdict. */
void lifecycle__plan(struct lifecycle *l);

/* ---- archive.c ---- */
/* Before the replica starts. */
void lifecycle__note_empty(struct lifecycle *l);
void lifecycle__tend_archive(struct lifecycle *l);
/* Whether a blank node must not create an empty cluster, now or at all. */
bool lifecycle__awaits_backup(const struct lifecycle *l);
/* The blank node that is to restore the backup; NULL: this one. */
const struct lifecycle_known *lifecycle__restorer(const struct lifecycle *l);
void lifecycle__surveyed(struct lifecycle *l, const struct lifecycle_survey *survey);
enum status lifecycle__backup_replayed(struct lifecycle *l, const struct lifecycle_survey *survey);

/* ---- membership.c ---- */
void lifecycle__open_membership(struct lifecycle *l);
enum status lifecycle__configuration(struct lifecycle *l, const struct raft_configuration *applied,
                                     const struct raft_configuration *newest);
void lifecycle__outside(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest);
void lifecycle__removed(struct lifecycle *l, raft_index index,
                        const struct raft_configuration *newest);

/* ---- rebuild.c ---- */
void lifecycle__tend_rebuild(struct lifecycle *l, bool is_transferring);
enum status lifecycle__state_offered(const struct lifecycle *l, raft_index index);

/* ---- stop.c ---- */
void lifecycle__stop(struct lifecycle *l, enum lifecycle_reason reason);
void lifecycle__fail(struct lifecycle *l, enum server_exit exit_status);
void lifecycle__closed(struct lifecycle *l);

/* ---- notes.c ---- */
struct bytes lifecycle__note(const struct lifecycle *l, enum lifecycle_note note);
/* Only in memory. */
void lifecycle__load_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value);
void lifecycle__write_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value);
void lifecycle__note_written(struct lifecycle *l, enum lifecycle_note note, bool is_done);
void lifecycle__retry_notes(struct lifecycle *l);

/* ---- peers.c ---- */
/* NULL: it is not connected. */
const struct lifecycle_known *lifecycle__peer(const struct lifecycle *l, raft_id id);
/* Whether the settings allow it as an initial member. */
bool lifecycle__is_expected(const struct lifecycle *l, const struct lifecycle_known *peer);
enum status lifecycle__connected(struct lifecycle *l, const struct lifecycle_peer *peer);
enum status lifecycle__disconnected(struct lifecycle *l, raft_id id);

#endif
