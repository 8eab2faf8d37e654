/* The life of a cluster with BACKUP_RESTORE=auto. An operator acts in any order, while machines
 * crash and the archive lags or is unreachable. After each action, production has to settle: one
 * cluster of all its machines, which accepts writes and is in the archive. */
#ifndef PHALANX_BOOTSTRAP_STORY_H
#define PHALANX_BOOTSTRAP_STORY_H

#include "bootstrap/world.h"

#define SITE_PRODUCTION 0
#define SITE_DRILL 1
#define SITE_ELSEWHERE 2

/* A data directory that is not mounted. */
struct volume {
    bool exists;
    size_t identity;
    struct disk disk;
};

struct story {
    size_t actions_left;
    bool has_ended;
    size_t name_count;       /* that were given out */
    bool has_stale_settings; /* each machine lists only those before it, as under kubeadm */
    uint64_t write_percent;  /* of a leader's rounds */

    /* The action in progress. */
    void (*next)(struct world *w); /* its next part; NULL: none is left */
    uint64_t next_at_ms;
    bool awaits_seal;    /* it comes about when the next seal is written, if that is earlier */
    uint64_t calm_at_ms; /* the faults end */
    bool needs_operator; /* production may rightly wait */
    struct volume volumes[MACHINES_MAX];

    /* The truth. */
    struct cluster *current; /* the production cluster that last accepted a write; NULL: none */
    struct data snapshot;    /* of production, at some time */
};

/* ---- story.c ---- */
void story_begin(struct world *w, struct story *story);
/* On each EVENT_FAULT. */
void story_go_on(struct world *w);
/* It runs, or is about to, and the operator counts it as a member. */
bool story_is_production(const struct machine *m);

/* ---- story_actions.c ---- */
void story_create_production(struct world *w, size_t count);
/* One at random, on a settled cluster. */
void story_act(struct world *w);
/* What the reasons to wait advise: keep only the current cluster's folder, and start blank. */
void story_intervene(struct world *w);

/* ---- story_checks.c ---- */
/* A client writes to the leader. */
void story_write(struct world *w, struct cluster *cluster);
void story_check_found(struct world *w, const struct machine *m, const struct cluster *cluster);
/* The machine installs `m->replayed`. */
void story_check_restore(struct world *w, const struct machine *m);
bool story_is_settled(struct world *w);

#endif
