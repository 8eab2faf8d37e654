#include "runtime/damage.h"

#include "os/exit_status.h"
#include "os/logger.h"
#include "os/process.h"
#include "os/stack_trace.h"
#include "store/store.h"

#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

void damage_start_again(void) {
    struct timespec second = {.tv_sec = 1};
    (void)nanosleep(&second, NULL); /* an interrupted wait is fine */
    process_start_again();
}

static void on_assertion(const char *what, bool is_corrupt) {
    if (!is_corrupt) {
        log_error("an assertion of the LMDB library failed; this node stops and keeps its data",
                  log_text("assertion", what));
        _exit(SERVER_EXIT_PASSING);
    }
    log_error("found a corrupt page; this node restarts and checks its data",
              log_text("assertion", what));
    damage_start_again();
}

/* A mapped file that was truncated, or that the disk cannot read, raises SIGBUS. A damaged page can
 * make LMDB raise any of these signals. The logger takes no lock and allocates nothing. */
static void on_fault(int number) {
    bool is_corrupt = number == SIGBUS || store_is_in_store();
    log_error(is_corrupt ? "found a corrupt page; this node restarts and checks its data"
                         : "fatal signal; this process exits",
              log_text("signal", sigabbrev_np(number)));
    stack_trace_log();
    if (is_corrupt)
        damage_start_again();
    (void)signal(number, SIG_DFL);
    (void)raise(number); /* delivered when this returns, and leaves a core */
}

void damage_watch(void) {
    struct sigaction action = {.sa_handler = on_fault};
    struct sigaction before;
    const int faults[] = {SIGBUS, SIGSEGV, SIGABRT, SIGILL, SIGFPE, SIGTRAP, SIGSYS};
    stack_trace_prepare();
    (void)sigemptyset(&action.sa_mask);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        CHECK(sigaction(faults[i], NULL, &before) == 0);
        if (before.sa_handler == SIG_DFL) /* else a sanitizer handles it, and reports more */
            CHECK(sigaction(faults[i], &action, NULL) == 0);
    }
    store_on_damage(on_assertion);
}
