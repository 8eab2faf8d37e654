/* Removes what editors and environment files leave around a value. Pure. */
#ifndef PHALANX_SERVER_SETTINGS_TIDY_H
#define PHALANX_SERVER_SETTINGS_TIDY_H

#include "base/bytes.h"

/* In place: drop white space at both ends and around commas, and one pair of enclosing quotes. A
 * path may contain all of these, so it loses only a line ending. */
void settings__tidy(char *text, bool is_path);

/* Split an entry of the environment, and return its value; NULL: it has none. A byte order mark,
 * "export" and blanks are removed from the name, because environment files can add them. */
const char *settings__split_variable(const char *entry, struct bytes *ret_name);

#endif
