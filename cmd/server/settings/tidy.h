/* Removes what editors and environment files leave around a value. Pure. */
#ifndef PHALANX_SERVER_SETTINGS_TIDY_H
#define PHALANX_SERVER_SETTINGS_TIDY_H

#include <stdbool.h>

/* In place: drop white space at both ends and around commas, and one pair of enclosing quotes. A
 * path may contain all of these, so it loses only a line ending. */
void settings__tidy(char *text, bool is_path);

#endif
