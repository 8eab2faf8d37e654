/* Fits a message for an operator into a field of fixed size, so that it does not end in
 * mid-sentence. */
#ifndef PHALANX_SENTENCE_H
#define PHALANX_SENTENCE_H

#include <stddef.h>

/* Holds any message before it is fitted: several names, and two explanations of 512 bytes. */
#define SENTENCE_BYTES_MAX ((size_t)2048)

/* Copies `text` into `ret_text`, which has `size` bytes, at least 8. A text that is too long is
 * shortened in these steps, until it fits:
 *
 * 1. Long words, such as host names, get "..." in place of their middle.
 * 2. The last clauses are omitted, from a semicolon, a period or a parenthesis on, if the rest
 *    fills two thirds of the field. A longer clause usually holds the cause, so its start is kept.
 * 3. The last words are replaced by "...".
 *
 * A command in backquotes is kept whole or omitted whole, because somebody may run it. */
void sentence_fit(const char *text, char *ret_text, size_t size);

#endif
