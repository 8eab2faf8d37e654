/* Chooses the size of the next of many transactions. Large ones need few round trips. Small ones
 * suit a slow link, a full store that compacts between them, and a server with a low limit. */
#ifndef PHALANX_CLI_PACE_H
#define PHALANX_CLI_PACE_H

#include "base/bounds.h"

#include <stddef.h>
#include <stdint.h>

/* Of keys and values: the first transaction has this many bytes, and so has one after a slow
 * one. */
#define CLI_PACE_BYTES_FIRST (256 * KIB)

/* Starts as zeros. */
struct cli_pace {
    unsigned doubling_count;
    size_t refused_bytes; /* of the last transaction that was too large; 0: none was */
};

/* The most bytes of keys and values that the next transaction should have. */
size_t cli_pace_bytes(const struct cli_pace *pace);

void cli_pace_note_sent(struct cli_pace *pace, size_t bytes, uint64_t took_ms);

#endif
