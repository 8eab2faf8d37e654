/* Runs the shell command of -exec or -check as a job, and reports how it failed. */
#ifndef PHALANX_CLI_SHELL_H
#define PHALANX_CLI_SHELL_H

#include "phalanx/shared/process/capture.h"

struct cli_shell {
    const char *name; /* begins each message */
    const char *command;
    struct bytes input;
    char *const *variables; /* each NAME=value */
    size_t variable_count;
    uint64_t timeout_ms;       /* 0: none */
    struct cli_tail *ret_tail; /* gets the last lines of output, and how it failed; or NULL */
};

enum cli_shell_end {
    CLI_SHELL_SUCCEEDED,
    CLI_SHELL_FAILED,
    CLI_SHELL_NOT_STARTED,
    CLI_SHELL_UNFINISHED, /* it timed out, or was killed */
};

/* Defers interruptions, and waits for the command. */
enum cli_shell_end cli_shell_run(const struct cli_shell *shell);

/* Between these calls, a signal that would end the CLI only stops jobs, so the caller can clean
 * up. */
void cli_shell_defer_interruptions(void);
void cli_shell_exit_if_interrupted(void);
bool cli_shell_is_interrupted(void);

/* From now on, `clean_up` runs before such a signal ends the CLI. It runs on any thread, but never
 * while interruptions are deferred. Call this once. */
void cli_shell_on_interruption(void (*clean_up)(void *context), void *context);

#endif
