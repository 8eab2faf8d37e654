/* Formats moments for messages. It reads no clock. */
#ifndef PHALANX_BASE_DATE_H
#define PHALANX_BASE_DATE_H

#include <stdint.h>

#define DATE_TEXT_BYTES 32

/* Prints milliseconds since 1970 as RFC 3339 in UTC, to the second. Returns `text`. */
const char *date_print(char text[static DATE_TEXT_BYTES], uint64_t at_ms);

#endif
