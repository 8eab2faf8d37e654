#include "server/settings/log_format.h"

#include "base/variable.h"
#include "server/settings/table.h"

#include <stdio.h>
#include <strings.h>

/* The parser stops at an invalid argument, so parse each one alone, and then with the next one. */
static const char *flag_value(const struct settings_source *source) {
    const char *found = NULL;
    for (int at = 1; at < source->argc; at++) {
        for (int count = 1; count <= 2 && at + count <= source->argc; count++) {
            const struct settings_source part = {.argc = 1 + count, .argv = source->argv + at - 1};
            const char *value = settings__flag_value(&part, SETTING_LOG_FORMAT);
            found = value ? value : found;
        }
    }
    return found;
}

enum log_format settings__log_format(const struct settings_source *source) {
    char text[32];
    const char *given = flag_value(source);
    if (!given)
        given = source->variable(source->context, settings__table[SETTING_LOG_FORMAT].name);
    snprintf(text, sizeof text, "%s", given ? given : "");
    variable_tidy(text, false);
    return strcasecmp(text, "json") == 0 ? LOG_FORMAT_JSON : LOG_FORMAT_LOGFMT;
}
