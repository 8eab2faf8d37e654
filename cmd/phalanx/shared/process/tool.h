/* Runs a program of the system to its end. Its input and output stay in memory. */
#ifndef PHALANX_CLI_TOOL_H
#define PHALANX_CLI_TOOL_H

#include "base/arena.h"
#include "base/check.h"

/* The name under which the program opens `second_input`. */
#define CLI_TOOL_SECOND_INPUT "/dev/fd/3"

struct cli_tool {
    const char *const *words; /* ends with NULL; the first is looked up in PATH */
    struct bytes input;       /* its stdin */
    struct bytes second_input;
    /* Results. */
    int status; /* as a shell reports it */
    struct bytes output;
    struct bytes error; /* the first line of its stderr, in English */
};

/* The results are in `arena`. False: the program could not run, and errno says why. */
MUST_USE bool cli_tool_run(struct cli_tool *tool, struct arena *arena);

#endif
