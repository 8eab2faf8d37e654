/* One run of `phalanx import -source` in simulated time. The CLI's code is unchanged: seams.c takes
 * the place of its RPC client and its clock, and time passes whenever it waits.
 *
 *   run.c           chooses the scenario, and plays the operator
 *   applications.c  the clients of the source
 *   faults.c        what goes wrong
 *   checks.c        what docs/from-etcd.md promises
 *
 * The CLI has static state, so each run has a process of its own, and frees nothing. */
#ifndef PHALANX_TEST_IMPORT_WORLD_H
#define PHALANX_TEST_IMPORT_WORLD_H

#include "cluster.h"
#include "phalanx/line/exit.h"
#include "sim/random.h"

#define WORLD_TICK_MS 20

/* Each run has a random set of these. */
enum fault {
    /* An import with -follow must outlast these: */
    FAULT_SOURCE_OUTAGE,
    FAULT_TARGET_OUTAGE,
    FAULT_COMPACTION,
    FAULT_LOST_RESPONSE,
    FAULT_LATE_REQUEST,
    FAULT_LAGGING_MEMBER,
    FAULT_LEARNER,
    FAULT_READ_RULE,
    /* After these it may fail, but it must not report a wrong success: */
    FAULT_OTHER_KEY, /* another client of the target puts a key of its own */
    FAULT_OTHER_PUT, /* or overwrites a copied key */
    FAULT_OTHER_DELETE,
    FAULT_OTHER_REVOKE,
    FAULT_TARGET_REPLACED,
    FAULT_TARGET_RESTORED,
    FAULT_SOURCE_RESTORED, /* and its revision passes the old one again */
    /* After these it must fail, and the target must keep its keys: */
    FAULT_SOURCE_EMPTIED,
    FAULT_SOURCE_REPLACED,
    FAULT_COUNT,
};

#define FAULT_BIT(fault) (1U << (fault))
#define FAULTS_ORDINARY (FAULT_BIT(FAULT_OTHER_KEY) - 1)
#define FAULTS_OF_LOST_SOURCE (FAULT_BIT(FAULT_SOURCE_EMPTIED) | FAULT_BIT(FAULT_SOURCE_REPLACED))

enum mode { MODE_ALONE, MODE_MERGE, MODE_REPLACE };

/* Each side has two members. The address of a member is 127.0.0.1:PORT, but no socket is opened. */
enum port { PORT_SOURCE = 1, PORT_SOURCE_2, PORT_TARGET, PORT_TARGET_2, PORT_END };

struct server {
    struct cluster *cluster;
    uint64_t down_until_ms;
    bool is_silent;        /* while it is down, it drops packets instead of refusing them */
    unsigned outage_count; /* a connection ends when this changes */
    bool is_learner;       /* it refuses etcd's API */
    uint64_t lag_ms;       /* of its lease list; a new watch then reports an old revision too */
};

struct world {
    bool is_verbose;
    int report_fd; /* for the reason of a failure */
    struct sim_random random;
    uint64_t now_ms;
    struct server servers[PORT_END];
    /* The scenario: */
    enum mode mode;
    bool follows;
    bool is_patient; /* Ctrl-C comes long after the last outage */
    unsigned faults; /* FAULT_BIT() of each that may happen */
    uint64_t round_trip_ms;
    uint64_t key_count;
    uint64_t fault_every_ms;
    uint64_t faults_end_at_ms; /* for all but the ordinary faults, this is before Ctrl-C */
    uint64_t writes_end_at_ms;
    uint64_t interrupt_at_ms;
    uint64_t deadline_at_ms;
    /* What has happened: */
    unsigned struck; /* FAULT_BIT() of each fault that has happened */
    int64_t newest_lease;
    int64_t start_revision; /* of the target, when the import began */
    bool has_import_written;
    bool has_hidden_loss; /* a late grant has brought back a lease without its keys */
    bool has_other_key;   /* the target got OTHER_KEY from another client */
    bool has_other_put;   /* another client has overwritten the copy of STABLE_KEY */
    bool had_stable_key;  /* the target had STABLE_KEY when the source was lost */
};

/* A key of the source that no application changes, and a key that the source never has. */
#define STABLE_KEY "key/stable"
#define OTHER_KEY "other"

extern struct world world;

/* ---- world.c */

struct cluster *world_source(void);
struct cluster *world_target(void);
uint64_t world_below(uint64_t bound);
/* True on one tick in this time, on average. */
bool world_happens_every(uint64_t ms);
void world_elapse(uint64_t ms);
__attribute__((format(printf, 1, 2))) void world_trace(const char *format, ...);
/* Ends the run. */
__attribute__((format(printf, 1, 2))) _Noreturn void world_fail(const char *format, ...);

/* ---- run.c */

/* Returns if the run has passed. The CLI's stdout must be a file that can be read. */
void run_seed(uint64_t seed);
void run_tick(void);

/* ---- applications.c */

void applications_fill(void);
/* Leases of 10 s that stay alive, each with a key. */
void applications_register(size_t count);
void applications_write(void);
void applications_tick(void);

/* ---- faults.c */

void faults_choose(void);
void faults_tick(void);
/* Whether an ordinary fault hits this request. */
bool faults_hit(enum fault fault, uint64_t percent);
/* Between a request of the CLI and its response. */
void faults_after_request(const struct server *server, const struct kv_request *request);
/* The CLI has learned that a transaction was applied. */
void faults_after_batch(void);
/* Applies a write later, like a request whose packets are sent again after its retry. */
void faults_delay(struct cluster *cluster, const struct kv_request *request,
                  const struct kv_txn *txn);
void faults_deliver_delayed(void);

/* ---- checks.c */

/* `output` has all that the import has printed. */
void checks_after_exit(enum cli_exit end, const char *output);
void checks_expect_equal(const char *output);

#endif
