/* Imports what `phalanx export` writes: lines of a key, a tab and a value, or JSON. */
#ifndef PHALANX_CLI_FROM_TEXT_H
#define PHALANX_CLI_FROM_TEXT_H

#include "phalanx/line/exit.h"
#include "phalanx/line/invocation.h"

/* Whether `path` is "-", a pipe or a text file, and not a snapshot or a data directory. */
bool cli_import_is_text(const char *path);

/* Imports the file that the first argument names, or stdin. */
enum cli_exit cli_import_text(const struct cli_invocation *invocation);

#endif
