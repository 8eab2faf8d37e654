/* How a user says that a command should do something that is usually a mistake. */
#ifndef PHALANX_CLI_CONSENT_H
#define PHALANX_CLI_CONSENT_H

#include "base/check.h"
#include "phalanx/line/invocation.h"

#include <stdbool.h>

/* An empty prefix matches every key, and usually comes from an unset variable. So a command that
 * would then `verb` all keys requires -all. False: the flag is missing, and stderr says so. */
MUST_USE bool cli_allows_all_keys(const struct cli_invocation *invocation, const char *verb);

/* Whether a person sees a question, and can answer it. */
bool cli_can_ask(void);

/* Prints the question on stderr, and reads a line from stdin. An empty line selects the default,
 * and the end of the input means no. */
MUST_USE bool cli_ask(const char *question, bool is_yes_by_default);

#endif
