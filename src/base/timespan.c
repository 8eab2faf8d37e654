#include "base/timespan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NUMBER_CHARACTERS "0123456789."
#define TOTAL_NS_MAX 1e19 /* fits into uint64_t */

/* Each name stands between two spaces. Go accepts the micro sign and the Greek letter. */
static const struct unit {
    const char *go_names;
    const char *extended_names;
    double ns;
} units[] = {
    {" ns ", "", 1},
    {" us \u00b5s \u03bcs ", "", 1e3},
    {" ms ", "", 1e6},
    {" s ", " sec second seconds ", 1e9},
    {" m ", " min minute minutes ", 60e9},
    {" h ", " hour hours ", 3600e9},
    {"", " d day days ", 86400e9},
    {"", " w week weeks ", 604800e9},
};

/* Consumes a word. NULL: it is not a unit. */
static const struct unit *take_unit(const char **text, enum timespan_syntax syntax) {
    char word[16];
    size_t len = strcspn(*text, NUMBER_CHARACTERS " ");
    if (snprintf(word, sizeof word, " %.*s ", (int)len, *text) >= (int)sizeof word)
        return NULL;
    *text += len;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strstr(units[i].go_names, word) != NULL ||
            (syntax == TIMESPAN_EXTENDED && strstr(units[i].extended_names, word) != NULL))
            return &units[i];
    return NULL;
}

/* Consumes a number with its unit, and adds it to `total_ns`. */
static bool take_term(const char **text, enum timespan_syntax syntax, double *total_ns) {
    const char *spaces = syntax == TIMESPAN_EXTENDED ? " " : "";
    char *end = NULL;
    double amount = strtod(*text, &end);
    /* strtod() also accepts signs, exponents and hexadecimal numbers. */
    if (end == *text || end != *text + strspn(*text, NUMBER_CHARACTERS))
        return false;
    *text = end + strspn(end, spaces);
    if (*end == '\0')
        return syntax == TIMESPAN_EXTENDED && amount <= 0;
    const struct unit *unit = take_unit(text, syntax);
    if (unit == NULL)
        return false;
    *text += strspn(*text, spaces);
    *total_ns += amount * unit->ns;
    return true;
}

bool timespan_parse_before(const char *text, const char *suffix, enum timespan_syntax syntax,
                           uint64_t *ret_ns) {
    double total_ns = 0;
    do {
        if (!take_term(&text, syntax, &total_ns) || total_ns > TOTAL_NS_MAX)
            return false;
    } while (strcmp(text, suffix) != 0);
    *ret_ns = (uint64_t)total_ns;
    return true;
}

bool timespan_parse(const char *text, enum timespan_syntax syntax, uint64_t *ret_ns) {
    return timespan_parse_before(text, "", syntax, ret_ns);
}
