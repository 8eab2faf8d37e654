#include "base/text.h"
#include "gateway/internal.h"
#include "gateway/routes.h"
#include "rpc/server/server.h"

#include <stdlib.h>
#include <string.h>

static void answer_version(struct gateway__request *request) {
    gateway__answer_text(request, 200, GATEWAY__JSON,
                         "{\"etcdserver\":\"" RPC_ETCD_VERSION "\","
                         "\"etcdcluster\":\"" RPC_ETCD_STORAGE_VERSION "\","
                         "\"storage\":\"" RPC_ETCD_STORAGE_VERSION "\"}");
}

static void answer_metrics(struct gateway__request *request) {
    const struct gateway_config *config = &request->gateway->config;
    size_t len = 0;
    char *text = config->print_metrics(config->context, &len);
    if (text == NULL)
        gateway__answer_text(request, 503, GATEWAY__TEXT, "no memory\n");
    else
        gateway__answer(request, 200, "text/plain; version=0.0.4; charset=utf-8", text, len);
}

static void answer_no_page(struct gateway__request *request) {
    gateway__answer_text(request, 404, GATEWAY__TEXT, "404 page not found\n");
}

static void answer_no_method(struct gateway__request *request) {
    gateway__answer_error(request, RPC_NOT_FOUND, "Not Found");
}

static const struct gateway__handler version = {.verb = "GET", .begin = answer_version};
static const struct gateway__handler metrics = {.verb = "GET", .begin = answer_metrics};
static const struct gateway__handler no_page = {.begin = answer_no_page};
static const struct gateway__handler no_method = {.begin = answer_no_method};

const struct gateway__handler *gateway__find_handler(struct gateway__request *request) {
    const char *path = request->path;
    request->method = gateway__method_of(path);
    if (request->method != NULL)
        return &gateway__method_handler;
    if (strcmp(path, "/health") == 0)
        return &gateway__health_handler;
    if (gateway__has_check(path))
        return &gateway__checks_handler;
    if (strcmp(path, "/version") == 0)
        return &version;
    if (strcmp(path, "/metrics") == 0)
        return &metrics;
    return gateway__is_api(path) ? &no_method : &no_page;
}

char *gateway__print_error(enum rpc_code code, const char *message, const char *before,
                           const char *after, size_t *ret_len) {
    size_t capacity = 6 * strlen(message) + 64; /* each byte escaped */
    char *text = malloc(capacity);
    CHECK(text != NULL);
    struct text_writer w = text_writer_of(text, capacity);
    text_put(&w, before);
    text_put(&w, "{\"code\":");
    text_put_u64(&w, (uint64_t)code);
    text_put(&w, ",\"message\":");
    text_put_quoted(&w, bytes_of_text(message));
    text_put(&w, "}");
    text_put(&w, after);
    *ret_len = w.len;
    return text;
}
