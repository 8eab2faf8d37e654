/* Removes secrets from the command line that `ps` shows to every user of the host. */
#ifndef PHALANX_CLI_LINE_SECRETS_H
#define PHALANX_CLI_LINE_SECRETS_H

#include <stddef.h>

/* Overwrites the passwords and private keys in `words` with x. Returns a copy of the words as they
 * were, which ends with NULL and lasts as long as the process. */
const char *const *cli_secrets_hide(size_t count, char *const *words);

#endif
