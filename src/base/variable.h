/* Reads NAME=value, from the environment or from a line of a file such as phalanx.env or a context,
 * and removes what editors and environment files leave around both. */
#ifndef PHALANX_BASE_VARIABLE_H
#define PHALANX_BASE_VARIABLE_H

#include "base/bytes.h"

/* Splits an entry of the environment, and returns its value; NULL: it has none. A byte order mark,
 * "export" and blanks are removed from the name. */
const char *variable_split(const char *entry, struct bytes *ret_name);

/* Splits a line of a file in place, likewise, and returns the name. It is empty for a comment or a
 * blank line, and NULL if the line is no assignment. */
const char *variable_split_line(char *line, char **ret_value);

/* Removes, in place, the white space around `value` and one pair of enclosing quotes. Returns the
 * start of what is left. */
char *variable_unquote(char *value);

/* Unquotes `text` in place, and also removes the white space around commas. A path may contain all
 * of these, so it loses only a line ending. */
void variable_tidy(char *text, bool is_path);

#endif
