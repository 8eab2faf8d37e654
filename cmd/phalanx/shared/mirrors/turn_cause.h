/* Why a rollout has stopped. The record of the turns and the reports both name it. */
#ifndef PHALANX_CLI_TURN_CAUSE_H
#define PHALANX_CLI_TURN_CAUSE_H

enum turn_cause {
    TURN_CAUSE_FAILED,    /* the host has tried the change, and says no; also any unknown cause */
    TURN_CAUSE_TIMED_OUT, /* the program has not passed -check within -exec-timeout */
    TURN_CAUSE_VANISHED,  /* the host has ended in its turn, or lost its lease, without a verdict */
    TURN_CAUSE_CRASHED,   /* the program has crashed twice soon after the host's yes */
};

const char *turn_cause_name(enum turn_cause cause);
enum turn_cause turn_cause_of(const char *name);

/* Cuts the cause off HOST/CAUSE, as a record has it. A host's name has no slash. */
enum turn_cause turn_cause_cut(char *host);

#endif
