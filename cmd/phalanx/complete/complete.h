/* Tab completion. The scripts of `phalanx completion` run one of these at each Tab:
 *
 *   phalanx __complete bash LINE REPLACED TYPE   LINE ends at the cursor. REPLACED is its part that
 *                                                readline replaces, and TYPE is $COMP_TYPE
 *   phalanx __complete zsh LINE
 *   phalanx __complete fish WORD...              unquoted; the last one ends at the cursor
 *
 * The first field of the output is `files` if the shell should complete a path, `folders` if no
 * space should follow the word, or else `words`. The offers follow. For bash they are quoted lines.
 * For the others, each field ends with a zero byte: zsh gets a word and its label for each offer,
 * and fish a word that may have a tab and a description.
 *
 * It never prompts, prints no errors, and gives up without output after CLI_COMPLETE_S_MAX. */
#ifndef PHALANX_CLI_COMPLETE_H
#define PHALANX_CLI_COMPLETE_H

#include "phalanx/line/exit.h"

#include <stddef.h>

#define CLI_COMPLETE_WORD "__complete"

/* TCP, TLS, a login and the request take up to six round trips, and a server may be on another
 * continent. */
#define CLI_COMPLETE_S_MAX 2

/* `words` follow CLI_COMPLETE_WORD. */
enum cli_exit cli_complete(size_t count, const char *const *words);

#endif
