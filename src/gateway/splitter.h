/* Finds where each JSON object of a stream ends, looking at every byte once. Pure. */
#ifndef PHALANX_GATEWAY_SPLITTER_H
#define PHALANX_GATEWAY_SPLITTER_H

#include "base/bytes.h"

/* Begins as all zeros. */
struct gateway__splitter {
    size_t seen_bytes;
    size_t depth;
    bool is_in_string;
    bool is_escaped;
};

/* The length of the first object with the white space before it; the next call is for the text that
 * follows. What is no object, or is unfinished in a text that `is_whole`, extends to the end.
 *
 * 0: there is none yet; the next call is for the same text with more bytes. */
size_t gateway__split(struct gateway__splitter *splitter, struct bytes text, bool is_whole);

#endif
