/* All decisions of `run`, as one table in states.c. It is pure: run.c carries out each action and
 * reports how it has ended, and test/turns does the same in a simulated world. invariant.c says
 * what is true in each state.
 *
 *     STARTING -> FIRST_TRY -> SECOND_TRY              REVERTING <- RESTARTING
 *                     |            |                       |            ^
 *                     v            v                       v            v
 *     FAILING <---> WARMING -> SERVING <--------------- ON_PROBATION <--+
 *
 * In the states of that last row, the host follows the folders. A turn leads through these:
 *
 *     CHECKING -> STOPPING -> TRYING -> SOAKING -> ON_PROBATION
 *         |                      |         |
 *         v                      +---------+-----> RETURNING -> SERVING, FAILING or LEAVING
 *     CATCHING_UP -> WARMING or FAILING */
#ifndef PHALANX_CLI_RUN_STATES_H
#define PHALANX_CLI_RUN_STATES_H

#include "phalanx/config/run/values.h"

/* Each is a bit, so that a row of the table can name several. */
enum run_state {
    RUN_STARTING = 1 << 0,   /* no program has started yet */
    RUN_FIRST_TRY = 1 << 1,  /* of a starting host */
    RUN_SECOND_TRY = 1 << 2, /* with its saved values, after the newest have failed */
    RUN_WARMING = 1 << 3,    /* it works, but not yet for the time of a soak */
    RUN_SERVING = 1 << 4,
    RUN_FAILING = 1 << 5,     /* the program runs, and fails its check */
    RUN_CHECKING = 1 << 6,    /* whether the host can judge the change in this turn */
    RUN_CATCHING_UP = 1 << 7, /* it cannot, and takes what the others have passed */
    RUN_STOPPING = 1 << 8,    /* the program, for a trial */
    RUN_TRYING = 1 << 9,      /* until the first check passes */
    RUN_SOAKING = 1 << 10,
    RUN_SOAKING_OFFLINE = 1 << 11, /* without reads, which would delay the checks in an outage */
    RUN_RETURNING = 1 << 12,       /* to the values before the trial */
    RUN_LEAVING = 1 << 13,         /* those have exited too, and the rejection must get out */
    RUN_ON_PROBATION = 1 << 14,    /* soon after a yes */
    RUN_RESTARTING = 1 << 15,      /* after the first crash on probation */
    RUN_REVERTING = 1 << 16,       /* to the previous values, after the second */
};

/* How an action has ended. RUN_READ and the actions on the program can also find its exit. */
enum run_event {
    RUN_READY = 1 << 0, /* for the next action; the result of those that have no other */
    RUN_HAS_READ = 1 << 1,
    RUN_IS_DONE = 1 << 2, /* TURN_DONE */
    RUN_IS_HELD = 1 << 3, /* TURN_WAIT or TURN_SKIP */
    RUN_MAY_GO = 1 << 4,  /* TURN_GO */
    RUN_FOUND = 1 << 5,
    RUN_NOT_FOUND = 1 << 6,
    RUN_WORKS = 1 << 7,
    RUN_FAILS = 1 << 8,    /* its check; after RUN_START, until the time limit */
    RUN_ENDED = 1 << 9,    /* the program has exited with 0 */
    RUN_CRASHED = 1 << 10, /* with any other status, or it could not start */
    /* Of any request. */
    RUN_OUTAGE = 1 << 11,
    RUN_REFUSED = 1 << 12, /* the credential or a permission */
    RUN_ERROR = 1 << 13,   /* any other that may last */
};

enum run_action {
    RUN_READ,      /* the folders, into `newest` */
    RUN_CHOOSE,    /* the next step of the turns; TURN_WRITE is RUN_READY */
    RUN_FIND_GOOD, /* read what the other hosts run, into `found` */
    RUN_WAIT,      /* for a change, the program's exit or `due_at_ms` */
    RUN_BACK_OFF,
    RUN_ABANDON, /* the turn, and back off */
    RUN_REFUSE,  /* say why the newest keys cannot be variables */
    RUN_STOP,    /* the program, within `stop_ms` */
    RUN_LAUNCH,  /* likewise, and start it with `current` */
    RUN_START,   /* likewise, and wait until it passes its check and then outlasts `outlast_ms` */
    RUN_CHECK,   /* after `outlast_ms`; only three failures in a row count */
    RUN_PROBE,   /* run the check once */
    RUN_EXIT,    /* with the program's status */
    RUN_GIVE_UP, /* with the last failure; nothing was started */
};

struct run_settings {
    bool has_check;
    uint64_t soak_ms;
    uint64_t stop_ms; /* between the stop signal and SIGKILL */
};

/* The caller sets the first four fields, and zeroes the others. `current` has the saved values. */
struct run_machine {
    struct run_settings settings;
    struct turn_host *host;          /* the machine keeps it up to date, and gives its verdicts */
    const struct run_values *newest; /* no block: the keys cannot be variables */
    struct run_values current;       /* that the program runs with, or would start with */

    enum run_state state;
    enum run_event event; /* the last one */
    uint64_t now_ms;      /* of that event */
    /* Values that can take the place of `current`. Each is empty outside of its states. */
    struct run_values found;        /* what the other hosts run, from RUN_FIND_GOOD */
    struct run_values fallback;     /* the saved ones, while a starting host tries the newest */
    struct run_values before_trial; /* to which a no or a rollback returns */
    struct run_values before_yes;   /* to which two crashes return */
    struct run_values failed;       /* which return if their replacement fails too */
    uint64_t due_at_ms;             /* when the state's time is up; UINT64_MAX: never */
    uint64_t probation_until_ms;
    uint64_t checked; /* the combination at the last check for a change */
    bool has_saved;   /* there are saved values, which a start must not replace at once */
    bool has_crashed; /* on this probation */
    /* For the action. */
    uint64_t outlast_ms;
    const char *news; /* for the log, before the words "revision N" of `current`; nullptr: none */
};

/* With the defaults of -soak and -stop-timeout. */
struct run_settings run_default_settings(bool has_check);

/* The first action is RUN_READ. */
void run_machine_begin(struct run_machine *machine);

enum run_action run_machine_step(struct run_machine *machine, enum run_event event,
                                 uint64_t now_ms);

/* Frees its values. */
void run_machine_close(struct run_machine *machine);

/* Whether the machine must hear of the program's exit. Otherwise that ends the process at once,
 * even during a request. */
[[nodiscard]] bool run_machine_supervises(const struct run_machine *machine);

[[nodiscard]] bool run_machine_is_healthy(const struct run_machine *machine);

/* Whether `current` should be in the file of saved values. */
[[nodiscard]] bool run_machine_is_proven(const struct run_machine *machine);

#endif
