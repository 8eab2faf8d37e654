/* Prints milliseconds since 1970 as a date in UTC. Each function returns `text`, and none reads a
 * clock. */
#ifndef PHALANX_BASE_DATE_H
#define PHALANX_BASE_DATE_H

#include <stdint.h>

#define DATE_TEXT_BYTES 40

/* RFC 3339, to the second: 2026-03-01T09:30:00Z. */
const char *date_print(char text[static DATE_TEXT_BYTES], uint64_t at_ms);

/* RFC 3339, to the millisecond: 2026-03-01T09:30:00.250Z. */
const char *date_print_ms(char text[static DATE_TEXT_BYTES], uint64_t at_ms);

/* The basic format of ISO 8601, which S3 signs: 20260301T093000Z. */
const char *date_print_basic(char text[static DATE_TEXT_BYTES], uint64_t at_ms);

/* RFC 9110, 5.6.7: Sun, 01 Mar 2026 09:30:00 GMT. */
const char *date_print_http(char text[static DATE_TEXT_BYTES], uint64_t at_ms);

#endif
