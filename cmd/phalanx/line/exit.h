/* Exit statuses. Scripts rely on them. */
#ifndef PHALANX_CLI_EXIT_H
#define PHALANX_CLI_EXIT_H

enum cli_exit {
    CLI_EXIT_OK = 0,
    CLI_EXIT_ERROR = 1,
    CLI_EXIT_USAGE = 2,
    CLI_EXIT_NOT_FOUND = 3,    /* there is no such key, or no such node */
    CLI_EXIT_UNAVAILABLE = 4,  /* no server could do it now, and certainly nothing was applied */
    CLI_EXIT_UNKNOWN = 5,      /* a write or a change that may or may not have been applied */
    CLI_EXIT_PRECONDITION = 6, /* -prev-revision did not match, or the cluster refused the change;
                                  nothing was applied */
};

/* A command gave up after -wait. `lock` and `elect` pass on the status of their command, so this
 * one is apart from the usual ones: it is EX_TEMPFAIL of sysexits.h. */
#define CLI_EXIT_GAVE_UP ((enum cli_exit)75)

#endif
