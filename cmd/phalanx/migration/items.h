/* Imports what `phalanx export` writes: lines of a key, a tab and a value, or JSON. */
#ifndef PHALANX_CLI_ITEMS_H
#define PHALANX_CLI_ITEMS_H

#include "phalanx/client/batch.h"
#include "phalanx/line/invocation.h"

#include <stdio.h>

/* Whether `path` is "-", a pipe or a text file, and not a snapshot or a data directory. */
bool cli_import_is_text(const char *path);

/* Imports the file that the first argument names, or stdin. */
enum cli_exit cli_import_text(const struct cli_invocation *invocation);

/* ---- Between items.c and json_items.c ------------------------------------------------------ */

struct cli_items {
    FILE *in;
    char *line; /* NUL-terminated; includes the line feed */
    size_t len;
    size_t capacity;
    uint64_t line_number;
    int error;       /* errno of a failed read; 0: none */
    unsigned warned; /* the set of warnings that were printed */
    enum cli_encoding encoding;
    struct cli_batch *batch;
};

/* False: the input has ended or failed, and `len` is 0. */
bool cli_items_next_line(struct cli_items *items);

/* Print the problem of the current line. Returns CLI_EXIT_ERROR. */
enum cli_exit cli_items_refuse(const struct cli_items *items, const char *problem);

/* Print a warning about the current line. `doubt` continues the sentence "line N". */
void cli_items_warn(const struct cli_items *items, const char *doubt);

/* Read JSON from the current line on. It holds one item in memory at a time, besides the line. */
enum cli_exit cli_items_read_json(struct cli_items *items);

#endif
