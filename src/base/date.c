#include "base/date.h"

#include <time.h>

const char *date_print(char text[static DATE_TEXT_BYTES], uint64_t at_ms) {
    time_t at = (time_t)(at_ms / 1000);
    struct tm utc;
    if (!gmtime_r(&at, &utc) || strftime(text, DATE_TEXT_BYTES, "%FT%TZ", &utc) == 0)
        *text = '\0';
    return text;
}
