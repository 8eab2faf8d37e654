#include "os/signals.h"

#include "base/check.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/process.h"
#include "os/thread.h"

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

/* Signals within this time count as one: a terminal and a wrapper may both pass on Ctrl-C. */
#define SAME_REQUEST_MS 250

static const int stopping[] = {SIGTERM, SIGINT, SIGQUIT, SIGPWR, SIGXCPU};
static const int ignored[] = {SIGPIPE, SIGUSR1,   SIGUSR2, SIGALRM, SIGVTALRM,
                              SIGPROF, SIGSTKFLT, SIGIO,   SIGXFSZ};

/* Signals belong to the process, so there is one state for all. */
static struct {
    pthread_mutex_t mutex;
    struct signals_handlers handlers; /* no on_stop: nobody is attached */
    uint64_t asked_ms;                /* when another process asked this one to stop; 0: none did */
    bool is_told;                     /* the attached handler was called */
    bool is_owed;                     /* signals_stop() came while none was attached */
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void lock(void) {
    CHECK(pthread_mutex_lock(&state.mutex) == 0);
}

static void unlock(void) {
    CHECK(pthread_mutex_unlock(&state.mutex) == 0);
}

static void tell_to_stop(void) {
    state.is_owed = !state.handlers.on_stop;
    if (state.is_owed || state.is_told)
        return;
    state.is_told = true;
    state.handlers.on_stop(state.handlers.context);
}

/* Dies of the signal, so that the parent process sees which one it was. */
static _Noreturn void end_at_once(int number) {
    sigset_t signals;
    log_warn("received a second signal: exiting immediately",
             log_text("signal", sigabbrev_np(number)));
    sigemptyset(&signals);
    sigaddset(&signals, number);
    (void)signal(number, SIG_DFL);
    (void)pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    (void)raise(number);
    _exit(128 + number); /* not reached, as the default of each of them is to end */
}

static void fill_stopping(sigset_t *signals) {
    sigemptyset(signals);
    for (size_t i = 0; i < sizeof stopping / sizeof stopping[0]; i++)
        sigaddset(signals, stopping[i]);
}

static void fill(sigset_t *signals) {
    fill_stopping(signals);
    sigaddset(signals, SIGHUP);
}

/* Those that came while the first one was handled belong to the same request. On a busy machine
 * that takes longer than SAME_REQUEST_MS. */
static void drop_waiting(void) {
    const struct timespec none = {0};
    sigset_t signals;
    fill_stopping(&signals);
    while (sigtimedwait(&signals, NULL, &none) > 0)
        continue;
}

static void take_stop(int number) {
    uint64_t now_ms = clock_ms();
    if (state.asked_ms != 0 && now_ms >= state.asked_ms + SAME_REQUEST_MS)
        end_at_once(number);
    if (state.asked_ms != 0)
        return;
    log_info("stopping", log_text("signal", sigabbrev_np(number)));
    process_stay_ended(); /* even if this node was about to start again */
    state.asked_ms = now_ms;
    tell_to_stop();
    drop_waiting();
}

static void take_reload(void) {
    log_info("reloading certificates, CLUSTER_KEY_FILE and GOSSIP_KEY_FILE; other settings need a "
             "restart",
             log_text("signal", "HUP"));
    if (state.handlers.on_reload)
        state.handlers.on_reload(state.handlers.context);
}

static void *run(void *context) {
    sigset_t signals;
    fill(&signals);
    for (;;) {
        int number = sigwaitinfo(&signals, NULL);
        lock();
        if (number == SIGHUP)
            take_reload();
        else if (number > 0)
            take_stop(number);
        unlock();
    }
    return context;
}

/* Real-time signals end a process too, and this one uses none. */
static void ignore_others(void) {
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++)
        CHECK(signal(ignored[i], SIG_IGN) != SIG_ERR);
    for (int number = SIGRTMIN; number <= SIGRTMAX; number++)
        CHECK(signal(number, SIG_IGN) != SIG_ERR);
}

void signals_start(void) {
    sigset_t signals;
    ignore_others();
    fill(&signals);
    CHECK(pthread_sigmask(SIG_BLOCK, &signals, NULL) == 0);
    CHECK(pthread_detach(thread_start("signals", run, NULL)) == 0);
}

void signals_attach(const struct signals_handlers *handlers) {
    lock();
    state.handlers = *handlers;
    state.is_told = false;
    if (state.asked_ms != 0 || state.is_owed)
        tell_to_stop();
    unlock();
}

void signals_stop(void) {
    lock();
    tell_to_stop();
    unlock();
}

void signals_detach(void) {
    lock();
    state.handlers = (struct signals_handlers){0};
    unlock();
}
