/* The prefix shop/prod also matches the folder shop/prod-eu/, which a person rarely means. */
#ifndef PHALANX_CLI_NEIGHBORS_H
#define PHALANX_CLI_NEIGHBORS_H

#include "phalanx/client/caller.h"

/* On a terminal, names what the prefix matches beside the folder of that name, and asks whether to
 * delete that too. Returns CLI_EXIT_OK if the delete may proceed; otherwise stderr says why not. */
enum cli_exit cli_neighbors_confirm(const struct cli_flags *flags, struct cli_caller *caller,
                                    struct bytes prefix);

#endif
