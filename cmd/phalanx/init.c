#include "phalanx/init.h"

#include "base/check.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void reap(pid_t child) {
    int status = 0;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
        if (pid == child)
            _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

/* The child must not get a signal twice, because a second one aborts some commands. A terminal
 * signals the child directly, except that a hangup goes only to the session's leader. */
static _Noreturn void run_as_init(pid_t child, const sigset_t *all) {
    (void)setpgid(0, 0); /* avoids signals to the child's group; a leader has to stay in it */
    for (;;) {
        siginfo_t info;
        int number = sigwaitinfo(all, &info);
        if (number == SIGCHLD)
            reap(child);
        else if (number == SIGHUP || (number > 0 && info.si_code != SI_KERNEL))
            (void)kill(child, number);
    }
}

bool cli_init_fork(void) {
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard the exit status */
    CHECK(sigprocmask(SIG_SETMASK, &all, &before) == 0);
    pid_t child = fork();
    if (child > 0)
        run_as_init(child, &all);
    CHECK(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
    return child == 0;
}
