/* etcdctl's spellings of commands and flags that mean the same here. */
#ifndef PHALANX_CLI_ALIASES_H
#define PHALANX_CLI_ALIASES_H

#include <stddef.h>

/* The command that the first words are an alias for, and their count. NULL: no alias. */
const char *cli_alias_command(const char *const *words, size_t count, size_t *ret_words);

/* Our flag for this name of `len` bytes, both without dashes. NULL: it is no alias. */
const char *cli_alias_flag(const char *name, size_t len);

#endif
