/* Splits a line of a transaction into words, with etcdctl's quoting. No I/O.
 *
 * Functions that return a string return an error message, or NULL on success. */
#ifndef PHALANX_CLI_TXN_WORDS_H
#define PHALANX_CLI_TXN_WORDS_H

#include "phalanx/output/encoding.h"

struct cli_words {
    struct bytes line;    /* the part that is not parsed yet */
    uint8_t *free_memory; /* space for decoded words; each needs its length in the line plus 1 */
};

/* The next character after any blanks, which are skipped. -1: the line has ended. */
int cli_words_peek(struct cli_words *words);

/* Skip blanks, and `text` if it follows. */
bool cli_words_skip(struct cli_words *words, const char *text);

/* The characters up to a blank or one of `stops`, as they are in the line. */
struct bytes cli_words_take_plain(struct cli_words *words, const char *stops);

/* Consumes and decodes a plain word or a quoted word: 'literal', or "with Go's escapes". */
const char *cli_words_take(struct cli_words *words, const char *stops, enum cli_encoding encoding,
                           struct bytes *ret_word);

const char *cli_words_take_number(struct cli_words *words, int base, int64_t *ret_number);

#endif
