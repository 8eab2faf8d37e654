#include "debug/http_log.h"

#include "debug/http_server.h"
#include "debug/pages.h"

#include <errno.h>
#include <stdlib.h>

/* Of a parameter, with its final zero: a number or the name of a level. */
#define PARAMETER_BYTES_MAX 32

/* An empty one counts as one that is not there. False: it is malformed or too long. */
static bool read_parameter(const struct http_exchange *exchange, const char *name,
                           char ret_value[static PARAMETER_BYTES_MAX]) {
    struct bytes value;
    return http_parameter(exchange, name, ret_value, PARAMETER_BYTES_MAX, &value);
}

static bool read_level(const char *text, enum log_level *ret_level) {
    *ret_level = LOG_LEVEL_DEBUG;
    if (text[0] == '\0')
        return true;
    while (*ret_level < LOG_LEVEL_ERROR && strcmp(text, log_level_name(*ret_level)) != 0)
        ++*ret_level;
    return strcmp(text, log_level_name(*ret_level)) == 0;
}

static bool read_id(const char *text, uint64_t *ret_id) {
    char *end;
    errno = 0;
    *ret_id = strtoull(text, &end, 10);
    return *end == '\0' && errno == 0 && text[0] != '-';
}

static void send_lines(struct http_exchange *exchange, enum log_level level, uint64_t after) {
    char *body = malloc(DEBUG_PAGE_BYTES_MAX);
    if (!body) {
        http_respond_text(exchange, 503, "out of memory\n");
        return;
    }
    struct text_writer w = text_writer_of(body, DEBUG_PAGE_BYTES_MAX);
    debug__print_log(level, after, &w);
    CHECK(!w.is_cut);
    const struct http_response answer = {.code = 200,
                                         .type = HTTP_JSON,
                                         .body = bytes_of(body, w.len)};
    http_respond(exchange, &answer);
    free(body);
}

void debug__http_send_log(struct http_exchange *exchange) {
    char level_text[PARAMETER_BYTES_MAX];
    char after_text[PARAMETER_BYTES_MAX];
    enum log_level level;
    uint64_t after;
    if (!read_parameter(exchange, "level", level_text) || !read_level(level_text, &level) ||
        !read_parameter(exchange, "after", after_text) || !read_id(after_text, &after)) {
        http_respond_text(exchange, 400,
                          "level: debug, info, warn or error; after: the id of a line\n");
        return;
    }
    send_lines(exchange, level, after);
}
