/* Signals are the process's, so each test has a process of its own: a child, which tells over a
 * pipe what it was told. */
#include "os/signals.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static const struct timespec LATER = {.tv_nsec = 300000000}; /* than one request lasts */

static bool is_slow; /* on_stop() takes longer than that */

struct child {
    pid_t pid;
    int said;
};

static void say(void *context, char what) {
    if (write(*(int *)context, &what, 1) != 1)
        _exit(1);
}

static void on_stop(void *context) {
    if (is_slow)
        (void)nanosleep(&LATER, NULL);
    say(context, 's');
}

static void on_reload(void *context) {
    say(context, 'r');
}

static void start(struct child *child) {
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    child->pid = fork();
    if (child->pid == 0) {
        signals_start();
        signals_attach(&(struct signals_handlers){.on_stop = on_stop,
                                                  .on_reload = on_reload,
                                                  .context = &ends[1]});
        say(&ends[1], 'u');
        for (;;)
            pause();
    }
    (void)close(ends[1]);
    child->said = ends[0];
}

static void assert_says(const struct child *child, char what) {
    char said = 0;
    assert_int_equal(read(child->said, &said, 1), 1);
    assert_int_equal(said, what);
}

/* By which signal it ends. Another one is sent as long as it does not: one that comes too early is
 * ignored. */
static int end_by(const struct child *child, int number) {
    int status;
    pid_t ended;
    do {
        (void)kill(child->pid, number);
        (void)nanosleep(&LATER, NULL);
        ended = waitpid(child->pid, &status, WNOHANG);
    } while (ended == 0);
    assert_int_equal(ended, child->pid);
    (void)close(child->said);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

static void second_request_ends_the_process(void **state) {
    static const int numbers[] = {SIGTERM, SIGINT, SIGPWR};
    (void)state;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        struct child child;
        start(&child);
        assert_says(&child, 'u');
        (void)kill(child.pid, SIGTERM);
        assert_says(&child, 's');
        (void)nanosleep(&LATER, NULL);
        assert_int_equal(end_by(&child, numbers[i]), numbers[i]);
    }
}

static void signals_at_the_same_time_are_one_request(void **state) {
    struct child child;
    (void)state;
    is_slow = true;
    start(&child);
    is_slow = false;
    assert_says(&child, 'u');
    (void)kill(child.pid, SIGSTOP); /* so that both are there when it looks */
    (void)kill(child.pid, SIGTERM);
    (void)kill(child.pid, SIGINT);
    (void)kill(child.pid, SIGCONT);
    assert_says(&child, 's');
    (void)kill(child.pid, SIGHUP);
    assert_says(&child, 'r');
    assert_int_equal(end_by(&child, SIGKILL), SIGKILL);
}

static void what_asks_for_nothing_is_ignored(void **state) {
    static const int numbers[] = {SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGPROF,
                                  SIGIO,   SIGPIPE, SIGXFSZ, SIGSTKFLT};
    struct child child;
    (void)state;
    start(&child);
    assert_says(&child, 'u');
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        (void)kill(child.pid, numbers[i]);
    for (int number = SIGRTMIN; number <= SIGRTMAX; number++)
        (void)kill(child.pid, number);
    (void)kill(child.pid, SIGHUP);
    assert_says(&child, 'r');
    assert_int_equal(end_by(&child, SIGKILL), SIGKILL);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(second_request_ends_the_process),
        cmocka_unit_test(signals_at_the_same_time_are_one_request),
        cmocka_unit_test(what_asks_for_nothing_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
