/* Commands that a message advises. They can be pasted into a shell, and reach the same cluster. */
#ifndef PHALANX_CLI_ADVICE_H
#define PHALANX_CLI_ADVICE_H

#include "base/bytes.h"
#include "phalanx/line/flags.h"

#include <stdio.h>

/* Whether a person reads the messages, so that a hint helps and disturbs no script. */
bool cli_shows_hints(const struct cli_flags *flags);

/* Whether a key can be typed as an argument, in the quotes of cli_print_shell_word(). */
bool cli_is_plain_argument(struct bytes key);

/* Prints `phalanx COMMAND KEY`, with -hex if the key cannot be typed as an argument. */
void cli_print_key_command(FILE *out, const char *command, struct bytes key);

/* Prints the flags of this command line that choose the cluster and the user, but no password. */
void cli_print_connection_flags(FILE *out, const struct cli_flags *flags);

/* Prints the -m of this command line, if it has one. */
void cli_print_message_flag(FILE *out, const struct cli_flags *flags);

#endif
