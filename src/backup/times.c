#include "backup/times.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DURATION_MS_MAX 1e13 /* three centuries */

/* 0: no unit. */
static double take_unit_ms(const char **text) {
    static const struct {
        const char *names;
        double ms;
    } units[] = {{" ms ", 1},
                 {" s sec second seconds ", 1e3},
                 {" m min minute minutes ", 60e3},
                 {" h hour hours ", 3600e3},
                 {" d day days ", 86400e3},
                 {" w week weeks ", 604800e3}};
    char word[16];
    size_t len = strspn(*text, "abcdefghijklmnopqrstuvwxyz");
    if (snprintf(word, sizeof word, " %.*s ", (int)len, *text) >= (int)sizeof word)
        return 0;
    *text += len;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strstr(units[i].names, word))
            return units[i].ms;
    return 0;
}

static bool parse_duration_before(const char *text, const char *suffix, uint64_t *ret_ms) {
    double ms = 0;
    do {
        char *end;
        double amount = strtod(text, &end);
        if (end == text || end != text + strspn(text, "0123456789."))
            return false;
        text = end + strspn(end, " ");
        double unit_ms = take_unit_ms(&text);
        ms += amount * unit_ms;
        if ((unit_ms < 1 && (amount > 0 || *end)) || ms > DURATION_MS_MAX)
            return false;
        text += strspn(text, " ");
    } while (strcmp(text, suffix) != 0);
    *ret_ms = (uint64_t)ms;
    return true;
}

bool backup_parse_duration(const char *text, uint64_t *ret_ms) {
    return parse_duration_before(text, "", ret_ms);
}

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
    uint64_t ago_ms = 0;
    if (strcmp(text, "now") != 0 && !parse_duration_before(text, "ago", &ago_ms))
        return parse_rfc_3339(text, ret_at_ms);
    if (ago_ms >= now_ms)
        return false;
    *ret_at_ms = now_ms - ago_ms;
    return true;
}

const char *backup_print_time(char text[BACKUP_TIME_BYTES], uint64_t at_ms) {
    time_t seconds = (time_t)(at_ms / 1000);
    struct tm date = {0};
    (void)gmtime_r(&seconds, &date); /* the year of any such moment fits an int */
    size_t len = strftime(text, BACKUP_TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &date);
    (void)snprintf(text + len, BACKUP_TIME_BYTES - len, ".%03uZ", (unsigned)(at_ms % 1000));
    return text;
}
