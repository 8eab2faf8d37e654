/* Responses, with the headers that keep other sites from using them. */
#include "base/date.h"
#include "base/text.h"
#include "debug/http_exchange.h"
#include "os/clock.h"

#include <civetweb.h>

#include <stdlib.h>

#define HEAD_BYTES_MAX ((size_t)1024)

#define SECURITY_HEADERS \
    "X-Content-Type-Options: nosniff\r\n" \
    "X-Frame-Options: DENY\r\n" \
    "Referrer-Policy: no-referrer\r\n" \
    "Cross-Origin-Resource-Policy: same-origin\r\n"

/* Content security policies: dashboard assets may load from this origin, others load nothing. */
#define ASSET_POLICY \
    "Content-Security-Policy: default-src 'self'; base-uri 'none'; form-action 'none'; " \
    "frame-ancestors 'none'\r\n"
#define BARE_POLICY "Content-Security-Policy: default-src 'none'; frame-ancestors 'none'\r\n"

static void put_date(struct text_writer *w) {
    char date[DATE_TEXT_BYTES];
    text_put(w, "Date: ");
    text_put(w, date_print_http(date, clock_unix_ms()));
    text_put(w, "\r\n");
}

/* Browsers cache assets for a few seconds and then revalidate them, as the next release reuses
 * their names. Within those seconds, a page that failed to load some files (load.js) requests only
 * the missing ones. */
static void put_caching(const struct http_response *response, struct text_writer *w) {
    if (!response->etag) {
        text_put(w, "Cache-Control: no-store\r\n" BARE_POLICY);
        return;
    }
    text_put(w, ASSET_POLICY "Cache-Control: max-age=10\r\nETag: ");
    text_put(w, response->etag);
    text_put(w, "\r\n");
}

static void write_head(struct http_exchange *exchange, const struct http_response *response,
                       bool has_length) {
    char text[HEAD_BYTES_MAX];
    struct text_writer w = text_writer_of(text, sizeof text);
    text_put(&w, "HTTP/1.1 ");
    text_put_u64(&w, (uint64_t)response->code);
    text_put(&w, " ");
    text_put(&w, mg_get_response_code_text(NULL, response->code));
    text_put(&w, "\r\n");
    put_date(&w);
    text_put(&w, "Content-Type: ");
    text_put(&w, response->type);
    text_put(&w, response->code == 405 ? "\r\nAllow: GET, HEAD\r\n" : "\r\n");
    if (response->code == 401) /* browsers then ask for a name and a password */
        text_put(&w, "WWW-Authenticate: Basic realm=\"phalanx\", charset=\"UTF-8\"\r\n");
    if (has_length) {
        text_put(&w, "Content-Length: ");
        text_put_u64(&w, response->body.len);
        text_put(&w, "\r\n");
    }
    if (response->is_gzip)
        text_put(&w, "Vary: Accept-Encoding\r\nContent-Encoding: gzip\r\n");
    put_caching(response, &w);
    text_put(&w, SECURITY_HEADERS "Connection: close\r\n\r\n");
    CHECK(!w.is_cut);
    http_write(exchange, bytes_of(text, w.len));
}

void http_write(struct http_exchange *exchange, struct bytes bytes) {
    struct http_output *output = &exchange->output;
    if (bytes.len == 0)
        return;
    uint8_t *data = realloc(output->data, output->len + bytes.len);
    if (!data) {
        output->is_broken = true;
        return;
    }
    memcpy(data + output->len, bytes.data, bytes.len);
    output->data = data;
    output->len += bytes.len;
}

void http_respond(struct http_exchange *exchange, const struct http_response *response) {
    write_head(exchange, response, response->code != 304);
    if (!http_is_head(exchange))
        http_write(exchange, response->body);
}

void http_respond_text(struct http_exchange *exchange, int code, const char *text) {
    http_respond(exchange, &(struct http_response){.code = code,
                                                   .type = HTTP_TEXT,
                                                   .body = bytes_of_text(text)});
}

void http_respond_stream(struct http_exchange *exchange, void *state) {
    write_head(exchange, &(struct http_response){.code = 200, .type = HTTP_EVENTS}, false);
    if (http_is_head(exchange))
        free(state);
    else
        exchange->stream = state;
}
