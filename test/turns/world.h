/* Hosts that take turns with turn_choose(), and a model of the keys that they share. Each request
 * is one event, and chance picks their order. A waiting host wakes only as its watches would. */
#ifndef PHALANX_TURNS_WORLD_H
#define PHALANX_TURNS_WORLD_H

#include "phalanx/shared/mirrors/turn_choice.h"
#include "sim/random.h"

#define HOSTS_MAX 200
#define FOLDERS_MAX 2
#define VERSIONS_MAX 64
#define LATE_PLANS_MAX 8

struct plan {
    size_t host;
    int64_t lease;
    struct turn_folder folders[FOLDERS_MAX];
    int64_t record_revisions[FOLDERS_MAX];
    int64_t key_revisions[FOLDERS_MAX];
    struct turn_record records[FOLDERS_MAX];
};

enum phase { DEAD, READS_FOLDERS, READS_RECORD, READS_LANE, WRITES, RESTARTS, WAITS };

struct host {
    enum phase phase;
    size_t folder; /* that it reads next */
    uint32_t key;
    int64_t lease;
    bool is_broken; /* its program fails with any values */
    bool is_woken;
    int64_t read_revision;
    int64_t record_revisions[FOLDERS_MAX];
    int64_t key_revisions[FOLDERS_MAX];
    struct turn_folder folders[FOLDERS_MAX];
    struct turn_host turn;
    enum turn_step step;
    uint64_t seen; /* the combination at its last choice */
};

struct shared_folder {
    uint64_t version;
    struct turn_record record;
    int64_t record_revision;
    int64_t record_lease;
    int64_t key_leases[HOSTS_MAX]; /* 0: the host has no key */
    int64_t key_revisions[HOSTS_MAX];
    /* The truth about each version. A version of the last folder may cure a bad one of the
     * first. */
    bool is_bad[VERSIONS_MAX];
    bool is_cure[VERSIONS_MAX];
    bool has_passed[VERSIONS_MAX];
};

struct world {
    struct sim_random random;
    bool has_faults;
    int64_t revision;
    size_t host_count;
    size_t folder_count;
    struct host hosts[HOSTS_MAX];
    struct shared_folder folders[FOLDERS_MAX];
    struct plan late_plans[LATE_PLANS_MAX]; /* requests that timed out, and may still apply */
    size_t late_count;
    /* The lease of the host that has found a combination bad; 0: none has, or its lease is gone. */
    int64_t judges[VERSIONS_MAX][VERSIONS_MAX];
    size_t request_count;
    const char *failure; /* the first one; NULL: none */
};

/* store.c */
void store_change(struct world *w, size_t folder);
void store_apply(struct world *w, const struct plan *plan);
void store_expire(struct world *w, int64_t lease);
bool store_has_other_key(const struct world *w, size_t folder, struct turn_lane lane,
                         int64_t lease);

/* host.c. A step returns false if the host has nothing to do. */
void host_start(struct world *w, size_t index, bool has_values);
bool host_step(struct world *w, size_t index);

/* checks.c */
bool is_bad(const struct world *w, const struct turn_folder *folders);
int64_t *judge_of(struct world *w, const struct turn_folder *folders);
void check_restart(struct world *w, const struct host *host);
void check_end(struct world *w);

#endif
