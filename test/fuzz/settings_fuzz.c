/* Any lines as the server's settings. A line that starts with a dash is an argument, and any other
 * is a variable. They are accepted and can be printed, or they give an error. */
#include "fuzz/input.h"
#include "server/settings/settings.h"

static const char *variable(void *context, const char *name) {
    const struct fuzz_lines *input = context;
    size_t len = strlen(name);
    for (char *const *line = input->lines; *line; line++)
        if (strncmp(*line, name, len) == 0 && (*line)[len] == '=')
            return *line + len + 1;
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    static struct settings settings;
    static char program[] = "phalanx-server", printed[256 * KIB];
    struct fuzz_lines input = fuzz_lines_of(data, len);
    char *arguments[FUZZ_LINES_MAX + 2] = {program};
    struct settings_source source = {
        .argc = 1, .argv = arguments, .variable = variable, .context = &input, .host_name = "host"};
    for (size_t i = 0; i < input.count; i++)
        if (input.lines[i][0] == '-')
            arguments[source.argc++] = input.lines[i];
    enum settings_request request;
    char error[SETTINGS_ERROR_BYTES_MAX] = "";
    if (settings_parse(&source, &settings, &request, error) != STATUS_OK)
        CHECK(error[0] != '\0');
    else if (request == SETTINGS_RUN)
        CHECK(settings_print(&settings, printed, sizeof printed) > 0);
    fuzz_lines_close(&input);
    return 0;
}
