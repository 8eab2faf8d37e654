/* The quoting of bash and zsh: reads a command line up to the cursor, and continues its last word.
 * Nothing in the line is expanded or run. */
#ifndef PHALANX_CLI_SHELL_LINE_H
#define PHALANX_CLI_SHELL_LINE_H

#include "base/bytes.h"

#include <stdio.h>

struct cli_shell_line {
    const char *
        *words;        /* without their quotes. The last one ends at the cursor, and may be empty */
    size_t count;      /* at least 1 */
    char quote;        /* ' or ", if the cursor is within such quotes; else 0 */
    bool is_in_escape; /* the cursor follows a backslash, or is within $'...' */
    char *memory;
};

void cli_shell_line_split(struct cli_shell_line *ret_line, const char *text);
void cli_shell_line_close(struct cli_shell_line *line);

/* The length of the first character of `text` if it stands for itself at the cursor; else 0. */
size_t cli_shell_line_literal_length(const struct cli_shell_line *line, struct bytes text);

/* Prints what bash's readline should put in place of `replaced`, the end of the line, so that the
 * last word continues with `rest`. */
void cli_shell_line_print_rest(FILE *out, const struct cli_shell_line *line, const char *replaced,
                               struct bytes rest);

#endif
