/* Reads the items of a file for `phalanx import`: lines of a key, a tab and a value, or JSON. A
 * file is read twice. The first pass only checks it, so that a refusal changes nothing. */
#ifndef PHALANX_CLI_ITEMS_H
#define PHALANX_CLI_ITEMS_H

#include "phalanx/migration/load.h"

#include <stdio.h>

/* The caller sets the first fields, and zeroes the others. */
struct cli_items {
    const struct cli_flags *flags;
    const char *name; /* of the input, for messages */
    FILE *in;
    FILE *copy;            /* gets all that is read; may be NULL */
    struct cli_load *load; /* gets the items; NULL: they are only checked */

    uint64_t skipped_count; /* keys with a lease */
    enum cli_exit end;      /* of the first failure, which was printed */
    uint64_t line_number;
    struct bytes piece; /* the current line with its line feed, or a part of a long one */
    size_t item_bytes;  /* of text, since the last item */
    size_t item_backslashes;
    bool is_framed; /* the input must end with CLI_EXPORT_CLOSING_LINE */
    size_t taken;
    size_t filled;
    uint8_t buffer[64 * KIB];
};

/* Reads the whole input. On failure, a line on stderr says why. */
enum cli_exit cli_items_read(struct cli_items *items);

/* ---- For the readers of the two formats ------------------------------------------------------ */

/* Both begin with the current piece. */
void cli_items_read_lines(struct cli_items *items);
void cli_items_read_json(struct cli_items *items);

struct cli_item {
    struct bytes key;
    struct bytes value;
    bool has_lease;
    bool has_ttl; /* then these two are known: */
    int64_t lease;
    int64_t ttl_s; /* remaining; 0: the lease has ended */
};

/* The functions below return false once the input has failed. */

/* Also false at the end of the input. Then `piece` is empty. */
bool cli_items_next_piece(struct cli_items *items);

/* Call it before holding this text of an item in memory. It fails if no server takes so much. */
bool cli_items_count_text(struct cli_items *items, struct bytes text);

bool cli_items_put(struct cli_items *items, const struct cli_item *item);

/* Prints the problem of the current line. */
bool cli_items_refuse(struct cli_items *items, const char *problem);

/* Refuses what is probably a mistake, unless -as-is was given. */
bool cli_items_doubt(struct cli_items *items, const char *doubt);

/* Prints in the first pass only. `text` continues the sentence "line N". */
void cli_items_warn(const struct cli_items *items, const char *text);

#endif
