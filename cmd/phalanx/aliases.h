/* etcdctl's spellings of commands and flags that mean the same here. */
#ifndef PHALANX_CLI_ALIASES_H
#define PHALANX_CLI_ALIASES_H

#include <stddef.h>

/* Returns the command that the leading words are an alias for, or NULL. Outputs their count. */
const char *cli_alias_command(const char *const *words, size_t count, size_t *ret_words);

/* Returns the flag that `name` is an alias for, or NULL. Neither name has leading dashes. */
const char *cli_alias_flag(const char *name, size_t len);

#endif
