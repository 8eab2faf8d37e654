#include "backup/times.h"

#include "base/timespan.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static int take_fraction_ms(const char **text) {
    int ms = 0;
    if (**text == '.' || **text == ',')
        for (int weight = 100; isdigit((unsigned char)*++*text); weight /= 10)
            ms += (**text - '0') * weight;
    return ms;
}

static bool parse_rfc_3339(const char *text, uint64_t *ret_at_ms) {
    struct tm date = {0};
    struct tm zone = {0};
    text = strptime(text, "%Y-%m-%d", &date);
    text = text && *text && strchr("Tt ", *text) ? strptime(text + 1, "%H:%M:%S", &date) : NULL;
    if (!text)
        return false;
    int ms = take_fraction_ms(&text);
    text = *text == 'z' ? text + 1 : strptime(text, "%z", &zone);
    int day = date.tm_mday;
    time_t seconds = timegm(&date) - zone.tm_gmtoff;
    if (!text || *text || date.tm_mday != day || seconds <= 0)
        return false;
    *ret_at_ms = (uint64_t)seconds * 1000 + (uint64_t)ms;
    return true;
}

bool backup_parse_time(const char *text, uint64_t now_ms, uint64_t *ret_at_ms) {
    uint64_t ago_ns = 0;
    if (strcmp(text, "now") != 0 && !timespan_parse(text, TIMESPAN_EXTENDED, &ago_ns) &&
        !timespan_parse_before(text, "ago", TIMESPAN_EXTENDED, &ago_ns))
        return parse_rfc_3339(text, ret_at_ms);
    uint64_t ago_ms = ago_ns / TIMESPAN_MILLISECOND_NS;
    if (ago_ms >= now_ms)
        return false;
    *ret_at_ms = now_ms - ago_ms;
    return true;
}
