#include "os/log_stderr.h"

#include "base/check.h"

#include <ctype.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FATAL_WAIT_MS 2000

/* The stream's lock guards this state. */
static struct {
    enum log_level level;
    char line[LOG_VALUE_BYTES_MAX + 2]; /* long enough for the logger to mark truncation */
    size_t len;
} captured;

/* gRPC begins a line with its severity and the date, as in I0131. */
static enum log_level level_of(const char *line) {
    bool is_chatter = (line[0] == 'D' || line[0] == 'I') && isdigit((unsigned char)line[1]);
    return is_chatter ? LOG_LEVEL_INFO : captured.level;
}

/* The text may quote a setting, so it is kept out of /debug/log, which needs no login. */
static ssize_t take(void *cookie, const char *data, size_t len) {
    (void)cookie;
    for (size_t i = 0; i < len; i++) {
        if (data[i] != '\n' && captured.len < sizeof captured.line - 1)
            captured.line[captured.len++] = data[i];
        if (data[i] != '\n' || captured.len == 0)
            continue;
        captured.line[captured.len] = '\0';
        captured.len = 0;
        /* The logger drops a line if its pipe is full, but this one says why the process aborts. */
        if (strstr(captured.line, "CHECK failed") || strstr(captured.line, "assertion failed"))
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, FATAL_WAIT_MS);
        log_write_private(level_of(captured.line), captured.line,
                          (const struct log_field[]){LOG_END});
    }
    return (ssize_t)len;
}

void log_stderr_capture(void) {
    FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = take});
    CHECK(stream && setvbuf(stream, NULL, _IONBF, 0) == 0);
    stderr = stream;
}

void log_stderr_set_level(enum log_level level) {
    captured.level = level;
}
