#include "phalanx/keys/shell.h"

#include "os/clock.h"
#include "phalanx/ignored_signal.h"
#include "phalanx/keys/job.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SLOW_MS 10000 /* a command that runs this long is reported */
#define POLL_MS_MAX 50

static _Atomic int interruption; /* the signal's number; 0: none */

static void note_interruption(int number) {
    interruption = number;
}

static void handle_interruptions(void (*handler)(int)) {
    const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGPIPE};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (!cli_signal_is_ignored(numbers[i]))
            (void)signal(numbers[i], handler);
}

void cli_shell_defer_interruptions(void) {
    handle_interruptions(note_interruption);
}

void cli_shell_exit_if_interrupted(void) {
    handle_interruptions(SIG_DFL);
    if (interruption == 0)
        return;
    (void)raise(interruption);
    _exit(128 + interruption); /* the first process of a container survives its own signal */
}

static bool wait_for(const struct cli_shell *shell, struct cli_job *job) {
    uint64_t started_at_ms = clock_ms(), slow_ms = SLOW_MS;
    while (!cli_job_has_ended(job) && interruption == 0) {
        uint64_t elapsed_ms = clock_ms() - started_at_ms;
        if (shell->timeout_ms != 0 && elapsed_ms >= shell->timeout_ms) {
            cli_error("%s: %s: timed out after %g s; -exec-timeout sets the limit", shell->name,
                      shell->command, (double)shell->timeout_ms / 1000);
            break;
        }
        if (elapsed_ms >= slow_ms) {
            cli_error("%s: %s: still running after %" PRIu64
                      " s; later changes wait until it ends or exceeds -exec-timeout",
                      shell->name, shell->command, elapsed_ms / 1000);
            slow_ms = 4 * elapsed_ms;
        }
        (void)poll(NULL, 0, (int)least(1 + elapsed_ms / 8, POLL_MS_MAX));
    }
    cli_job_set_deadline(job, clock_ms() + CLI_JOB_GRACE_MS);
    struct cli_job_result result = cli_job_finish(job);
    if (result.is_overdue || interruption != 0)
        return false;
    if (result.status != 0)
        cli_error("%s: %s: exit status %d", shell->name, shell->command, result.status);
    return result.status == 0;
}

bool cli_shell_run(const struct cli_shell *shell) {
    char **environment = cli_environment_new(shell->variables, shell->variable_count);
    const struct cli_job_options options = {
        .words = (const char *const[]){"/bin/sh", "-c", shell->command, "sh", NULL},
        .environment = environment,
        .kill_at_ms = UINT64_MAX,
        .notice_ms = CLI_JOB_GRACE_MS,
        .is_hook = true,
        .input = memfd_create("value", MFD_CLOEXEC), /* unlike a pipe, it may stay unread */
    };
    cli_shell_defer_interruptions();
    bool has_input = options.input >= 0 && pwrite(options.input, shell->input.data,
                                                  shell->input.len, 0) == (ssize_t)shell->input.len;
    struct cli_job *job = has_input ? cli_job_start(&options) : NULL;
    if (job == NULL)
        cli_error("%s: %s: %s", shell->name, shell->command, strerror(errno));
    (void)close(options.input);
    free(environment);
    return job != NULL && wait_for(shell, job);
}
