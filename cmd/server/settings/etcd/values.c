/* Numbers, booleans and durations as Go's flags and YAML write them. */
#include "base/timespan.h"
#include "server/settings/etcd/internal.h"

#include <errno.h>
#include <stdlib.h>

/* Doubles of a smaller magnitude convert to int64_t. */
#define CONVERTIBLE_MAX 9e18

/* Templates write large numbers as 8.589934592e+09, people as 8_589_934_592. */
bool etcd__parse_number(const char *text, int64_t *ret_number) {
    char digits[64];
    size_t len = 0;
    for (; *text != '\0' && len < sizeof digits - 1; text++)
        if (*text != '_')
            digits[len++] = *text;
    digits[len] = '\0';
    if (len == 0 || *text != '\0')
        return false;
    char *end = NULL;
    errno = 0;
    int64_t number = strtoll(digits, &end, 10);
    if (*end != '\0' || errno != 0) {
        double real = strtod(digits, &end);
        if (*end != '\0' || !(real > -CONVERTIBLE_MAX && real < CONVERTIBLE_MAX))
            return false;
        number = (int64_t)real;
        if ((double)number < real || (double)number > real)
            return false;
    }
    *ret_number = number;
    return true;
}

bool etcd__parse_duration(const char *text, int64_t *ret_ns) {
    uint64_t ns = 0;
    if (!timespan_parse(text, TIMESPAN_GO, &ns) || ns > (uint64_t)CONVERTIBLE_MAX)
        return false;
    *ret_ns = (int64_t)ns;
    return true;
}

int64_t etcd__number(struct etcd__options *o, const char *flag, int64_t fallback) {
    const char *text = etcd__text(o, flag, NULL);
    int64_t number = fallback;
    if (text && !etcd__parse_number(text, &number))
        etcd__refuse(o, flag, "=%s: must be a whole number", text);
    return number;
}

bool etcd__parse_flag_duration(const struct etcd__options *o, const char *text, int64_t *ret_ns) {
    int64_t ns = 0;
    if (!etcd__parse_number(text, &ns) || ns < 0 || (ns > 0 && !o->path))
        return etcd__parse_duration(text, ret_ns);
    *ret_ns = ns;
    return true;
}

int64_t etcd__duration_ns(struct etcd__options *o, const char *flag) {
    const char *text = etcd__text(o, flag, "0");
    int64_t ns = 0;
    if (!etcd__parse_flag_duration(o, text, &ns))
        etcd__refuse(o, flag, "=%s: must be a duration such as 5s or 10m", text);
    return ns;
}

bool etcd__is_on(struct etcd__options *o, const char *flag) {
    const char *text = etcd__text(o, flag, "false");
    bool is_on = false;
    if (!settings__read_switch(text, &is_on))
        etcd__refuse(o, flag, "=%s: must be true or false", text);
    return is_on;
}
