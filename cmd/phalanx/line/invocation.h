/* A command, and one call of it. commands.h has the table of all commands. */
#ifndef PHALANX_CLI_INVOCATION_H
#define PHALANX_CLI_INVOCATION_H

#include "phalanx/line/exit.h"
#include "phalanx/line/flags.h"

#include <stddef.h>

struct cli_command;

/* A command as it was called; the arguments follow the command's name. */
struct cli_invocation {
    const struct cli_command *command;
    const struct cli_flags *flags;
    const char *const *arguments;
    size_t argument_count;
};

struct cli_command {
    const char *name;      /* one word, or two: "snapshot save" */
    const char *arguments; /* such as "KEY VALUE" */
    const char *choices;   /* words for the first argument, with spaces between; or NULL */
    const char *summary;
    const char *details; /* lines for its help; or NULL */
    size_t arguments_min;
    size_t arguments_max;
    const struct cli_option *options; /* its flags, ending with CLI_FLAG_COUNT */
    enum cli_exit (*run)(const struct cli_invocation *invocation);
};

#endif
