/* Parses one line of a file of NAME=value lines: a context, or the settings of the service. */
#ifndef PHALANX_CLI_VARIABLE_FILE_H
#define PHALANX_CLI_VARIABLE_FILE_H

/* Splits `line` in place, and returns the name without `export` and spaces. `*ret_value` is the
 * rest of the line as it was written. Returns an empty name for a comment or a blank line, and NULL
 * if the line is no assignment. */
const char *cli_variable_split(char *line, char **ret_value);

/* Removes, in place, the spaces around `value` and one pair of enclosing quotes. */
char *cli_variable_unquote(char *value);

#endif
