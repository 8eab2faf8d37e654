/* Blank or restored machines that are to form one cluster, in a world on one thread, from one seed:
 * first with faults of all kinds, then with none; then there must be one cluster, within
 * TIME_LIMIT_RETRIES.
 *
 * Under test are src/lifecycle and src/bootstrap unchanged, behind a caller such as the server's: a
 * store that answers late and may lose what it had not answered for, a network, connections
 * reported by something like gossip, a backup archive, and as much of Raft as matters here: that a
 * cluster commits once a majority of its members has started and can talk.
 *
 * A story (story.h) goes on from there: an operator changes, loses and restores that cluster.
 * Or the machines come from etcd (etcd.h). */
#ifndef PHALANX_BOOTSTRAP_WORLD_H
#define PHALANX_BOOTSTRAP_WORLD_H

#include "lifecycle/lifecycle.h"
#include "sim/random.h"
#include "sim/verdict.h"

#include <stdio.h>

#define MACHINES_MAX 14
#define IDENTITIES_MAX 1024
#define CLUSTERS_MAX 64
#define EVENTS_MAX 16384
#define VERSIONS_MAX 64
#define WRITES_MAX (LIFECYCLE_NOTE_COUNT + 1)

#define HEARTBEAT_RETRIES 25

/* After the last fault, in multiples of retry_ms. */
#define TIME_LIMIT_RETRIES 600

/* What was made with a data directory, and ends with it. */
struct identity {
    raft_id id;
    size_t machine;
    bool is_wiped;
    bool is_lost;   /* for ever, and no other takes its name */
    bool was_reset; /* and belongs to nothing but what it has bootstrapped since */
    uint64_t found; /* the last cluster that it was told to found and not to drop */
};

/* What happened before the machines start. */
enum past {
    PAST_NOTHING,
    PAST_SNAPSHOT,  /* some were restored from one snapshot */
    PAST_BACKUP,    /* from one backup, each with its own bump */
    PAST_SURVIVORS, /* from their own logs, of different lengths */
    PAST_LOST,      /* all are blank, and the archive has their old cluster */
    PAST_LOST_AUTO, /* the same with BACKUP_RESTORE=auto */
    PAST_STORY,     /* none yet: the operator makes one */
    PAST_ETCD,      /* they run etcd, and convert its data one by one */
};

/* What a store holds. */
struct content {
    uint32_t writes[CLUSTERS_MAX]; /* so many of those that each cluster has accepted */
    int64_t revision;
};

/* A restored state. */
struct data {
    uint64_t digest; /* 0: none */
    uint64_t family;
    raft_term term; /* 0: the first */
    raft_index index;
    struct content content;
    struct node_source source;
    size_t voter_count; /* for an automatic restore */
    bool is_drill;
    struct node_conversion etcd;
};

struct note {
    uint8_t data[LIFECYCLE_NOTE_BYTES_MAX];
    size_t len;
};

/* What lies beside the stores, and stays when they are set aside. */
struct files {
    struct node_record record;
    struct data member; /* etcd's folder member/; its digest is its fingerprint */
    struct data aside;  /* what `phalanx recover` makes of the newest aside-N */
    bool has_aside;
    bool has_guard; /* etcd cannot start */
};

/* The disk of a machine: survives crashes, not wipes. */
struct disk {
    struct note notes[LIFECYCLE_NOTE_COUNT];
    struct data data;
    uint64_t cluster_id;
    struct raft_configuration members;
    bool has_committed;
    struct files files;
    raft_index written_index; /* by advice_replicate() */
    raft_term written_term;
    bool has_log;
    bool is_log_corrupt;
};

/* A cluster's folder in the archive. */
struct folder {
    uint64_t cluster_id; /* 0: it was moved away */
    bool is_copy;        /* it is in the copy of the archive that the operator made for a drill */
    struct node_archived now;
    struct {
        uint64_t at_ms;
        struct node_archived seen;
    } versions[VERSIONS_MAX]; /* a ring, for readers that lag */
    size_t version_count;
    struct {
        uint64_t rank;
        uint64_t at_ms;
        uint64_t withdrawn_at_ms; /* 0: it stands */
    } seals[VERSIONS_MAX];
    size_t seal_count;
    struct content content;
    size_t voter_count;      /* by its log */
    uint64_t sealed_ms;      /* when its last seal was written, */
    struct content archived; /* and what it had uploaded and accepted by then */
    struct content accepted;
    uint64_t beats_until_ms; /* of a cluster from before this world */
    uint64_t failover_pulse; /* its signs of life at `phalanx backup failover` */
    bool lacks_part;
    bool is_corrupt; /* which only a replay notices */
};

/* How one machine sees the store. */
enum view {
    VIEW_OF_SITE,    /* like the other machines of its site */
    VIEW_UNMOUNTED,  /* every visit fails */
    VIEW_NO_BACKUP,  /* BACKUP_URL is not set */
    VIEW_SLOW,       /* a visit takes longer than a starting node holds its writes */
    VIEW_PRIVILEGED, /* its credentials work while those of its site are refused */
};

/* What a story gives a machine. */
struct setup {
    char names[MEMBERS_MAX][8];
    size_t name_count;
    size_t expect;
    size_t site; /* machines of different sites do not reach each other */
    enum view view;
    bool uses_copy;      /* of the archive */
    bool lacks_auto;     /* BACKUP_RESTORE=off */
    bool joins_existing; /* --initial-cluster-state existing */
};

struct machine {
    char name[NAME_BYTES_MAX];
    size_t identity;
    struct disk disk;
    struct lifecycle *l; /* NULL: down */
    uint64_t life;       /* counts starts: what was under way before is void */
    uint64_t waking_ms;  /* when an event for its deadline is due; 0: none */
    uint64_t paused_until_ms;
    struct setup setup;
    bool is_retired;     /* the operator has replaced it */
    bool is_invited;     /* the operator adds it to the cluster */
    bool stays_learner;  /* and does not promote it */
    uint64_t resumed_ms; /* its start, or the end of its last pause */
    bool is_lost;        /* or turned off */
    bool has_started;    /* ever; until then it may be a member of the old cluster */
    bool resets;         /* its next start has --reset-bootstrap */
    unsigned flags;      /* the one-time flags that stay set */
    unsigned used_flags; /* those with which it has run */
    /* The server's memory. */
    bool is_performing;
    struct lifecycle_action writes[WRITES_MAX]; /* in flight, the oldest first */
    size_t write_count;
    uint64_t stored_ms;                 /* when the last of them is done */
    struct note digest, standing;       /* advertised */
    uint64_t connected[IDENTITIES_MAX]; /* a digest of what was reported; 0: it is not */
    struct node_visit visit;
    bool has_visit_failed;
    struct data replayed;
    uint64_t write_count_of_clients;
};

/* It exists: somebody was told so. */
struct cluster {
    uint64_t id;
    struct data base;
    struct raft_configuration first;
    struct raft_configuration configuration; /* with the voters that were added since */
    bool has_committed;
    struct machine *leader; /* in the last round; NULL: none */
    struct content content;
    uint64_t entry_count;   /* by advice_replicate() */
    bool is_replaced;       /* a later automatic restore has accepted a write */
    uint64_t fenced_at_ms;  /* the last seal before it was replaced */
    uint64_t cut_off_at_ms; /* it last served while it could not reach the archive; 0: never */
    uint64_t sealed_at_ms;  /* since when its leader has refused writes; 0: it does not */
    uint64_t steady_at_ms;  /* since when it has served with one leader that reaches the archive */
    uint64_t served_at_ms;
};

enum event_kind {
    EVENT_START,
    EVENT_WAKE,
    EVENT_LOOK,
    EVENT_MESSAGE,
    EVENT_WRITTEN,
    EVENT_VISIT_WRITES,
    EVENT_VISIT_READS,
    EVENT_REPLAYED,
    EVENT_CLOSED,
    EVENT_FAULT,
    EVENT_RAFT,
    EVENT_INVITE
};

struct event {
    uint64_t at_ms;
    uint64_t order; /* of those at one time */
    enum event_kind kind;
    size_t machine;
    uint64_t life;
    uint64_t number; /* a cluster */
    raft_id from, to;
    size_t len;
    uint8_t *bytes; /* a message's; owned */
};

struct world {
    uint64_t seed;
    bool is_verbose;
    struct sim_random random;
    uint64_t now_ms;
    uint64_t digest;
    uint64_t order;

    bool has_names;
    const char *names[MACHINES_MAX];
    size_t machine_count, expect;
    uint64_t retry_ms;
    enum past past;
    uint64_t old_cluster_ends_ms;              /* it writes heartbeats until then */
    uint64_t archive_returns_ms[MACHINES_MAX]; /* it is unreachable until then, for each site */
    uint64_t lag_ms;                           /* of the archive, at most */
    uint64_t listing_cost;
    bool has_set_label;
    bool is_archive_of_2_3; /* clusters state no facts, until the operator upgrades */
    struct story *story;    /* NULL: there is none */
    struct etcd *etcd;      /* likewise */
    struct machine *forced; /* the operator will force it, as the majority is away; or NULL */
    bool needs_operator;    /* a fault has left a state that only an operator can end */
    bool is_operated;       /* the operator replaces clusters, so the checks of startup.h apply */
    bool has_runbooks;
    raft_index acknowledged_index;
    bool has_wiped;
    /* The weather, by seed. */
    bool has_faults;  /* now */
    bool is_careless; /* committed clusters may be wiped away: nothing has to come of it */
    uint64_t faults_end_ms;
    uint64_t loss, duplication, lateness, crash_ppm, pause; /* percent but for the one */
    uint64_t latency_ms, sync_ms;
    uint64_t ambushed; /* kinds of messages, a bit each, that suffer more than others: */
    uint64_t ambush;   /* so many percent of them are late, some lost, or the last word for long */
    uint64_t pace;     /* of faults: higher is faster */
    size_t wipes_left, losses_left, resets_left;
    bool is_cut[MACHINES_MAX][MACHINES_MAX]; /* from, to */

    struct machine machines[MACHINES_MAX];
    struct identity identities[IDENTITIES_MAX];
    size_t identity_count;
    struct cluster clusters[CLUSTERS_MAX];
    size_t cluster_count;
    struct folder folders[CLUSTERS_MAX];
    size_t folder_count;
    struct event events[EVENTS_MAX];
    size_t event_count;

    size_t fault_count, message_count;
    uint64_t settled_ms; /* when all was well */
    struct verdict verdict;
};

#define LOG(w, ...) \
    do { \
        if ((w)->is_verbose) { \
            printf("%8llu ", (unsigned long long)(w)->now_ms); \
            printf(__VA_ARGS__); \
            printf("\n"); \
        } \
    } while (0)

/* ---- world.c ---- */
enum world_kind { WORLD_BOOTSTRAP, WORLD_STORY, WORLD_ETCD, WORLD_RUNBOOKS };
void world_run(struct world *w, uint64_t seed, enum world_kind kind, bool is_verbose);
void world_tell_who_waits(struct world *w);

/* ---- events.c ---- */
/* Takes `event` over, in `delay_ms` from now. */
void events_add(struct world *w, uint64_t delay_ms, struct event event);
bool events_take(struct world *w, struct event *ret_event);
void events_clear(struct world *w);

/* ---- machine.c ---- */
void machine_start(struct world *w, struct machine *m);
/* What was under way to its disk is there afterwards, or not. */
void machine_crash(struct world *w, struct machine *m);
/* A new data directory, a new identity, the same name. */
void machine_wipe(struct world *w, struct machine *m);
/* Restart it with --reset-bootstrap. */
void machine_reset(struct world *w, struct machine *m);
void machine_handle(struct world *w, struct machine *m, const struct event *event);
void machine_step(struct world *w, struct machine *m, struct lifecycle_event event);
void machine_later(struct world *w, struct machine *m, enum event_kind kind, uint64_t delay_ms,
                   uint64_t number);
void machine_take_identity(struct world *w, struct machine *m);
/* Its directory is empty afterwards. */
void machine_renew(struct world *w, struct machine *m);
bool machine_crashes_here(struct world *w, struct machine *m);
struct lifecycle_config machine_config(const struct world *w, const struct machine *m);
struct identity *machine_identity(struct world *w, const struct machine *m);
/* The wall clocks differ by up to 10 retries. */
uint64_t machine_unix_ms(const struct world *w, const struct machine *m);
struct machine *machine_of(struct world *w, raft_id id);

/* ---- actions.c ---- */
void actions_perform(struct world *w, struct machine *m, const struct lifecycle_action *action);
/* The oldest write in flight reaches the disk. */
void actions_apply_write(struct machine *m, bool is_done);

/* ---- operator.c ---- */
void operator_choose_past(struct world *w);
/* Restore what the past offers into the machine's empty directory. */
void operator_restore(struct world *w, struct machine *m);
/* As store_restore_install() leaves it: a cluster of one, and its notes. */
void operator_install(struct world *w, struct machine *m, const struct data *data);
/* Restart w->forced with --force-new-cluster, unless that was done. */
void operator_force(struct world *w);
/* Whether losing its directory leaves too few machines without a cluster for a second one. */
bool operator_may_wipe(struct world *w, const struct machine *m);

/* ---- archive.c ---- */
/* NULL: there is none. */
struct folder *archive_folder(struct world *w, uint64_t cluster_id);
/* The folder of a cluster that 2.3 ran before this world began. */
void archive_add_old(struct world *w, uint64_t cluster_id, raft_index index);
/* Readers see `folder->now` within the lag. */
void archive_publish(struct world *w, struct folder *folder);
bool archive_is_reachable(const struct world *w, const struct machine *m);
/* Replaces the copy of the archive by one of this cluster's folder. */
void archive_copy(struct world *w, uint64_t cluster_id);
/* `phalanx backup unseal` and `phalanx backup failover`. */
void archive_unseal(struct world *w, uint64_t rank);
void archive_allow_failover(struct world *w, uint64_t cluster_id);
/* Whether the seal of that restore has been withdrawn. */
bool archive_is_overruled(struct world *w, const struct node_source *source, bool is_copy);
/* The two halves of a visit, and a replay. */
void archive_write(struct world *w, struct machine *m);
void archive_read(struct world *w, struct machine *m);
void archive_replay(struct world *w, struct machine *m, uint64_t cluster_id);
/* One step of the leader's uploader. */
void archive_upload(struct world *w, const struct cluster *cluster);

/* ---- network.c ---- */
void network_send(struct world *w, struct machine *from, const struct bootstrap_message *message);
bool network_can_talk(const struct world *w, const struct machine *a, const struct machine *b);
void network_look(struct world *w, struct machine *m);

/* ---- faults.c ---- */
void faults_next(struct world *w);
void faults_partition(struct world *w, uint64_t one_way);
void faults_end(struct world *w);

/* ---- raft.c ---- */
/* Commits in the clusters that can, and takes nodes in. */
void raft_round(struct world *w);
/* A replica that starts applies the configurations of its log. */
void raft_replay(struct world *w, struct machine *m);
struct lifecycle_event raft_tend_event(struct world *w, const struct machine *m);
/* False: it is no member. */
bool raft_remove(struct cluster *cluster, const char *name);

/* ---- checks.c ---- */
struct cluster *check_cluster(struct world *w, uint64_t id);
void check_found(struct world *w, struct machine *m, uint64_t cluster_id,
                 const struct raft_configuration *members);
void check_join(struct world *w, struct machine *m, uint64_t cluster_id);
void check_stop(struct world *w, struct machine *m);
void check_give_up(struct world *w, const struct machine *m);
void check_restore(struct world *w, const struct machine *m);
void check_reason(struct world *w, const struct machine *m);
/* Whether losing one more of its identities leaves a committed cluster with a majority. */
bool check_can_lose(struct world *w, const struct machine *m);
/* All machines that are up belong to one cluster, and it has committed. */
bool check_is_settled(struct world *w);

/* ---- plants.c ---- */
/* False: no such plant, or not in this build; says so. */
bool plant_choose(const char *name);

#endif
