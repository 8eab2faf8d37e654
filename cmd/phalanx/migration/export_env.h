/* `phalanx export X -o env`, and `-o docker`. */
#ifndef PHALANX_CLI_EXPORT_ENV_H
#define PHALANX_CLI_EXPORT_ENV_H

#include "phalanx/line/exit.h"
#include "phalanx/line/invocation.h"

/* Prints a whole .env file, or nothing. */
enum cli_exit cli_export_env(const struct cli_invocation *invocation);

#endif
