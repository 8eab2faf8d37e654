#include "phalanx/shared/process/shell.h"

#include "base/failure.h"
#include "os/clock.h"
#include "os/thread.h"
#include "phalanx/line/ignored_signal.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/process/job.h"

#include <errno.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SLOW_MS 10000 /* a command that runs this long is reported */
#define POLL_MS_MAX 50

/* ---- Interruptions --------------------------------------------------------------------------- */

static _Atomic int interruption; /* the signal's number; 0: none */

/* Only its holder may end the process. The main thread holds it while it defers interruptions. */
static pthread_mutex_t exit_lock = PTHREAD_MUTEX_INITIALIZER;
static bool is_deferring;

static struct {
    void (*run)(void *context); /* NULL: there is none */
    void *context;
    sem_t is_due;
} cleanup;

static void note_interruption(int number) {
    interruption = number;
    if (cleanup.run)
        (void)sem_post(&cleanup.is_due);
}

static void handle_interruptions(void (*handler)(int)) {
    const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGPIPE};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (!cli_signal_is_ignored(numbers[i]))
            (void)signal(numbers[i], handler);
}

static _Noreturn void end_by_signal(void) {
    handle_interruptions(SIG_DFL);
    if (cleanup.run)
        cleanup.run(cleanup.context);
    (void)raise(interruption);
    _exit(128 + interruption); /* in case this thread blocks the signal */
}

void cli_shell_defer_interruptions(void) {
    if (!is_deferring)
        pthread_mutex_lock(&exit_lock);
    is_deferring = true;
    handle_interruptions(note_interruption);
}

void cli_shell_exit_if_interrupted(void) {
    if (!is_deferring)
        return;
    if (!cleanup.run)
        handle_interruptions(SIG_DFL);
    if (interruption != 0)
        end_by_signal();
    is_deferring = false;
    pthread_mutex_unlock(&exit_lock);
}

bool cli_shell_is_interrupted(void) {
    return interruption != 0;
}

/* The main thread may be waiting for a server, and a signal handler cannot clean up. */
static void *wait_for_interruption(void *unused) {
    (void)unused;
    while (interruption == 0)
        (void)sem_wait(&cleanup.is_due);
    pthread_mutex_lock(&exit_lock);
    end_by_signal();
}

void cli_shell_on_interruption(void (*clean_up)(void *context), void *context) {
    CHECK(!cleanup.run && sem_init(&cleanup.is_due, 0, 0) == 0);
    cleanup.run = clean_up;
    cleanup.context = context;
    CHECK(pthread_detach(thread_start("cleanup", wait_for_interruption, NULL)) == 0);
    handle_interruptions(note_interruption);
}

/* ---- Commands -------------------------------------------------------------------------------- */

/* A shell exits with 126 or 127 if it cannot start a program. */
static enum cli_shell_end failure_of(int status) {
    if (status == 126 || status == 127)
        return CLI_SHELL_NOT_STARTED;
    bool was_killed = status == 128 + SIGKILL || status == 128 + SIGTERM;
    return was_killed ? CLI_SHELL_UNFINISHED : CLI_SHELL_FAILED;
}

static enum cli_shell_end wait_for(const struct cli_shell *shell, struct cli_job *job,
                                   struct cli_capture *capture, struct failure *ret_failure) {
    uint64_t started_at_ms = clock_ms(), slow_ms = SLOW_MS;
    while (!cli_job_has_ended(job) && interruption == 0) {
        uint64_t elapsed_ms = clock_ms() - started_at_ms;
        if (shell->timeout_ms != 0 && elapsed_ms >= shell->timeout_ms)
            break;
        if (elapsed_ms >= slow_ms) {
            cli_error("%s: %s: still running after %" PRIu64
                      " s; later changes wait until it ends or exceeds -exec-timeout",
                      shell->name, shell->command, elapsed_ms / 1000);
            slow_ms = 4 * elapsed_ms;
        }
        cli_capture_relay(capture, (int)least(1 + elapsed_ms / 8, POLL_MS_MAX));
    }
    cli_job_set_deadline(job, clock_ms() + CLI_JOB_GRACE_MS);
    while (!cli_job_has_ended(job))
        cli_capture_relay(capture, POLL_MS_MAX);
    struct cli_job_result result = cli_job_finish(job);
    if (interruption != 0)
        return CLI_SHELL_UNFINISHED;
    if (result.is_overdue)
        return FAILURE(ret_failure, CLI_SHELL_UNFINISHED,
                       "timed out after %g s; -exec-timeout sets the limit",
                       (double)shell->timeout_ms / 1000);
    if (result.status == 0)
        return CLI_SHELL_SUCCEEDED;
    return FAILURE(ret_failure, failure_of(result.status), "exit status %d", result.status);
}

/* NULL: errno says why. */
static struct cli_job *start(const struct cli_shell *shell, const struct cli_capture *capture) {
    int input = memfd_create("value", MFD_CLOEXEC); /* unlike a pipe, it may stay unread */
    if (input < 0)
        return NULL;
    char **environment = cli_environment_new(shell->variables, shell->variable_count);
    const struct cli_job_options options = {
        .words = (const char *const[]){"/bin/sh", "-c", shell->command, "sh", NULL},
        .environment = environment,
        .kill_at_ms = UINT64_MAX,
        .notice_ms = CLI_JOB_GRACE_MS,
        .is_hook = true,
        .streams = {input, capture->write_ends[0], capture->write_ends[1]},
    };
    bool has_input =
        pwrite(input, shell->input.data, shell->input.len, 0) == (ssize_t)shell->input.len;
    struct cli_job *job = has_input ? cli_job_start(&options) : NULL;
    (void)close(input);
    free(environment);
    return job;
}

enum cli_shell_end cli_shell_run(const struct cli_shell *shell) {
    struct cli_capture capture;
    struct failure failure = {0};
    cli_shell_defer_interruptions();
    struct cli_job *job =
        cli_capture_open(&capture, shell->ret_tail) ? start(shell, &capture) : NULL;
    enum cli_shell_end end = job ? wait_for(shell, job, &capture, &failure)
                                 : FAILURE(&failure, CLI_SHELL_NOT_STARTED, "%s", strerror(errno));
    cli_capture_close(&capture);
    if (failure.text[0] != '\0')
        cli_error("%s: %s: %s", shell->name, shell->command, failure.text);
    if (shell->ret_tail)
        cli_tail_add_line(shell->ret_tail, failure.text);
    return end;
}
