#include "phalanx/shared/process/signals.h"

#include "base/check.h"
#include "os/clock.h"
#include "phalanx/line/ignored_signal.h"

#include <pthread.h>
#include <unistd.h>

/* A container image can choose any stop signal. Only faults and job control are left to act on this
 * process. */
static sigset_t taken_signals(void) {
    const int others[] = {SIGSEGV, SIGBUS,  SIGFPE,  SIGILL,  SIGTRAP, SIGSYS,
                          SIGABRT, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT};
    sigset_t set;
    (void)sigfillset(&set); /* none of these can fail */
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        (void)sigdelset(&set, others[i]);
    return set;
}

sigset_t cli_signals_hold(void) {
    sigset_t set = taken_signals();
    sigset_t before;
    CHECK(pthread_sigmask(SIG_BLOCK, &set, &before) == 0);
    return before;
}

bool cli_signals_wait(uint64_t timeout_ms, siginfo_t *ret_info) {
    const sigset_t set = taken_signals();
    const struct timespec time = {(time_t)(timeout_ms / 1000), (long)(timeout_ms % 1000) * 1000000};
    return sigtimedwait(&set, ret_info, &time) > 0 && ret_info->si_pid != getpid();
}

/* A shell ignores SIGINT and SIGQUIT for every background job, but a service may handle them. */
static bool is_ignored(int number, bool has_service) {
    return cli_signal_is_ignored(number) &&
           !(has_service && (number == SIGINT || number == SIGQUIT));
}

/* SIGWINCH stops Apache, but `docker run` also sends it for a resized terminal. So only a running
 * command may act on the signals that are ignored by default. A terminal signals it directly. */
static bool is_mere_notice(const siginfo_t *info, const struct cli_job *job) {
    bool has_command = job != NULL && !cli_job_is_lingering(job);
    return (info->si_signo == SIGWINCH || info->si_signo == SIGURG) &&
           (!has_command || info->si_code == SI_KERNEL);
}

bool cli_signal_is_void(const siginfo_t *info, const struct cli_job *job, bool is_service) {
    return is_ignored(info->si_signo, job != NULL && is_service) || is_mere_notice(info, job);
}

/* SIGUSR1 is harmless, unless it comes from the first process of a container or host, which sends a
 * service its stop signal. */
bool cli_signal_ends_wait(const siginfo_t *info) {
    return info->si_signo != SIGCHLD && (info->si_signo != SIGUSR1 || info->si_pid == 1);
}

/* SIGQUIT stops nginx, but a JVM only prints its threads, and a script's background job inherits an
 * ignored SIGINT. */
uint64_t cli_signal_stops_until_ms(int number, uint64_t doubt_ms) {
    if (number == SIGTERM || (number == SIGINT && !cli_signal_is_ignored(SIGINT)))
        return UINT64_MAX;
    return number == SIGQUIT || number == SIGINT ? clock_ms() + doubt_ms : 0;
}

/* A terminal signals the job directly, except that a hangup goes only to the session's leader. */
static bool has_reached_job(const siginfo_t *info) {
    int number = info->si_signo;
    return info->si_code == SI_KERNEL &&
           (number == SIGINT || number == SIGQUIT || (number == SIGHUP && getsid(0) != getpid()));
}

void cli_signal_forward(const siginfo_t *info, struct cli_job *job) {
    if (info->si_signo != SIGCHLD)
        cli_job_signal(job, has_reached_job(info) ? 0 : info->si_signo);
}
