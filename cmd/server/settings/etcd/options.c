/* Collects the values of etcd's flags. A flag wins over its variable, and a file over both. */
#include "base/variable.h"
#include "server/settings/etcd/internal.h"

#include <ctype.h>
#include <stdarg.h>

#define VARIABLE_PREFIX "ETCD_"
#define UNKNOWN_KEY " is not a setting of etcd in this section"

/* ---- Messages ------------------------------------------------------------------------------ */

void etcd__refuse(struct etcd__options *o, const char *flag, const char *format, ...) {
    if (o->error[0] != '\0')
        return;
    char text[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const struct etcd__flag *known = etcd__flag_find(flag);
    size_t line = known ? o->lines[known - etcd__flags] : 0;
    if (line > 0)
        snprintf(o->error, sizeof o->error, "--%.80s%s (%.120s, line %zu)", flag, text, o->path,
                 line);
    else
        snprintf(o->error, sizeof o->error, "--%.80s%s", flag, text);
}

void etcd__warn(struct etcd__options *o, const char *flag, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fprintf(o->warnings, "phalanx-etcd: --%s", flag);
    vfprintf(o->warnings, format, arguments);
    fputc('\n', o->warnings);
    va_end(arguments);
}

/* ---- Values -------------------------------------------------------------------------------- */

char *etcd__copy(struct etcd__options *o, const char *text) {
    size_t size = strlen(text) + 1;
    char *copy = arena_take(&o->texts, size);
    CHECK(copy != NULL);
    return memcpy(copy, text, size);
}

/* Whether a flag may affect security. A misspelt or newer flag must not disable a protection. */
static bool may_protect(const char *name) {
    static const char *const words[] = {"allowed",   "auth",    "ca-file",  "cert",  "cipher",
                                        "crl",       "gateway", "key",      "secur", "tls",
                                        "transport", "trust",   "whitelist"};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strstr(name, words[i]))
            return true;
    return false;
}

/* Whether `name: value` only turns a protection off, which is what ignoring it does too. */
static bool asks_for_nothing(const char *name, const char *value) {
    static const char *const reversed[] = {"disable", "gateway", "insecure", "skip"};
    bool is_on = true;
    for (size_t i = 0; i < sizeof reversed / sizeof reversed[0]; i++)
        if (strstr(name, reversed[i]))
            return false;
    return settings__read_switch(value, &is_on) && !is_on;
}

void etcd__take_unknown(struct etcd__options *o, const char *name, const char *value, size_t line) {
    if (value[0] == '\0')
        return;
    bool is_well_formed =
        name[0] != '\0' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] == '\0';
    if (is_well_formed && !may_protect(name))
        etcd__warn(o, name, " is not a flag of etcd, and is ignored");
    else if (is_well_formed && line > 0 && asks_for_nothing(name, value))
        etcd__warn(o, "config-file", "=%s: line %zu: %s" UNKNOWN_KEY ", and is ignored", o->path,
                   line, name);
    else if (line > 0)
        etcd__refuse(o, "config-file", "=%s: line %zu: %s" UNKNOWN_KEY, o->path, line, name);
    else
        etcd__refuse(o, name, ": must be a flag of etcd; --help lists them");
}

void etcd__take(struct etcd__options *o, const char *name, const char *value, size_t line) {
    const struct etcd__flag *flag = etcd__flag_find(name);
    if (!flag) {
        etcd__take_unknown(o, name, value, line);
        return;
    }
    char *copy = etcd__copy(o, value);
    bool is_path = flag->setting != SETTING_COUNT && settings__table[flag->setting].is_path;
    variable_tidy(copy, is_path);
    o->values[flag - etcd__flags] = copy[0] != '\0' ? copy : NULL;
    o->lines[flag - etcd__flags] = line;
}

const char *etcd__text(const struct etcd__options *o, const char *flag, const char *fallback) {
    const struct etcd__flag *known = etcd__flag_find(flag);
    CHECK(known != NULL);
    const char *value = o->values[known - etcd__flags];
    return value ? value : fallback;
}

/* ---- Sources ------------------------------------------------------------------------------- */

/* Charts and Kubernetes set many variables with this prefix that etcd does not know either. */
static void read_variable(struct etcd__options *o, const char *variable) {
    char name[ETCD__NAME_BYTES_MAX];
    struct bytes whole;
    size_t skipped = strlen(VARIABLE_PREFIX);
    const char *value = variable_split(variable, &whole);
    if (!value || value[0] == '\0' || whole.len < skipped ||
        memcmp(whole.data, VARIABLE_PREFIX, skipped) != 0)
        return;
    snprintf(name, sizeof name, "%.*s", (int)(whole.len - skipped), whole.data + skipped);
    for (char *at = name; *at; at++)
        *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
    if (etcd__flag_find(name) || strstr(name, "allowed-") || strstr(name, "crl-file"))
        etcd__take(o, name, value, 0);
    else if (strcmp(name, "root-password") != 0 && strcmp(name, "root-password-file") != 0)
        fprintf(o->warnings, "phalanx-etcd: %.*s is not a variable of etcd, and is ignored\n",
                (int)whole.len, whole.data);
}

static bool is_flag(const char *argument) {
    return argument[0] == '-' && !isdigit((unsigned char)argument[1]);
}

/* Read the flag at `*at` and its value, and move on. NULL: it has no value. */
static const char *read_argument(struct etcd__options *o, const struct settings_source *source,
                                 int *at, char ret_name[static ETCD__NAME_BYTES_MAX]) {
    const char *argument = source->argv[(*at)++];
    if (!is_flag(argument) && o->error[0] == '\0')
        snprintf(o->error, sizeof o->error,
                 "%.200s: must be a flag of etcd; those of phalanx-server go after --", argument);
    argument += least(strspn(argument, "-"), 2);
    size_t len = strcspn(argument, "=");
    snprintf(ret_name, ETCD__NAME_BYTES_MAX, "%.*s", (int)len, argument);
    if (argument[len] == '=')
        return argument + len + 1;
    return *at < source->argc && !is_flag(source->argv[*at]) ? source->argv[(*at)++] : NULL;
}

static void take_argument(struct etcd__options *o, const char *name, const char *value) {
    const struct etcd__flag *flag = etcd__flag_find(name);
    if (!value && flag && flag->treatment == ETCD__HONOURED && flag->type != ETCD__BOOLEAN)
        etcd__refuse(o, name, ": must have a value after it");
    else if (strcmp(name, "check-config") == 0) /* ignoring it would start a server */
        etcd__refuse(o, name, ": is a flag of phalanx-server, and must go after --");
    else
        etcd__take(o, name, value ? value : "true", 0);
}

/* Drops the flags that a file replaces, with a warning for each that may be a protection. */
static void replace_by_file(struct etcd__options *o) {
    for (size_t i = 0; etcd__flags[i].name; i++) {
        if (!o->values[i] || o->values[i] == o->path)
            continue;
        if (may_protect(etcd__flags[i].name))
            etcd__warn(o, etcd__flags[i].name,
                       " is ignored: --config-file replaces all flags and variables");
        o->values[i] = NULL;
    }
    etcd__read_file(o);
}

/* Messages and the manual advise these flags, so they work without "--" too. */
static bool is_native_flag(const char *name) {
    return strcmp(name, "rejoin") == 0 || strcmp(name, "adopt") == 0 ||
           strcmp(name, "reset-bootstrap") == 0 || strcmp(name, "check-conversion") == 0;
}

static void pass_on(struct etcd__options *o, char *const *arguments, int count) {
    size_t capacity = sizeof o->native_arguments / sizeof *o->native_arguments;
    for (int i = 0; i < count; i++)
        if ((size_t)o->native.argc + 1 < capacity)
            o->native_arguments[o->native.argc++] = arguments[i];
        else
            snprintf(o->error, sizeof o->error, "too many arguments after --");
}

enum settings_request etcd__collect(struct etcd__options *o, const struct settings_source *source,
                                    char *const *environment) {
    for (; *environment; environment++)
        read_variable(o, *environment);
    o->native = *source;
    o->native.argv = o->native_arguments;
    o->native.argc = 1;
    int at = 1;
    while (at < source->argc && strcmp(source->argv[at], "--") != 0) {
        char name[ETCD__NAME_BYTES_MAX];
        int first = at;
        const char *value = read_argument(o, source, &at, name);
        if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0)
            return SETTINGS_HELP_ETCD;
        if (strcmp(name, "version") == 0)
            return SETTINGS_VERSION;
        if (is_native_flag(name))
            pass_on(o, source->argv + first, at - first);
        else
            take_argument(o, name, value);
    }
    pass_on(o, source->argv + at + 1, source->argc - at - 1);
    o->path = etcd__text(o, "config-file", NULL);
    if (o->path)
        replace_by_file(o);
    return SETTINGS_RUN;
}
