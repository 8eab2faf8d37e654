#include "base/variable.h"

#include <string.h>

#define WHITE_SPACE " \t\r\n"

static size_t trimmed_length(const char *text, size_t len, const char *unwanted) {
    while (len > 0 && strchr(unwanted, text[len - 1]))
        len--;
    return len;
}

const char *variable_split(const char *entry, struct bytes *ret_name) {
    static const char *const prefixes[] = {"\xef\xbb\xbf", "export "};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(entry, prefixes[i], strlen(prefixes[i])) == 0)
            entry += strlen(prefixes[i]);
        entry += strspn(entry, WHITE_SPACE);
    }
    const char *equals = strchr(entry, '=');
    if (!equals)
        return NULL;
    *ret_name = bytes_of(entry, trimmed_length(entry, (size_t)(equals - entry), WHITE_SPACE));
    bool is_spaced = entry + ret_name->len < equals;
    return equals + 1 + (is_spaced ? strspn(equals + 1, WHITE_SPACE) : 0);
}

const char *variable_split_line(char *line, char **ret_value) {
    line[strcspn(line, "\n")] = '\0';
    line += strspn(line, WHITE_SPACE);
    if (line[0] == '\0' || line[0] == '#')
        return "";
    struct bytes name;
    const char *value = variable_split(line, &name);
    if (!value || name.len == 0)
        return NULL;
    size_t name_at = (size_t)((const char *)name.data - line);
    line[name_at + name.len] = '\0';
    *ret_value = line + (value - line);
    return line + name_at;
}

char *variable_unquote(char *value) {
    value += strspn(value, WHITE_SPACE);
    size_t len = trimmed_length(value, strlen(value), WHITE_SPACE);
    value[len] = '\0';
    if (len < 2 || !strchr("\"'", value[0]) || strchr(value + 1, value[0]) != value + len - 1)
        return value;
    value[len - 1] = '\0';
    return value + 1;
}

void variable_tidy(char *text, bool is_path) {
    if (is_path) {
        text[trimmed_length(text, strlen(text), "\r\n")] = '\0';
        return;
    }
    const char *from = variable_unquote(text);
    for (char separator = ','; separator != '\0';) {
        from += strspn(from, WHITE_SPACE);
        size_t len = strcspn(from, ",");
        size_t kept = trimmed_length(from, len, WHITE_SPACE);
        separator = from[len];
        memmove(text, from, kept);
        text[kept] = separator;
        text += kept + 1;
        from += len + 1;
    }
}
