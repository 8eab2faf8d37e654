/* The state of the automatic restore. Only archive.c and the files named below can see it. */
#ifndef PHALANX_LIFECYCLE_BACKUP_H
#define PHALANX_LIFECYCLE_BACKUP_H

#include "lifecycle/internal.h"

/* Intervals for the backup archive, in beats: multiples of heartbeat_ms. One beat lies between two
 * visits, and a written object is visible to every node within one. */
#define RARE_BEATS 6  /* between two heartbeats without BACKUP_RESTORE=auto */
#define QUIET_BEATS 3 /* the shortest silence after which a restore begins */

/* Other clusters with this label whose activity a leader follows. */
#define LIFECYCLE_NEIGHBORS_MAX ((size_t)32)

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
    bool is_quiet;
    uint64_t began_at_ms;  /* when the replay began */
    uint64_t sealed_at_ms; /* the store acknowledged the seal; 0: not yet */
    uint64_t seen_at_ms;   /* the first survey that listed the seal; 0: none has */
    uint64_t replay_at_ms; /* no replay begins earlier */
    char problem[LIFECYCLE_TEXT_BYTES_MAX / 2]; /* why the last replay failed; empty: no error */
    bool lacks_space;                           /* it failed on a full disk */
};

struct lifecycle_neighbor {
    uint64_t cluster_id;
    uint64_t pulse;
    uint64_t changed_at_ms;
    int64_t own_revision; /* this cluster's archived revision when the neighbor may last have run */
    bool has_written;     /* changed_at_ms was not this node's first survey */
};

/* The archived clusters of another label, as a cluster that started empty has first seen them. */
struct lifecycle_foreigner {
    uint64_t label;
    uint64_t pulse;
    uint64_t seen_at_ms; /* 0: this entry is free */
};

/* What the archive holds against this node's cluster. All zeros: nothing. */
struct lifecycle_fence {
    struct node_seal seal;
    uint64_t sealed_at_ms;
    uint64_t successor_id; /* the cluster that was restored with that seal; 0: none is archived */
    bool is_overruled;     /* this cluster was restored, and its source has objected in time */
    bool lacks_folder;     /* the archive has only its source, so no withdrawal lifts a seal */
};

struct lifecycle_service {
    uint64_t from_at_ms;  /* since 1970; 0: the node has only checked the archive so far */
    uint64_t until_at_ms; /* since 1970; 0: there is no period */
    uint64_t store_at_ms; /* the period is not stored again before this time */
    uint64_t write_count;
    bool is_confirmed;
    bool was_paused; /* since the period was last confirmed */
};

struct lifecycle_check {
    bool leads;
    bool has_visited; /* with or without success */
    bool is_held;
    bool needs_preview; /* no visit has looked for a seal since the hold began */
    uint64_t held_at_ms;
    uint64_t beat_at_ms;          /* the last visit that wrote a heartbeat */
    uint64_t watch_until_at_ms;   /* until then, a seal may still follow the last gap */
    uint64_t survey_at_ms;        /* when the whole archive is listed next */
    struct lifecycle_fence fence; /* by the last complete survey */
    struct node_seal objection;   /* the seal that the next visit withdraws */
    uint64_t withdrawn_rank;      /* the last one withdrawn, which a lagging store still lists */
    bool lacks_own_folder;        /* at the last heartbeat, so this archive could not show a seal */
    bool has_neighbors; /* `neighbors` was filled since this node's leadership last changed */
    struct lifecycle_neighbor neighbors[LIFECYCLE_NEIGHBORS_MAX];
    struct lifecycle_foreigner foreigners[LIFECYCLE_NEIGHBORS_MAX];
};

struct lifecycle_backup {
    struct lifecycle_archive archive;
    struct lifecycle_restore restore;
    struct lifecycle_check check;
    struct lifecycle_service service;
};

static inline uint64_t lifecycle__after_beats(const struct lifecycle *l, uint64_t at_ms,
                                              uint64_t beats) {
    return at_ms + beats * l->config.heartbeat_ms;
}

/* BACKUP_RESTORE=auto. */
static inline bool lifecycle__restores_unasked(const struct lifecycle *l) {
    return l->config.restores_backup && !l->config.asks_operator;
}

/* ---- lineage.c ---- */
/* The length of a beat when this node waits for `cluster`: the longer of their two settings. */
uint64_t lifecycle__beat_ms(const struct lifecycle *l, const struct node_archived *cluster);
/* Whether the last survey shows that `cluster`, unchanged since `changed_at_ms`, has stopped. */
bool lifecycle__is_quiet(const struct lifecycle *l, const struct node_archived *cluster,
                         uint64_t changed_at_ms);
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
/* Uses this node's settings, which may name too few nodes. The archive's voters then decide. */
bool lifecycle__seems_stranded(const struct lifecycle *l);
void lifecycle__leave_if_empty(struct lifecycle *l, const struct lifecycle_survey *survey);
void lifecycle__plan_restore(struct lifecycle *l, struct node_visit *visit);
void lifecycle__take_restore_survey(struct lifecycle *l, const struct lifecycle_survey *survey);

/* ---- seal.c ---- */
void lifecycle__plan_check(struct lifecycle *l, struct node_visit *visit);
void lifecycle__take_check(struct lifecycle *l, const struct lifecycle_survey *survey);

/* ---- service.c ---- */
void lifecycle__open_service(struct lifecycle *l);
void lifecycle__tend_service(struct lifecycle *l, uint64_t write_count, bool is_open);
/* Records that no restore has replaced the cluster up to now. */
void lifecycle__confirm_service(struct lifecycle *l);
/* Whether the cluster serves, and no seal can date from an interruption of its service. */
bool lifecycle__is_running(const struct lifecycle *l);
uint64_t lifecycle__serving_since(const struct lifecycle *l); /* 0: the cluster does not serve */
bool lifecycle__has_served_at(const struct lifecycle *l, uint64_t at_ms);

/* ---- neighbors.c ---- */
/* Whether this node's cluster was created during this start. */
bool lifecycle__is_created(const struct lifecycle *l);
/* Takes a complete survey. */
void lifecycle__observe(struct lifecycle *l, const struct lifecycle_survey *survey);
void lifecycle__forget_neighbors(struct lifecycle *l);

#endif
