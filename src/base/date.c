#include "base/date.h"

#include <stdio.h>
#include <time.h>

/* The year of any moment has at most nine digits, so neither this nor strftime() can fail. */
static const struct tm *utc_of(uint64_t at_ms, struct tm *ret_utc) {
    return gmtime_r(&(time_t){(time_t)(at_ms / 1000)}, ret_utc);
}

const char *date_print(char text[static DATE_TEXT_BYTES], uint64_t at_ms) {
    (void)strftime(text, DATE_TEXT_BYTES, "%FT%TZ", utc_of(at_ms, &(struct tm){0}));
    return text;
}

const char *date_print_ms(char text[static DATE_TEXT_BYTES], uint64_t at_ms) {
    size_t len = strftime(text, DATE_TEXT_BYTES, "%FT%T", utc_of(at_ms, &(struct tm){0}));
    (void)snprintf(text + len, DATE_TEXT_BYTES - len, ".%03uZ", (unsigned)(at_ms % 1000));
    return text;
}

const char *date_print_basic(char text[static DATE_TEXT_BYTES], uint64_t at_ms) {
    (void)strftime(text, DATE_TEXT_BYTES, "%Y%m%dT%H%M%SZ", utc_of(at_ms, &(struct tm){0}));
    return text;
}

const char *date_print_http(char text[static DATE_TEXT_BYTES], uint64_t at_ms) {
    (void)strftime(text, DATE_TEXT_BYTES, "%a, %d %b %Y %T GMT", utc_of(at_ms, &(struct tm){0}));
    return text;
}
