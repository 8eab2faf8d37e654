/* Reads the past of a place in which some old values are hidden from this user.
 *
 * A server refuses the whole place at such a revision. But a key that has not changed since still
 * has the value of that time, and a changed one can be read by itself, unless it is hidden. */
#ifndef PHALANX_CLI_REWIND_H
#define PHALANX_CLI_REWIND_H

#include "base/failure.h"
#include "phalanx/shared/folder/folder.h"

/* As cli_surveys_run(), where only the first survey may have a `revision`. If that must be rewound,
 * its page gets all its keys, at the cost of a request for each changed one. `ret_refusal` names a
 * key whose value is hidden, for the caller to print. */
enum cli_exit cli_surveys_run_or_rewind(struct cli_survey *surveys, size_t count,
                                        struct failure *ret_refusal);

#endif
