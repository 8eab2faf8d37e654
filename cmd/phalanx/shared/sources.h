/* The snapshot or the data directories that a command's arguments name. */
#ifndef PHALANX_CLI_SOURCES_H
#define PHALANX_CLI_SOURCES_H

#include "phalanx/line/invocation.h"
#include "phalanx/output/progress.h"
#include "recovery/recovery.h"

struct cli_sources {
    struct recovery_sources sources; /* prints warnings and progress on stderr */
    struct cli_progress progress;
    struct recovery_result result;
    struct failure failure;
    bool omits_warnings; /* of the backup, because the user has not asked for it */
};

/* `s` must stay at its address. */
void cli_sources_init(struct cli_sources *s, const struct cli_invocation *invocation);

/* Reports the `status` of reading the sources. False: it failed, and stderr says why. */
MUST_USE bool cli_sources_finish(struct cli_sources *s, enum status status);

/* Set `sources.backup`, which the caller closes. False: `failure` names the invalid setting. */
bool cli_sources_open_backup(struct cli_sources *s, const struct cli_flags *flags, const char *url);

/* Prints where a restore has set the old data aside, and the command that brings it back. Prints
 * nothing if `aside` is empty. */
void cli_print_old_data(const struct cli_flags *flags, const char *aside);

/* Prints the command that starts a restored directory, and the protection that it needs. */
void cli_print_start(const char *data_dir, const char *node_id);

#endif
