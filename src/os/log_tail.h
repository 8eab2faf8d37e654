/* The last lines of the log, kept in memory for people who look at a running node. Warnings and
 * errors have a place of their own, so that a flood of other lines does not push them out. */
#ifndef PHALANX_LOG_TAIL_H
#define PHALANX_LOG_TAIL_H

#include "os/logger.h"

/* Of each of the two kinds. */
#define LOG_TAIL_LINES ((size_t)256)

/* Of a line's text, with the final zero; a longer one is cut. */
#define LOG_TAIL_BYTES_MAX ((size_t)512)

struct log_tail_line {
    /* Microseconds since 1970, and larger than that of the line before: it stays in order when the
     * node starts again. */
    uint64_t id;
    enum log_level level;
    char text[LOG_TAIL_BYTES_MAX]; /* the event, then its fields: leader elected term=7 */
};

/* Copies the text. Any thread, also in a signal handler: then a line may be missing. */
void log_tail_add(enum log_level level, uint64_t unix_ms, const char *text);

/* The first line that is kept after the one with this id, of this level or above. False: there is
 * none. Any thread. */
bool log_tail_next(uint64_t after, enum log_level level, struct log_tail_line *ret_line);

#endif
