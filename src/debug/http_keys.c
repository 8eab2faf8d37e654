#include "debug/http_keys.h"

#include "debug/http_server.h"
#include "debug/pages.h"

#include <stdlib.h>

static void send_page(struct http_exchange *exchange, const struct debug_keys *keys) {
    char *body = malloc(DEBUG_KEYS_BYTES_MAX);
    if (!body) {
        http_respond_text(exchange, 503, "out of memory\n");
        return;
    }
    struct text_writer w = text_writer_of(body, DEBUG_KEYS_BYTES_MAX);
    debug__print_keys(keys, &w);
    CHECK(!w.is_cut);
    const struct http_response answer = {.code = 200,
                                         .type = HTTP_JSON,
                                         .body = bytes_of(body, w.len)};
    http_respond(exchange, &answer);
    free(body);
}

static void send(struct http_exchange *exchange, enum status status,
                 const struct debug_keys *keys) {
    if (status == STATUS_OK)
        send_page(exchange, keys);
    else if (status == STATUS_PRECONDITION)
        http_respond_text(exchange, 401, "log in as a user who may read these keys\n");
    else
        http_respond_text(exchange, 503, "the keys cannot be read now\n");
}

void debug__http_send_keys(struct http_exchange *exchange,
                           const struct debug_server_config *config) {
    char prefix_text[KEY_BYTES_MAX + 1];
    char after_text[KEY_BYTES_MAX + 1];
    struct bytes prefix;
    struct bytes after;
    if (!http_parameter(exchange, "prefix", prefix_text, sizeof prefix_text, &prefix) ||
        !http_parameter(exchange, "after", after_text, sizeof after_text, &after)) {
        http_respond_text(exchange, 400, "prefix and after: up to 480 bytes each\n");
        return;
    }
    const struct debug_client client = {http_client(exchange),
                                        http_header(exchange, "Authorization")};
    struct debug_keys *keys = calloc(1, sizeof *keys);
    enum status status = STATUS_NO_MEMORY;
    if (keys)
        status = config->read_keys(config->context, &client, prefix, after, keys);
    send(exchange, status, keys);
    free(keys);
}

static void send_inspection(struct http_exchange *exchange,
                            const struct debug_server_config *config,
                            const struct debug_query *query) {
    const struct debug_client client = {http_client(exchange),
                                        http_header(exchange, "Authorization")};
    char *body = NULL;
    size_t len = 0;
    struct text_writer w = text_writer_to(open_memstream(&body, &len));
    CHECK(w.out != NULL);
    int code = config->inspect(config->context, &client, query, &w);
    if (fclose(w.out) != 0)
        http_respond_text(exchange, 503, "out of memory\n");
    else
        http_respond(exchange, &(struct http_response){.code = code,
                                                       .type = code == 200 ? HTTP_JSON : HTTP_TEXT,
                                                       .body = bytes_of(body, len)});
    free(body);
}

void debug__http_send_data(struct http_exchange *exchange,
                           const struct debug_server_config *config) {
    char view[16];
    char prefix[KEY_BYTES_MAX + 1];
    char start[KEY_BYTES_MAX + 1];
    char sought[KEY_BYTES_MAX + 1];
    struct bytes text;
    struct debug_query query = {.view = view};
    if (!http_parameter(exchange, "view", view, sizeof view, &text) ||
        !http_parameter(exchange, "prefix", prefix, sizeof prefix, &query.prefix) ||
        !http_parameter(exchange, "start", start, sizeof start, &query.start) ||
        !http_parameter(exchange, "text", sought, sizeof sought, &query.text) ||
        !http_number(exchange, "before", 10, &query.before)) {
        http_respond_text(exchange, 400,
                          "view must be a view's name, prefix, start and text at most 480 bytes "
                          "each, and before a revision\n");
        return;
    }
    send_inspection(exchange, config, &query);
}
