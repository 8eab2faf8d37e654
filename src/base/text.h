/* Writes text into the caller's memory, within its bounds: log lines, JSON, error messages.
 *
 * Each call writes its whole piece or nothing. A piece that does not fit sets `is_cut`, and
 * everything after it is ignored, so one check at the end is enough. */
#ifndef PHALANX_TEXT_H
#define PHALANX_TEXT_H

#include "base/bytes.h"

#include <stdio.h>

/* The caller owns the writer and `data`. The text has no final zero. */
struct text_writer {
    FILE *out; /* NULL, or where all text goes, without a bound; the rest is unused then */
    char *data;
    size_t capacity; /* bytes */
    size_t len;      /* bytes written */
    bool is_cut;     /* a piece did not fit; everything after it was ignored */
};

static inline struct text_writer text_writer_of(char *data, size_t capacity) {
    return (struct text_writer){.data = data, .capacity = capacity};
}

/* Errors show in ferror(). */
static inline struct text_writer text_writer_to(FILE *out) {
    return (struct text_writer){.out = out};
}

void text_put(struct text_writer *w, const char *text);
void text_put_bytes(struct text_writer *w, struct bytes bytes);
void text_put_u64(struct text_writer *w, uint64_t value);
void text_put_i64(struct text_writer *w, int64_t value);
/* As a number with three decimals: 1234 is 1.234. */
void text_put_thousandths(struct text_writer *w, uint64_t value);
/* Sixteen hexadecimal digits. */
void text_put_hex(struct text_writer *w, uint64_t value);
/* true or false */
void text_put_bool(struct text_writer *w, bool value);

/* For people, rounded: "45 s", "3 min", "2 h", "12 days". Returns `text`. */
#define TEXT_DURATION_BYTES ((size_t)32)
const char *text_print_duration(char text[TEXT_DURATION_BYTES], uint64_t ms);

/* How long something took, for people: "212 ms", "10.5 s", "3 min". Returns `text`. */
const char *text_print_latency(char text[TEXT_DURATION_BYTES], uint64_t us);

/* For people: "12 B", "900 kB", "2.7 MB". Returns `text`. */
#define TEXT_SIZE_BYTES ((size_t)32)
const char *text_print_size(char text[TEXT_SIZE_BYTES], uint64_t bytes);

/* Write `source` as the inside of a JSON string, in at most `bytes_max` bytes. Returns how many
 * bytes of `source` were written. Quotes, backslashes and control characters are escaped. A byte
 * that is not valid UTF-8 becomes the four characters \xHH. So any input gives one line of valid
 * UTF-8. */
size_t text_put_escaped(struct text_writer *w, struct bytes source, size_t bytes_max);

/* Write a whole JSON string with its quotes, or nothing when it does not fit. */
void text_put_quoted(struct text_writer *w, struct bytes source);

/* The length of the valid UTF-8 sequence at the start of `source`, 1 to 4 bytes; 0: it is not
 * valid. */
size_t text_utf8_length(struct bytes source);
bool text_is_utf8(struct bytes source);

#endif
