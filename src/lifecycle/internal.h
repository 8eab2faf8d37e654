/* What the files of the lifecycle share. Calls go one way, from lifecycle.c down to node.c, and
 * test/call_flow.py checks that. The automatic restore keeps its own state, in backup.h. */
#ifndef PHALANX_LIFECYCLE_INTERNAL_H
#define PHALANX_LIFECYCLE_INTERNAL_H

#include "base/plant.h"
#include "base/wire.h"
#include "lifecycle/lifecycle.h"

#include <inttypes.h>
#include <stdio.h>

#define SAY(text, ...) (void)snprintf(text, LIFECYCLE_TEXT_BYTES_MAX, __VA_ARGS__)
#define ID "%016" PRIx64
#define RECOVER \
    "If that cluster has lost its majority for good, run `phalanx recover` on a survivor"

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
    bool is_running; /* its cluster serves, and its own archive has shown no seal */
    bool is_sealed;
    uint64_t serving_at_ms; /* lifecycle__serving_since() */
    bool is_standby;        /* it has LIFECYCLE_NOTE_STANDBY */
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

struct lifecycle {
    struct lifecycle_config config; /* its names point to `names` */
    char names[MEMBERS_MAX][NAME_BYTES_MAX];
    struct lifecycle_status status;
    uint64_t now_ms;
    uint64_t unix_ms;

    /* What the start has found. */
    struct node_record record;
    unsigned flags;        /* the one-time flags that act in this start */
    unsigned aside;        /* the folder aside-N with the data that it has set aside; 0: none */
    uint64_t names_hash;   /* for the record */
    bool has_etcd_data;    /* in member/ */
    bool lacks_member;     /* member/ was deleted since the last start */
    bool is_committed;     /* this start has kept etcd out */
    bool has_had_namesake; /* since this start, it was a member beside another of its name */
    bool has_given_up;     /* the log was given up during this start */
    bool has_replayed;     /* the state was replaced by an empty one in this start */
    bool needs_state;      /* the state is corrupt, and the log cannot rebuild it */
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
    char obstacle[LIFECYCLE_TEXT_BYTES_MAX]; /* why it does not follow bootstrap; or empty */
    uint64_t propose_at_ms; /* when a majority may go on without the rest; 0: there is none */
    struct bootstrap_decision storing;
    enum lifecycle_write store;

    struct lifecycle_known peers[BOOTSTRAP_NODES_MAX];
    size_t peer_count;
    uint64_t met_id; /* the last cluster with a member that has connected to this node */

    struct lifecycle_backup *backup; /* owned */

    bool has_replica;
    bool has_leader;
    uint64_t outvoted_at_ms; /* since when it has waited for its sealed members; 0: it does not */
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

/* ---- node.c ---- */
void lifecycle__do(struct lifecycle *l, struct lifecycle_action action);
/* An action without arguments. */
void lifecycle__ask(struct lifecycle *l, enum lifecycle_action_kind kind);
/* Does nothing once the node is STOPPING. */
void lifecycle__become(struct lifecycle *l, enum lifecycle_phase phase);
/* BLANK, RESTORED or JOINING. */
bool lifecycle__seeks_cluster(const struct lifecycle *l);
/* Does nothing without a bootstrap. */
enum status lifecycle__tell_bootstrap(struct lifecycle *l, struct bootstrap_event event);
bool lifecycle__has_name(const struct raft_configuration *members, const char *name);
/* Whether the peer is a member of this node's cluster. */
bool lifecycle__is_fellow(const struct lifecycle *l, const struct lifecycle_known *peer);
/* Whether the settings, or an automatic restore, allow the peer as an initial member. */
bool lifecycle__is_expected(const struct lifecycle *l, const struct lifecycle_known *peer);

static inline uint64_t lifecycle__after(const struct lifecycle *l, uint64_t at_ms,
                                        uint64_t retries) {
    return at_ms + retries * l->config.retry_ms;
}

/* ---- startup.c ---- */
bool lifecycle__may_create_cluster(const struct lifecycle *l);
void lifecycle__open_log(struct lifecycle *l);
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
void lifecycle__log_opened(struct lifecycle *l, const struct lifecycle_log *log);
void lifecycle__state_opened(struct lifecycle *l, const struct lifecycle_state *state);
void lifecycle__notes_read(struct lifecycle *l, const struct bytes *values);

/* ---- join.c ---- */
enum status lifecycle__started(struct lifecycle *l);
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
void lifecycle__adopt_source(struct lifecycle *l);
void lifecycle__adopt_restored(struct lifecycle *l, const struct lifecycle_known *peer);

/* ---- plan.c ---- */
/* Gives bootstrap its plan, and sets `obstacle`. */
void lifecycle__plan(struct lifecycle *l);

/* ---- The automatic restore ---- */
struct lifecycle_backup *lifecycle__backup_new(void);
/* Call before the replica starts. */
void lifecycle__begin_serving(struct lifecycle *l);
void lifecycle__tend_serving(struct lifecycle *l, bool leads, uint64_t write_count);
uint64_t lifecycle__backup_deadline_ms(const struct lifecycle *l);
/* Records that a new cluster began empty, if it has a backup. Call before the replica starts. */
void lifecycle__note_empty(struct lifecycle *l);
/* Call before the clock advances to `now_ms`. */
void lifecycle__notice_pause(struct lifecycle *l, uint64_t now_ms);
void lifecycle__tend_seal(struct lifecycle *l);
void lifecycle__tend_archive(struct lifecycle *l);
void lifecycle__visited(struct lifecycle *l, const struct lifecycle_survey *survey);
void lifecycle__backup_replayed(struct lifecycle *l, const struct lifecycle_replay *replay);
void lifecycle__install_backup(struct lifecycle *l);
/* Whether a blank node must not create an empty cluster, now or at all. */
bool lifecycle__awaits_backup(const struct lifecycle *l);
/* Leaves `text` unchanged unless the node waits for the archive. */
void lifecycle__explain_restore(struct lifecycle *l);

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
void lifecycle__end(struct lifecycle *l);
void lifecycle__stop(struct lifecycle *l, enum lifecycle_reason reason);
void lifecycle__fail(struct lifecycle *l, enum server_exit exit_status);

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
enum status lifecycle__connected(struct lifecycle *l, const struct lifecycle_peer *peer);
enum status lifecycle__disconnected(struct lifecycle *l, raft_id id);

/* ---- mistakes.c ---- */

void lifecycle__notice_mistakes(struct lifecycle *l);

#endif
