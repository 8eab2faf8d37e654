/* Accessors for a request's method, path, query, headers and body. */
#include "debug/http_exchange.h"
#include "debug/origin.h"

#include <civetweb.h>

#include <stdlib.h>
#include <strings.h>

/* False also for a request that could not be read. */
static bool has_method(const struct mg_request_info *request, const char *method) {
    return request && request->request_method && strcmp(request->request_method, method) == 0;
}

bool http__is_allowed(const struct mg_request_info *request) {
    return has_method(request, "GET") || has_method(request, "HEAD");
}

bool http_is_head(const struct http_exchange *exchange) {
    return has_method(exchange->request, "HEAD");
}

bool http_is_post(const struct http_exchange *exchange) {
    return has_method(exchange->request, "POST");
}

bool http_read_body(struct http_exchange *exchange, uint8_t *buffer, size_t capacity,
                    struct bytes *ret_body) {
    CHECK(exchange->connection != NULL);
    long long expected = exchange->request->content_length;
    if (expected < 0 || (unsigned long long)expected > capacity)
        return false;
    size_t len = 0;
    while (len < (size_t)expected) {
        int got = mg_read(exchange->connection, buffer + len, (size_t)expected - len);
        if (got <= 0)
            return false;
        len += (size_t)got;
    }
    *ret_body = bytes_of(buffer, len);
    return true;
}

bool http_is_submitted(const struct http_exchange *exchange) {
    return exchange->viewer != NULL;
}

const struct node_viewer *http_viewer(const struct http_exchange *exchange) {
    return exchange->viewer;
}

const char *http_path(const struct http_exchange *exchange) {
    return exchange->request->local_uri ? exchange->request->local_uri : "";
}

const char *http_query(const struct http_exchange *exchange) {
    return exchange->request->query_string ? exchange->request->query_string : "";
}

const char *http_client(const struct http_exchange *exchange) {
    return exchange->viewer ? exchange->viewer->address : exchange->request->remote_addr;
}

const char *http_header(const struct http_exchange *exchange, const char *name) {
    const struct mg_request_info *request = exchange->request;
    for (int i = 0; i < request->num_headers; i++)
        if (strcasecmp(request->http_headers[i].name, name) == 0)
            return request->http_headers[i].value;
    return NULL;
}

bool http_header_has(const struct http_exchange *exchange, const char *name, const char *part) {
    const char *value = http_header(exchange, name);
    return value && strstr(value, part);
}

bool http_parameter(const struct http_exchange *exchange, const char *name, char *buffer,
                    size_t capacity, struct bytes *ret_value) {
    const char *query = http_query(exchange);
    buffer[0] = '\0';
    int len = mg_get_var(query, strlen(query), name, buffer, capacity); /* -1: absent */
    if (len < -1)
        return false;
    *ret_value = len < 0 ? (struct bytes){0} : bytes_of(buffer, (size_t)len);
    return true;
}

bool http_number(const struct http_exchange *exchange, const char *name, int base,
                 int64_t *number) {
    char digits[19]; /* too short to overflow */
    struct bytes text;
    if (!http_parameter(exchange, name, digits, base == 16 ? 17 : sizeof digits, &text) ||
        strspn(digits, base == 16 ? "0123456789abcdef" : "0123456789") != text.len)
        return false;
    if (text.len > 0)
        *number = (int64_t)strtoull(digits, NULL, base);
    return true;
}

bool http_refuse_other_sites(struct http_exchange *exchange, const char *hosts) {
    const struct debug_origin origin = {
        .host = http_header(exchange, "Host"),
        .origin = http_header(exchange, "Origin"),
        .fetch_site = http_header(exchange, "Sec-Fetch-Site"),
        .fetch_mode = http_header(exchange, "Sec-Fetch-Mode"),
    };
    if (!debug__is_known_host(origin.host, hosts))
        http_respond_text(
            exchange, 421,
            "unknown Host header: use the node's address, or add the name to DEBUG_HOSTS\n");
    else if (debug__is_from_elsewhere(&origin))
        http_respond_text(exchange, 403, "cross-origin requests are not allowed\n");
    else
        return false;
    return true;
}
