#include "phalanx/config/run/program.h"

#include "os/clock.h"
#include "os/thread.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Without -check, a program works if it runs this long. */
#define SURVIVAL_MS 3000

/* It must also outlast its first successful check. Meanwhile, a load balancer can take it back
 * before the next host leaves. */
#define CHECKED_SURVIVAL_MS 2000

#define CHECK_TIMEOUT_MS 30000 /* by default, for all attempts together */
#define CHECK_PAUSE_MS 250

#define POLL_MS 20

/* Starting a check discards a pending SIGCHLD, so the thread also looks at this interval. */
#define LOOK_MS 1000

struct run_program {
    struct run_program_options options;
    /* Only the main thread uses these. */
    struct run_values values;
    char **environment;
    size_t start_count;
    /* The lock protects the rest. The thread that ends the process holds it till then. */
    pthread_mutex_t lock;
    struct cli_job *job;        /* NULL: none */
    bool is_supervised;         /* the main thread deals with the job's end */
    uint64_t stopping_until_ms; /* a signal has told the program to stop, so it must not restart */
};

/* ---- With the lock held ---------------------------------------------------------------------- */

static _Noreturn void leave(struct run_program *p, int status) {
    p->options.before_exit(p->options.context);
    _exit(status);
}

static bool is_stopping(const struct run_program *p) {
    return clock_ms() < p->stopping_until_ms;
}

/* Returns the status of a job that has ended, unless that is the end of this process too. */
static int finish_job(struct run_program *p) {
    struct cli_job_result result = cli_job_finish(p->job);
    p->job = NULL;
    if (result.had_leftovers)
        cli_error("run: stopped the processes that %s left running", p->options.words[0]);
    if (!p->is_supervised || is_stopping(p))
        leave(p, result.status);
    return result.status;
}

static void take_signal(struct run_program *p, const siginfo_t *info) {
    uint64_t until_ms = cli_signal_stops_until_ms(info->si_signo, CLI_JOB_GRACE_MS);
    if (cli_signal_is_void(info, p->job, true))
        return;
    if (until_ms > p->stopping_until_ms)
        p->stopping_until_ms = until_ms;
    if (p->job != NULL)
        cli_signal_forward(info, p->job);
    else if (p->is_supervised ? is_stopping(p) : cli_signal_ends_wait(info))
        leave(p, 128 + info->si_signo);
}

static void pause_unlocked(struct run_program *p) {
    pthread_mutex_unlock(&p->lock);
    (void)poll(NULL, 0, POLL_MS);
    pthread_mutex_lock(&p->lock);
}

/* A program that drains after SIGTERM may take long, so its host first gives up its turn. */
static void stop_job(struct run_program *p) {
    if (p->stopping_until_ms == UINT64_MAX)
        p->options.before_exit(p->options.context);
    while (is_stopping(p))
        pause_unlocked(p);
    if (p->job == NULL)
        return;
    p->is_supervised = true;
    cli_job_signal(p->job, SIGTERM);
    cli_job_set_deadline(p->job, clock_ms() + CLI_JOB_GRACE_MS);
    while (!cli_job_has_ended(p->job))
        pause_unlocked(p);
    (void)finish_job(p);
}

/* ---- The thread ------------------------------------------------------------------------------ */

static void *take_signals(void *context) {
    struct run_program *p = context;
    for (;;) {
        siginfo_t info;
        bool has_signal = cli_signals_wait(LOOK_MS, &info);
        pthread_mutex_lock(&p->lock);
        if (has_signal)
            take_signal(p, &info);
        if (p->job != NULL && (!p->is_supervised || is_stopping(p)) && cli_job_has_ended(p->job))
            leave(p, finish_job(p));
        pthread_mutex_unlock(&p->lock);
    }
    return NULL;
}

struct run_program *run_program_new(const struct run_program_options *options) {
    struct run_program *p = calloc(1, sizeof *p);
    CHECK(p != NULL && pthread_mutex_init(&p->lock, NULL) == 0);
    p->options = *options;
    CHECK(pthread_detach(thread_start("signals", take_signals, p)) == 0);
    return p;
}

void run_program_give_up(struct run_program *p, enum cli_exit end) {
    pthread_mutex_lock(&p->lock);
    CHECK(p->job == NULL);
    leave(p, (int)end);
}

/* ---- Checks ---------------------------------------------------------------------------------- */

static bool has_exited(struct run_program *p) {
    pthread_mutex_lock(&p->lock);
    bool has_ended = cli_job_has_ended(p->job);
    pthread_mutex_unlock(&p->lock);
    return has_ended;
}

static bool survives(struct run_program *p, uint64_t duration_ms) {
    for (uint64_t until_ms = clock_ms() + duration_ms; clock_ms() < until_ms && !has_exited(p);)
        (void)poll(NULL, 0, POLL_MS);
    return !has_exited(p);
}

/* 0: none. */
static uint64_t check_timeout_ms(const struct run_program *p) {
    const struct cli_flags *flags = p->options.flags;
    return flags->given & CLI_FLAG_BIT(CLI_FLAG_EXEC_TIMEOUT) ? flags->exec_timeout_ms
                                                              : CHECK_TIMEOUT_MS;
}

static uint64_t check_deadline_ms(const struct run_program *p) {
    return check_timeout_ms(p) != 0 ? clock_ms() + check_timeout_ms(p) : UINT64_MAX;
}

static void read_tail(int fd, struct cli_tail *ret_tail) {
    char text[CLI_TAIL_BYTES_MAX + 1] = "";
    off_t size = lseek(fd, 0, SEEK_END);
    off_t start = size > CLI_TAIL_BYTES_MAX ? size - CLI_TAIL_BYTES_MAX : 0;
    *ret_tail = (struct cli_tail){0};
    if (pread(fd, text, CLI_TAIL_BYTES_MAX, start) > 0)
        cli_tail_add_line(ret_tail, text);
}

/* A check fails as long as the program starts, so its errors are kept and not logged. One that the
 * deadline has cut off leaves those of the attempt before it. */
static bool check_once(struct run_program *p, uint64_t deadline_ms, struct cli_tail *errors) {
    int output = memfd_create("errors", MFD_CLOEXEC);
    const struct cli_job_options options = {
        (const char *const[]){"/bin/sh", "-c", "eval \"$1\" </dev/null >/dev/null", "check",
                              p->options.flags->check, NULL},
        p->environment, p->options.blocked, deadline_ms, .streams[STDERR_FILENO] = output};
    struct cli_job *check = output >= 0 ? cli_job_start(&options) : NULL;
    struct cli_job_result result = {.status = 1};
    while (check != NULL && !cli_job_has_ended(check) && survives(p, POLL_MS))
        continue;
    if (check != NULL && !cli_job_has_ended(check))
        cli_job_set_deadline(check, 0);
    if (check != NULL)
        result = cli_job_finish(check);
    if (!result.is_overdue)
        read_tail(output, errors);
    (void)close(output);
    return result.status == 0 && !result.is_overdue;
}

bool run_program_passes_check(struct run_program *p) {
    return p->options.flags->check == NULL ||
           check_once(p, check_deadline_ms(p), &(struct cli_tail){0});
}

static bool becomes_ready(struct run_program *p, struct cli_tail *errors) {
    if (p->options.flags->check == NULL)
        return survives(p, SURVIVAL_MS);
    for (uint64_t deadline_ms = check_deadline_ms(p); !check_once(p, deadline_ms, errors);)
        if (!survives(p, CHECK_PAUSE_MS) || clock_ms() >= deadline_ms)
            return false;
    return survives(p, CHECKED_SURVIVAL_MS);
}

/* ---- Starting -------------------------------------------------------------------------------- */

static bool fail(struct cli_tail *tail, const struct failure *failure) {
    cli_tail_add_line(tail, failure->text);
    cli_error("run: %s", tail->text);
    return false;
}

static bool start(struct run_program *p, const struct run_values *values, bool is_trial,
                  struct cli_tail *ret_failure) {
    struct failure failure = {0};
    free((void *)p->environment);
    run_values_copy(&p->values, values);
    p->environment = run_values_environment(&p->values);
    p->start_count++;
    pthread_mutex_lock(&p->lock);
    stop_job(p);
    p->is_supervised = is_trial;
    p->job = cli_job_start(&(struct cli_job_options){p->options.words, p->environment,
                                                     p->options.blocked, .kill_at_ms = UINT64_MAX});
    int error = p->job == NULL ? errno : 0;
    *ret_failure = (struct cli_tail){0};
    if (error != 0) {
        failure_print(&failure, "%s: %s", p->options.words[0], strerror(error));
        (void)fail(ret_failure, &failure);
    }
    if (error != 0 && !is_trial)
        leave(p, cli_job_start_status(error));
    pthread_mutex_unlock(&p->lock);
    return error == 0;
}

void run_program_start(struct run_program *p, const struct run_values *values) {
    (void)start(p, values, false, &(struct cli_tail){0});
}

bool run_program_await(struct run_program *p, struct cli_tail *ret_failure) {
    struct cli_tail errors = {0};
    struct failure failure = {0};
    const char *name = p->options.words[0];
    bool is_ready = becomes_ready(p, &errors);
    pthread_mutex_lock(&p->lock);
    if (cli_job_has_ended(p->job)) {
        int status = finish_job(p);
        if (status == 0 && p->start_count == 1) /* it is no service, and has done its work */
            leave(p, status);
        errors.text[0] = '\0';
        failure_print(&failure, "%s exited with status %d", name, status);
    } else if (!is_ready) {
        failure_print(&failure,
                      "%s did not pass the check within %g s; -exec-timeout sets the limit", name,
                      (double)check_timeout_ms(p) / 1000);
    } else {
        p->is_supervised = false;
    }
    pthread_mutex_unlock(&p->lock);
    *ret_failure = errors;
    return failure.text[0] == '\0' || fail(ret_failure, &failure);
}

bool run_program_try(struct run_program *p, const struct run_values *values,
                     struct cli_tail *ret_failure) {
    return start(p, values, true, ret_failure) && run_program_await(p, ret_failure);
}
