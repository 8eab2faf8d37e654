/* The program of `run`. A thread forwards signals to it, and ends this process with its status when
 * it exits outside a trial. Only the main thread calls these functions. */
#ifndef PHALANX_CLI_RUN_PROGRAM_H
#define PHALANX_CLI_RUN_PROGRAM_H

#include "phalanx/config/run/values.h"
#include "phalanx/shared/process/signals.h"

struct run_program;

struct run_program_options {
    const char *const *words; /* ends with NULL */
    const struct cli_flags *flags;
    sigset_t blocked; /* from cli_signals_hold() */
    /* Runs on any thread once the program is stopping for good, perhaps more than once. */
    void (*before_exit)(void *context);
    void *context;
};

/* It lasts until the process ends. */
struct run_program *run_program_new(const struct run_program_options *options);

/* Stops the program if it runs, and starts it with these values. */
void run_program_start(struct run_program *program, const struct run_values *values);

/* Waits until the started program works. False: `ret_failure` and stderr say why. */
bool run_program_await(struct run_program *program, struct cli_tail *ret_failure);

/* Both of these, but the program may exit or fail to start. After a failure, start it again. */
bool run_program_try(struct run_program *program, const struct run_values *values,
                     struct cli_tail *ret_failure);

/* Runs -check once, if there is one. */
bool run_program_passes_check(struct run_program *program);

/* Ends this process. The program must not have started. */
_Noreturn void run_program_give_up(struct run_program *program, enum cli_exit end);

#endif
