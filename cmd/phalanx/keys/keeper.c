#include "phalanx/keys/keeper.h"

#include "os/clock.h"
#include "os/thread.h"
#include "phalanx/keys/lease.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <pthread.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* After a renewal that failed. */
#define PAUSE_MS 200

struct cli_keeper {
    const char *command;
    struct cli_caller *caller;
    int64_t lease;
    uint64_t ttl_ms;
    uint64_t renew_at_ms;
    uint64_t end_at_ms; /* the lease lasts at least until then */
    pthread_t thread;
    pthread_mutex_t lock; /* over the rest. The thread that ends the process holds it till then */
    pid_t child;          /* 0: none */
    bool is_lost;
    bool is_over;
};

/* SIGUSR1 wakes the thread. */
static sigset_t taken_signals(void) {
    sigset_t set;
    (void)sigemptyset(&set); /* none of these can fail */
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGHUP);
    (void)sigaddset(&set, SIGUSR1);
    return set;
}

sigset_t cli_keeper_hold_signals(void) {
    sigset_t set = taken_signals();
    sigset_t before;
    CHECK(pthread_sigmask(SIG_BLOCK, &set, &before) == 0);
    return before;
}

/* ---- The thread ---------------------------------------------------------------------------- */

/* What a terminal sends reaches the program without us. */
static void take_signal(struct cli_keeper *keeper, const siginfo_t *info) {
    pthread_mutex_lock(&keeper->lock);
    if (keeper->child == 0 && !keeper->is_over) {
        (void)cli_lease_revoke(keeper->caller, keeper->command, keeper->lease); /* it runs out */
        _exit(128 + info->si_signo);
    }
    if (keeper->child != 0 && info->si_code != SI_KERNEL)
        (void)kill(keeper->child, info->si_signo); /* it is not waited for yet */
    pthread_mutex_unlock(&keeper->lock);
}

static void lose(struct cli_keeper *keeper) {
    cli_error("%s: the lease has expired: another client may hold the lock", keeper->command);
    pthread_mutex_lock(&keeper->lock);
    keeper->is_lost = true;
    if (keeper->child == 0 && !keeper->is_over)
        _exit(CLI_EXIT_ERROR);
    if (keeper->child != 0)
        (void)kill(keeper->child, SIGTERM);
    pthread_mutex_unlock(&keeper->lock);
}

static void renew(struct cli_keeper *keeper) {
    uint64_t sent_ms = clock_ms();
    int64_t ttl_s = 0;
    enum cli_exit end = cli_lease_renew(keeper->caller, keeper->command, keeper->lease, &ttl_s);
    keeper->renew_at_ms = clock_ms() + PAUSE_MS;
    if (end == CLI_EXIT_OK) {
        keeper->end_at_ms = sent_ms + (uint64_t)ttl_s * 1000;
        keeper->renew_at_ms = sent_ms + keeper->ttl_ms / 3;
    }
    if (end == CLI_EXIT_NOT_FOUND || clock_ms() >= keeper->end_at_ms)
        lose(keeper);
}

static bool is_over(struct cli_keeper *keeper) {
    pthread_mutex_lock(&keeper->lock);
    bool is_over = keeper->is_over;
    pthread_mutex_unlock(&keeper->lock);
    return is_over;
}

static void *keep(void *context) {
    struct cli_keeper *keeper = context;
    const sigset_t set = taken_signals();
    while (!is_over(keeper)) {
        uint64_t now = clock_ms();
        uint64_t left_ms = keeper->renew_at_ms > now ? keeper->renew_at_ms - now : 0;
        if (keeper->is_lost)
            left_ms = keeper->ttl_ms;
        struct timespec time = {(time_t)(left_ms / 1000), (long)(left_ms % 1000) * 1000000};
        siginfo_t info;
        int number = sigtimedwait(&set, &info, &time);
        if (number > 0 && number != SIGUSR1)
            take_signal(keeper, &info);
        else if (number < 0 && errno == EAGAIN && !keeper->is_lost)
            renew(keeper);
    }
    return NULL;
}

struct cli_keeper *cli_keeper_new(const struct cli_invocation *invocation,
                                  const struct cli_caller *caller, int64_t lease, int64_t ttl_s,
                                  uint64_t granted_ms) {
    struct cli_keeper *keeper = calloc(1, sizeof *keeper);
    CHECK(keeper != NULL);
    uint64_t ttl_ms = (uint64_t)ttl_s * 1000;
    struct cli_flags flags = *invocation->flags;
    if (flags.timeout_ms > ttl_ms / 3)
        flags.timeout_ms = ttl_ms / 3;
    keeper->command = invocation->command->name;
    keeper->caller = cli_caller_new_beside(caller, &flags);
    CHECK(keeper->caller != NULL); /* the same addresses were taken before */
    keeper->lease = lease;
    keeper->ttl_ms = ttl_ms;
    keeper->renew_at_ms = granted_ms + ttl_ms / 3;
    keeper->end_at_ms = granted_ms + ttl_ms;
    CHECK(pthread_mutex_init(&keeper->lock, NULL) == 0);
    keeper->thread = thread_start("keeper", keep, keeper);
    return keeper;
}

bool cli_keeper_free(struct cli_keeper *keeper) {
    pthread_mutex_lock(&keeper->lock);
    keeper->is_over = true;
    pthread_mutex_unlock(&keeper->lock);
    CHECK(pthread_kill(keeper->thread, SIGUSR1) == 0);
    CHECK(pthread_join(keeper->thread, NULL) == 0);
    bool is_lost = keeper->is_lost;
    cli_caller_free(keeper->caller);
    pthread_mutex_destroy(&keeper->lock);
    free(keeper);
    return !is_lost;
}

/* ---- The program --------------------------------------------------------------------------- */

/* 0, or an errno. */
static int spawn(const char *const *words, char *const *environment, const sigset_t *signals,
                 pid_t *ret_child) {
    posix_spawnattr_t attributes;
    CHECK(posix_spawnattr_init(&attributes) == 0);
    CHECK(posix_spawnattr_setsigmask(&attributes, signals) == 0);
    CHECK(posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK) == 0);
    int error =
        posix_spawnp(ret_child, words[0], NULL, &attributes, (char *const *)words, environment);
    CHECK(posix_spawnattr_destroy(&attributes) == 0);
    return error;
}

/* No signal is sent to a process that was waited for: its number may be another's by then. */
static int wait_for_child(struct cli_keeper *keeper, pid_t child) {
    siginfo_t info;
    while (waitid(P_PID, (id_t)child, &info, WEXITED | WNOWAIT) < 0 && errno == EINTR)
        continue;
    pthread_mutex_lock(&keeper->lock);
    keeper->child = 0;
    keeper->is_over = true;
    pthread_mutex_unlock(&keeper->lock);
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
        continue;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

int cli_keeper_run(struct cli_keeper *keeper, const char *const *words, char *const *environment,
                   const sigset_t *signals) {
    pid_t child = 0;
    pthread_mutex_lock(&keeper->lock);
    int error = spawn(words, environment, signals, &child);
    keeper->child = error == 0 ? child : 0;
    pthread_mutex_unlock(&keeper->lock);
    if (error == 0)
        return wait_for_child(keeper, child);
    cli_error("%s: %s: %s", keeper->command, words[0], strerror(error));
    return error == ENOENT ? 127 : 126;
}
