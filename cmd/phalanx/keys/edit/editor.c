#include "phalanx/keys/edit/editor.h"

#include "phalanx/line/ignored_signal.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/process/job.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 20

/* ---- Choice ---------------------------------------------------------------------------------- */

static bool is_in_path(const char *program) {
    char path[PATH_MAX];
    const char *rest = getenv("PATH");
    while (rest != NULL && *rest != '\0') {
        size_t len = strcspn(rest, ":");
        (void)snprintf(path, sizeof path, "%.*s/%s", (int)len, rest, program);
        if (access(path, X_OK) == 0)
            return true;
        rest += len + (rest[len] == ':');
    }
    return false;
}

const char *cli_editor_find(void) {
    static const char *const variables[] = {"VISUAL", "EDITOR"};
    static const char *const programs[] = {"editor", "nano", "vi"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const char *command = getenv(variables[i]);
        if (command != NULL && command[strspn(command, " \t")] != '\0')
            return command;
    }
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++)
        if (isatty(STDIN_FILENO) && is_in_path(programs[i]))
            return programs[i];
    cli_error("edit: set VISUAL or EDITOR to your editor, or use `phalanx put KEY -`");
    return NULL;
}

/* ---- Signals --------------------------------------------------------------------------------- */

static atomic_int interruption; /* SIGHUP or SIGTERM; 0: none has arrived */
static const char *last_words;

static void handle_signals(void (*handler)(int)) {
    const int numbers[] = {SIGINT, SIGQUIT, SIGHUP, SIGTERM};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (!cli_signal_is_ignored(numbers[i]))
            (void)signal(numbers[i], handler);
}

/* The terminal sends the other two to the editor as well, and some editors use them as keys. */
static void note_interruption(int number) {
    if (number == SIGHUP || number == SIGTERM)
        interruption = number;
}

static void end_with_last_words(int number) {
    ssize_t written = write(STDERR_FILENO, last_words, strlen(last_words));
    (void)written; /* after a hangup, nobody reads them */
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

void cli_editor_set_last_words(const char *line) {
    last_words = line;
    handle_signals(end_with_last_words);
}

/* ---- The process ----------------------------------------------------------------------------- */

/* Whether the command is only a program with its arguments, and no list, assignment or builtin. */
static bool is_simple(const char *command) {
    return strpbrk(command, ";&|(\n") == NULL && command[strcspn(command, " =")] != '=' &&
           command[0] != ':' && strncmp(command, "exec ", strlen("exec ")) != 0;
}

/* The shell must not stand between the editor and its signals. It is replaced if possible, and
 * otherwise has to survive the Ctrl-C that is meant for the editor.
 *
 * Returns 0 or an errno. The path is an argument of the shell, so it is never parsed. */
static int start(const struct cli_editor *editor, pid_t *ret_pid) {
    char *script = NULL;
    CHECK(asprintf(&script, "%s %s \"$@\"",
                   is_simple(editor->command) ? "exec" : "trap : INT QUIT;", editor->command) > 0);
    char *const words[] = {(char *)"sh", (char *)"-c",         script,
                           (char *)"sh", (char *)editor->path, NULL};
    char **environment = cli_environment_new(words, 0);
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard the exit status */
    int error = posix_spawn(ret_pid, "/bin/sh", NULL, NULL, words, environment);
    free((void *)environment);
    free(script);
    return error;
}

static int wait_for(const struct cli_editor *editor, pid_t pid) {
    int status = 0;
    for (bool is_forwarded = false; waitpid(pid, &status, WNOHANG) == 0;) {
        if (interruption != 0 && !is_forwarded)
            is_forwarded = kill(pid, interruption) == 0;
        editor->on_idle(editor->context);
        (void)poll(NULL, 0, POLL_MS);
    }
    return status;
}

bool cli_editor_run(const struct cli_editor *editor, struct failure *ret_failure) {
    pid_t pid = 0;
    handle_signals(note_interruption);
    int error = start(editor, &pid);
    if (error != 0)
        return FAILURE(ret_failure, false, "cannot start /bin/sh: %s", strerror(error));
    int status = wait_for(editor, pid);
    if (interruption != 0)
        return FAILURE(ret_failure, false, "interrupted by a signal (%s)", strsignal(interruption));
    if (WIFSIGNALED(status))
        return FAILURE(ret_failure, false, "the editor `%s` was ended by a signal (%s)",
                       editor->command, strsignal(WTERMSIG(status)));
    if (WEXITSTATUS(status) != 0)
        return FAILURE(ret_failure, false, "the editor `%s` exited with status %d", editor->command,
                       WEXITSTATUS(status));
    return true;
}
