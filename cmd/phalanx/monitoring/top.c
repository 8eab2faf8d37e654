/* top: the whole cluster, again and again; and the same once, for `status -all`. */
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/line/ignored_signal.h"
#include "phalanx/monitoring/one_cluster.h"
#include "phalanx/output/mesh_table.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

/* Time between two refreshes; the servers' reports are renewed as often. */
#define REFRESH_MS 1000

#define TO_THE_TOP "\033[H"
#define ERASE_BELOW "\033[J"
#define HIDE_CURSOR "\033[?25l"
#define SHOW_CURSOR "\033[?25h"

static volatile sig_atomic_t is_interrupted;

static void interrupt(int number) {
    (void)number;
    is_interrupted = 1;
}

static void attempt_report(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    rpc_client_report(client, timeout_ms, context, ret_outcome);
}

static struct node_report report; /* large */

static enum cli_exit fetch_report(const struct cli_invocation *invocation,
                                  struct cli_caller *caller) {
    cli_caller_hurry(caller);
    enum cli_exit end =
        cli_caller_read(caller, invocation->command->name, false, attempt_report, &report);
    if (end == CLI_EXIT_OK)
        cli_check_one_cluster(caller, &report.findings);
    return end;
}

static enum cli_exit show_once(void *context, struct cli_caller *caller) {
    const struct cli_invocation *invocation = context;
    enum cli_exit end = fetch_report(invocation, caller);
    if (end != CLI_EXIT_OK)
        return end;
    if (invocation->flags->is_json)
        cli_mesh_print_json(&report);
    else
        cli_mesh_print(&report);
    return CLI_EXIT_OK;
}

/* ---- Refreshed ----------------------------------------------------------------------------- */

/* Keys without waiting for a line feed, and without their echo. False: the input is no terminal. */
static bool take_keys(struct termios *ret_before) {
    struct termios raw;
    if (tcgetattr(STDIN_FILENO, ret_before) != 0)
        return false;
    raw = *ret_before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    return tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0;
}

/* Waits for the next refresh. False: it is to end. */
static bool wait_for_key(bool has_keys) {
    struct pollfd input = {.fd = has_keys ? STDIN_FILENO : -1, .events = POLLIN};
    char key = 0;
    int ready = poll(&input, 1, REFRESH_MS);
    if (is_interrupted || (ready < 0 && errno != EINTR))
        return false;
    return ready <= 0 || (read(STDIN_FILENO, &key, 1) == 1 && key != 'q' && key != 'Q');
}

/* A silent member delays the report by seconds, so the old table stays until then. Meanwhile,
 * errors wait in the buffer of stderr, or they would be erased with the table. */
static enum cli_exit refresh(void *invocation, struct cli_caller *caller) {
    enum cli_exit end = fetch_report(invocation, caller);
    printf(TO_THE_TOP ERASE_BELOW);
    (void)cli_output_flush();
    (void)fflush(stderr);
    if (end == CLI_EXIT_OK)
        cli_mesh_print(&report);
    printf("\nq ends it\n");
    return cli_output_flush() ? end : CLI_EXIT_ERROR;
}

/* An outage does not end the program, as the user may be watching for it. */
static enum cli_exit show_until_key(void *invocation, struct cli_caller *caller) {
    struct termios before;
    struct sigaction action = {.sa_handler = interrupt};
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        if (!cli_signal_is_ignored(signals[i]))
            (void)sigaction(signals[i], &action, NULL);
    bool has_keys = take_keys(&before);
    static char errors[BUFSIZ];
    (void)setvbuf(stderr, errors, _IOFBF, sizeof errors);
    printf(HIDE_CURSOR);
    enum cli_exit end = refresh(invocation, caller);
    while (wait_for_key(has_keys))
        end = refresh(invocation, caller);
    printf(SHOW_CURSOR);
    if (has_keys)
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &before); /* the terminal may be gone */
    return end;
}

/* ---- Commands ------------------------------------------------------------------------------ */

enum cli_exit cli_run_top(const struct cli_invocation *invocation) {
    bool refreshes = !invocation->flags->is_json && isatty(STDOUT_FILENO);
    return cli_caller_run(invocation->flags, refreshes ? show_until_key : show_once,
                          (void *)invocation);
}

enum cli_exit cli_run_status_all(const struct cli_invocation *invocation) {
    return cli_caller_run(invocation->flags, show_once, (void *)invocation);
}
