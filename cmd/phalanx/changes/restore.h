/* Reverts the changes of a range of revisions. */
#ifndef PHALANX_CLI_RESTORE_H
#define PHALANX_CLI_RESTORE_H

#include "phalanx/shared/past/past.h"

/* `phalanx undo -revisions`, after cli_past_begin(). */
enum cli_exit cli_undo_restore(const struct cli_past *search);

#endif
