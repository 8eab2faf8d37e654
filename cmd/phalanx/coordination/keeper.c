#include "phalanx/coordination/keeper.h"

#include "os/clock.h"
#include "os/thread.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/lease_requests.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* After a renewal that failed. */
#define PAUSE_MS 200

#define TTL_S_DEFAULT 10

/* A lock is renewed after a tenth of its TTL, and its job is stopped when a fifth is left. The 10.5
 * s in between cover a failover of 7 s, and an attempt at the dead leader. */
#define LOCK_TTL_S_DEFAULT 15

#define KILL_MARGIN_MS_MAX 2000

/* Makes the thread renew a new lease at once, which also connects it before it has to revoke. */
#define SIGNAL_WAKE SIGRTMIN

struct cli_keeper {
    const char *command;
    struct cli_caller *caller; /* for the thread */
    bool is_lock;
    uint64_t ttl_ms;
    pthread_t thread;
    pthread_mutex_t lock; /* over the rest. The thread that ends the process holds it till then */
    int64_t lease;        /* 0: none */
    uint64_t end_at_ms;   /* the lease lasts beyond this time */
    struct cli_job *job;  /* NULL: none */
    const char *program;
    bool is_lost;
    bool is_unreachable;         /* the last renewal has failed */
    uint64_t withdrawn_until_ms; /* a stopping service gets no lease before this time */
    int lingering_signal;        /* the one that interrupted a lingering job; 0: none */
    bool has_reported_lingering;
};

uint64_t cli_keeper_ttl_ms(const struct cli_flags *flags, bool is_lock) {
    int64_t default_s = is_lock ? LOCK_TTL_S_DEFAULT : TTL_S_DEFAULT;
    return 1000 * (uint64_t)(flags->ttl_s != 0 ? flags->ttl_s : default_s);
}

/* SIGKILL comes this long before the lease can expire. A busy machine needs that time to find and
 * end the processes. */
static uint64_t kill_margin_ms(const struct cli_keeper *keeper) {
    return least(keeper->ttl_ms / 10, KILL_MARGIN_MS_MAX);
}

static uint64_t notice_ms(const struct cli_keeper *keeper) {
    return least(keeper->ttl_ms / 5 - kill_margin_ms(keeper), CLI_JOB_GRACE_MS);
}

/* ---- With the mutex held --------------------------------------------------------------------- */

static void revoke_lease(struct cli_keeper *keeper, struct cli_caller *caller) {
    if (keeper->lease == 0)
        return;
    cli_caller_expect(caller, RPC_NOT_FOUND);
    enum cli_exit end = cli_lease_revoke(caller, keeper->command, keeper->lease);
    if (!cli_exit_is_outage(end))
        keeper->lease = 0;
}

static _Noreturn void leave(struct cli_keeper *keeper, struct cli_caller *caller, int status) {
    revoke_lease(keeper, caller);
    _exit(status);
}

static void set_end(struct cli_keeper *keeper, uint64_t end_at_ms) {
    keeper->end_at_ms = end_at_ms;
    if (keeper->job != NULL && keeper->is_lock)
        cli_job_set_deadline(keeper->job, end_at_ms);
}

static void lose(struct cli_keeper *keeper, const char *reason) {
    if (keeper->is_lost)
        return;
    keeper->is_lost = true;
    set_end(keeper, least(keeper->end_at_ms, clock_ms() + notice_ms(keeper)));
    cli_error("%s: %s: another client may hold the lock", keeper->command, reason);
    if (keeper->job == NULL)
        _exit(CLI_EXIT_ERROR);
}

static _Noreturn void finish_job(struct cli_keeper *keeper) {
    struct cli_job_result result = cli_job_finish(keeper->job);
    if (result.had_leftovers)
        cli_error("%s: stopped the processes that %s left running", keeper->command,
                  keeper->program);
    if (result.is_overdue && !keeper->is_lost)
        cli_error("%s: stopped the job, because the lease was not renewed in time",
                  keeper->command);
    if (keeper->lingering_signal != 0)
        result.status = 128 + keeper->lingering_signal;
    bool has_failed = result.is_overdue || keeper->is_lost;
    leave(keeper, keeper->caller,
          result.status == 0 && has_failed ? CLI_EXIT_ERROR : result.status);
}

/* A service that survives a doubtful signal returns. In an outage, keep() revokes the lease. */
static void withdraw_if_stopping(struct cli_keeper *keeper, int number) {
    uint64_t until_ms = cli_job_is_stopping(keeper->job)
                            ? UINT64_MAX
                            : cli_signal_stops_until_ms(number, keeper->ttl_ms);
    if (until_ms == 0 || until_ms < keeper->withdrawn_until_ms)
        return;
    keeper->withdrawn_until_ms = until_ms;
    if (!keeper->is_unreachable)
        revoke_lease(keeper, keeper->caller);
}

static void take_signal(struct cli_keeper *keeper, const siginfo_t *info) {
    int number = info->si_signo;
    if (cli_signal_is_void(info, keeper->job, !keeper->is_lock))
        return;
    if (keeper->job == NULL && cli_signal_ends_wait(info))
        leave(keeper, keeper->caller, 128 + number);
    if (keeper->job == NULL)
        return;
    if (cli_job_has_ended(keeper->job))
        finish_job(keeper);
    if (!keeper->is_lock)
        withdraw_if_stopping(keeper, number);
    if (number != SIGCHLD && cli_job_is_lingering(keeper->job))
        keeper->lingering_signal = number;
    cli_signal_forward(info, keeper->job);
}

static void report_lingering(struct cli_keeper *keeper) {
    if (keeper->has_reported_lingering || !keeper->job || !cli_job_is_lingering(keeper->job))
        return;
    keeper->has_reported_lingering = true;
    cli_error("%s: waiting for the processes that %s left running; start a daemon with setsid",
              keeper->command, keeper->program);
}

/* A refusal may be over before the backoff is. So a lock ignores the backoff shortly before its job
 * would be stopped. */
static bool may_renew(struct cli_keeper *keeper, uint64_t now_ms) {
    uint64_t stop_at_ms = keeper->end_at_ms - notice_ms(keeper);
    bool is_last_chance =
        keeper->is_lock && now_ms < stop_at_ms && now_ms + notice_ms(keeper) >= stop_at_ms;
    return is_last_chance || !cli_caller_is_backing_off(keeper->caller);
}

/* Releases the mutex during the request. Returns the time of the next renewal. */
static uint64_t renew(struct cli_keeper *keeper) {
    uint64_t sent_at_ms = clock_ms();
    int64_t lease = keeper->lease, ttl_s = 0;
    if (lease == 0 || keeper->is_lost)
        return sent_at_ms + keeper->ttl_ms;
    enum cli_exit end = CLI_EXIT_ERROR;
    if (may_renew(keeper, sent_at_ms)) {
        pthread_mutex_unlock(&keeper->lock);
        end = cli_lease_renew(keeper->caller, keeper->command, lease, &ttl_s);
        pthread_mutex_lock(&keeper->lock);
    }
    keeper->is_unreachable = end != CLI_EXIT_OK;
    if (lease != keeper->lease || keeper->is_lost)
        return sent_at_ms;
    if (end == CLI_EXIT_OK)
        set_end(keeper, sent_at_ms + (uint64_t)ttl_s * 1000 - kill_margin_ms(keeper));
    if (keeper->is_lock && (end == CLI_EXIT_NOT_FOUND || clock_ms() >= keeper->end_at_ms))
        lose(keeper, "the lease has expired");
    if (end == CLI_EXIT_NOT_FOUND)
        keeper->lease = 0;
    uint64_t interval_ms = keeper->ttl_ms / (keeper->is_lock ? 10 : 5);
    return end == CLI_EXIT_OK ? sent_at_ms + interval_ms : clock_ms() + PAUSE_MS;
}

/* ---- The threads ----------------------------------------------------------------------------- */

static void *keep(void *context) {
    struct cli_keeper *keeper = context;
    for (uint64_t renew_at_ms = 0;;) {
        siginfo_t info; /* SIGNAL_WAKE only ends the wait */
        bool has_signal = cli_signals_wait(renew_at_ms - least(clock_ms(), renew_at_ms), &info);
        pthread_mutex_lock(&keeper->lock);
        if (has_signal)
            take_signal(keeper, &info);
        else if (keeper->lease != 0 && clock_ms() < keeper->withdrawn_until_ms)
            revoke_lease(keeper, keeper->caller);
        else
            renew_at_ms = renew(keeper);
        if (keeper->lease != 0 && clock_ms() < keeper->withdrawn_until_ms)
            renew_at_ms = clock_ms() + PAUSE_MS;
        report_lingering(keeper);
        pthread_mutex_unlock(&keeper->lock);
    }
    return NULL;
}

struct cli_keeper *cli_keeper_new(const struct cli_invocation *invocation,
                                  const struct cli_caller *caller, bool is_lock) {
    struct cli_keeper *keeper = calloc(1, sizeof *keeper);
    CHECK(keeper != NULL);
    struct cli_flags flags = *invocation->flags;
    keeper->command = invocation->command->name;
    keeper->is_lock = is_lock;
    keeper->ttl_ms = cli_keeper_ttl_ms(&flags, is_lock);
    flags.timeout_ms = least(flags.timeout_ms, keeper->ttl_ms > 3000 ? keeper->ttl_ms / 3 : 1000);
    keeper->caller = cli_caller_new_beside(caller, &flags);
    CHECK(keeper->caller != NULL); /* the same addresses were taken before */
    cli_caller_hurry(keeper->caller);
    cli_caller_set_use(keeper->caller, RPC_USE_RENEWALS);
    CHECK(pthread_mutex_init(&keeper->lock, NULL) == 0);
    keeper->thread = thread_start("keeper", keep, keeper);
    return keeper;
}

enum cli_exit cli_keeper_lease(struct cli_keeper *keeper, struct cli_caller *caller,
                               int64_t *ret_lease) {
    pthread_mutex_lock(&keeper->lock);
    *ret_lease = keeper->lease;
    bool is_withdrawn = clock_ms() < keeper->withdrawn_until_ms;
    pthread_mutex_unlock(&keeper->lock);
    if (is_withdrawn)
        return CLI_EXIT_PRECONDITION;
    if (*ret_lease != 0)
        return CLI_EXIT_OK;
    uint64_t sent_at_ms = clock_ms();
    struct kv_response response;
    enum cli_exit end =
        cli_lease_grant(caller, keeper->command, (int64_t)(keeper->ttl_ms / 1000), &response);
    if (end != CLI_EXIT_OK)
        return end;
    pthread_mutex_lock(&keeper->lock);
    *ret_lease = keeper->lease = response.lease;
    keeper->ttl_ms = (uint64_t)response.ttl_s * 1000; /* servers have a minimum */
    set_end(keeper, sent_at_ms + keeper->ttl_ms - kill_margin_ms(keeper));
    is_withdrawn = clock_ms() < keeper->withdrawn_until_ms;
    pthread_mutex_unlock(&keeper->lock);
    CHECK(pthread_kill(keeper->thread, SIGNAL_WAKE) == 0);
    return is_withdrawn ? CLI_EXIT_PRECONDITION : CLI_EXIT_OK;
}

void cli_keeper_release(struct cli_keeper *keeper, struct cli_caller *caller) {
    pthread_mutex_lock(&keeper->lock);
    revoke_lease(keeper, caller);
    keeper->lease = 0; /* after a failure it expires */
    pthread_mutex_unlock(&keeper->lock);
}

void cli_keeper_start(struct cli_keeper *keeper, struct cli_caller *caller,
                      struct cli_job_options options) {
    pthread_mutex_lock(&keeper->lock);
    options.notice_ms = notice_ms(keeper);
    /* After an outage, wait for a renewal. Otherwise the job would be stopped as it starts. */
    while (keeper->is_lock && clock_ms() + 2 * options.notice_ms >= keeper->end_at_ms) {
        pthread_mutex_unlock(&keeper->lock);
        (void)poll(NULL, 0, PAUSE_MS);
        pthread_mutex_lock(&keeper->lock);
    }
    options.kill_at_ms = keeper->is_lock ? keeper->end_at_ms : UINT64_MAX;
    options.may_linger = keeper->is_lock;
    keeper->program = options.words[0];
    keeper->job = cli_job_start(&options);
    if (keeper->job == NULL) {
        int error = errno;
        cli_error("%s: %s: %s", keeper->command, keeper->program, strerror(error));
        leave(keeper, caller, cli_job_start_status(error));
    }
    pthread_mutex_unlock(&keeper->lock);
}

void cli_keeper_lose(struct cli_keeper *keeper, const char *reason) {
    pthread_mutex_lock(&keeper->lock);
    lose(keeper, reason);
    pthread_mutex_unlock(&keeper->lock);
}

void cli_keeper_exit(struct cli_keeper *keeper, struct cli_caller *caller, enum cli_exit end) {
    (void)cli_output_finish(); /* `end` is a failure already */
    pthread_mutex_lock(&keeper->lock);
    leave(keeper, caller, (int)end);
}
