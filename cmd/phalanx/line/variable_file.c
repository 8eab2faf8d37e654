#include "phalanx/line/variable_file.h"

#include <string.h>

#define SPACES " \t"
#define EXPORT "export "

static char *trim(char *text) {
    size_t len = strlen(text);
    while (len > 0 && strchr(SPACES, text[len - 1]))
        text[--len] = '\0';
    return text + strspn(text, SPACES);
}

const char *cli_variable_split(char *line, char **ret_value) {
    line[strcspn(line, "\n")] = '\0';
    line += strspn(line, SPACES);
    if (line[0] == '\0' || line[0] == '#')
        return "";
    if (strncmp(line, EXPORT, strlen(EXPORT)) == 0)
        line += strlen(EXPORT);
    const char *name = trim(strsep(&line, "="));
    if (line == NULL || name[0] == '\0')
        return NULL;
    *ret_value = line;
    return name;
}

char *cli_variable_unquote(char *value) {
    value = trim(value);
    size_t len = strlen(value);
    if (len < 2 || !strchr("\"'", value[0]) || strchr(value + 1, value[0]) != value + len - 1)
        return value;
    value[len - 1] = '\0';
    return value + 1;
}
