/* The example in each command's help. */
#ifndef PHALANX_CLI_EXAMPLES_H
#define PHALANX_CLI_EXAMPLES_H

/* What follows `phalanx COMMAND` in the example; empty for a command that needs nothing. */
const char *cli_example_of(const char *command);

#endif
