#include "server/settings/tidy.h"

#include <string.h>

#define WHITE_SPACE " \t\r\n"

static size_t trimmed_length(const char *text, size_t len, const char *unwanted) {
    while (len > 0 && strchr(unwanted, text[len - 1]))
        len--;
    return len;
}

void settings__tidy(char *text, bool is_path) {
    text[trimmed_length(text, strlen(text), is_path ? "\r\n" : WHITE_SPACE)] = '\0';
    if (is_path)
        return;
    char *from = text + strspn(text, WHITE_SPACE);
    size_t len = strlen(from);
    if (len >= 2 && strchr("\"'", from[0]) && strchr(from + 1, from[0]) == from + len - 1) {
        from[len - 1] = '\0';
        from++;
    }
    for (char separator = ','; separator != '\0'; from += len + 1) {
        from += strspn(from, WHITE_SPACE);
        len = strcspn(from, ",");
        separator = from[len];
        size_t kept = trimmed_length(from, len, WHITE_SPACE);
        memmove(text, from, kept);
        text[kept] = separator;
        text += kept + 1;
    }
}

const char *settings__split_variable(const char *entry, struct bytes *ret_name) {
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
