/* Runs the user's editor, and handles the signals that arrive during and after it. */
#ifndef PHALANX_CLI_EDITOR_H
#define PHALANX_CLI_EDITOR_H

#include "base/check.h"
#include "base/failure.h"

#include <stdbool.h>

/* A shell command, to which the file's path is appended: $VISUAL, $EDITOR, or on a terminal the
 * first usual editor in PATH. NULL: there is none, and stderr says so. */
const char *cli_editor_find(void);

struct cli_editor {
    const char *command;
    const char *path;
    void (*on_idle)(void *context); /* is called several times a second while the editor runs */
    void *context;
};

/* Waits until the editor has exited. Ctrl-C is the editor's own business; SIGHUP and SIGTERM are
 * forwarded to it, and count as a failure. False: `ret_failure` says how it failed. */
MUST_USE bool cli_editor_run(const struct cli_editor *editor, struct failure *ret_failure);

/* From now on, a signal that ends the process first prints this line on stderr. */
void cli_editor_set_last_words(const char *line);

#endif
