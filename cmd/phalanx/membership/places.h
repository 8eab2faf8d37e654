/* Places that a user names: regions, or names of nodes. */
#ifndef PHALANX_CLI_PLACES_H
#define PHALANX_CLI_PLACES_H

#include "node/node_report.h"
#include "phalanx/line/exit.h"

/* Whether each of them is a member's, since one that is misspelt would mean nobody in silence.
 * Otherwise a line on stderr, which names `command`, says which is not. `places`: with commas
 * between. */
enum cli_exit cli_places_check(const char *command, const char *places,
                               const struct node_report *report);

#endif
