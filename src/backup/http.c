#include "backup/http.h"

#include "base/check.h"
#include "os/clock.h"

#include <curl/curl.h>
#include <stdio.h>

#define CONNECT_S 10L
#define SILENCE_S 60L /* as in the AWS SDK for Python */
#define REQUEST_S 600L
#define POLL_MS 50

/* The second request starts after this time without progress, plus the store's usual latency, plus
 * the time that a slow link needs for the body. That leaves about a second of the 2 s that a write
 * may wait for its upload. */
#define HEDGE_MS 400
#define HEDGE_BYTES_PER_MS 4096
#define HEDGE_AGAIN_MS 10000

struct transfer {
    CURL *curl;
    bool is_running;
    struct backup_buffer body;
};

struct backup_http {
    CURLM *multi; /* keeps the connections open */
    struct transfer transfers[2];
    uint64_t took_ms[2]; /* latencies of the last two responses */
    const char *ca_file;
    const atomic_bool *is_cancelled;
};

struct backup_http *backup__http_new(const char *ca_file, const atomic_bool *is_cancelled) {
    struct backup_http *http = malloc(sizeof *http);
    CHECK(http != NULL);
    *http =
        (struct backup_http){.transfers = {{.curl = curl_easy_init()}, {.curl = curl_easy_init()}},
                             .ca_file = ca_file,
                             .is_cancelled = is_cancelled};
    http->multi = curl_multi_init();
    CHECK(http->multi && http->transfers[0].curl && http->transfers[1].curl);
    return http;
}

void backup__http_free(struct backup_http *http) {
    curl_easy_cleanup(http->transfers[0].curl);
    curl_easy_cleanup(http->transfers[1].curl);
    curl_multi_cleanup(http->multi);
    free(http);
}

char *backup__http_escape(const char *text) {
    char *escaped = curl_easy_escape(NULL, text, 0);
    CHECK(escaped != NULL);
    char *copy = strdup(escaped);
    CHECK(copy != NULL);
    curl_free(escaped);
    return copy;
}

/* ---- One transfer -------------------------------------------------------------------------- */

static size_t on_data(char *data, size_t size, size_t count, void *body) {
    return backup__append(body, bytes_of(data, size * count)) ? count : 0;
}

static struct curl_slist *list_headers(const struct backup_request *request) {
    struct curl_slist *headers = NULL;
    for (size_t i = 0; i < request->header_count; i++) {
        char *line;
        CHECK(asprintf(&line, "%s: %s", request->headers[i].name, request->headers[i].value) > 0);
        headers = curl_slist_append(headers, line);
        CHECK(headers != NULL);
        free(line);
    }
    return headers;
}

static void stop(struct backup_http *http, struct transfer *t) {
    if (t->is_running)
        curl_multi_remove_handle(http->multi, t->curl);
    t->is_running = false;
}

static void start(struct backup_http *http, struct transfer *t,
                  const struct backup_request *request, struct curl_slist *headers) {
    CURL *curl = t->curl;
    stop(http, t);
    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, request->url);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, SILENCE_S);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS,
                     request->timeout_ms > 0 ? request->timeout_ms : 1000L * REQUEST_S);
    curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, (long)(t != http->transfers));
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &t->body);
    if (*http->ca_file)
        curl_easy_setopt(curl, CURLOPT_CAINFO, http->ca_file);
    if (request->skips_proxy)
        curl_easy_setopt(curl, CURLOPT_PROXY, "");
    if (request->body.len > 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)request->body.len);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->body.data);
    }
    t->body.len = 0;
    t->is_running = true;
    CHECK(curl_multi_add_handle(http->multi, curl) == CURLM_OK);
}

/* The bytes transferred so far. For an upload, only sent bytes count, as its response is short. */
static curl_off_t count_progress(const struct backup_http *http, bool is_upload) {
    curl_off_t sum = 0;
    for (size_t i = 0; i < 2; i++) {
        curl_off_t bytes = 0;
        if (http->transfers[i].is_running)
            curl_easy_getinfo(http->transfers[i].curl,
                              is_upload ? CURLINFO_SIZE_UPLOAD_T : CURLINFO_SIZE_DOWNLOAD_T,
                              &bytes);
        sum += bytes;
    }
    return sum;
}

static void take_response(struct backup_http *http, struct transfer *t,
                          struct backup_response *response) {
    struct curl_header *date;
    curl_off_t took_us = 0;
    curl_easy_getinfo(t->curl, CURLINFO_TOTAL_TIME_T, &took_us);
    http->took_ms[1] = http->took_ms[0];
    http->took_ms[0] = (uint64_t)took_us / 1000;
    curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &response->code);
    time_t date_s = curl_easy_header(t->curl, "Date", 0, CURLH_HEADER, -1, &date) == CURLHE_OK
                        ? curl_getdate(date->value, NULL)
                        : 0;
    response->date_ms = date_s > 0 ? (uint64_t)date_s * 1000 : 0;
    struct backup_buffer body = t->body;
    t->body = http->transfers[0].body;
    http->transfers[0].body = body;
}

/* ---- The race ------------------------------------------------------------------------------ */

/* Runs the request, hedged if it stalls, until one transfer has a response or all have failed. */
static CURLcode race(struct backup_http *http, const struct backup_request *request,
                     struct curl_slist *headers, struct backup_response *response) {
    struct transfer *first = &http->transfers[0];
    struct transfer *second = &http->transfers[1];
    uint64_t usual_ms = least(http->took_ms[0], http->took_ms[1]);
    uint64_t patience_ms = HEDGE_MS + usual_ms + request->body.len / HEDGE_BYTES_PER_MS;
    uint64_t moved_at_ms = clock_ms();
    curl_off_t moved = 0;
    start(http, first, request, headers);
    while (!*http->is_cancelled) {
        int count;
        if (curl_multi_perform(http->multi, &count) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
        const CURLMsg *message = curl_multi_info_read(http->multi, &count);
        if (message) {
            struct transfer *t = message->easy_handle == first->curl ? first : second;
            CURLcode code = message->data.result;
            if (code == CURLE_OK)
                take_response(http, t, response);
            stop(http, t);
            if (code == CURLE_OK || !(first->is_running || second->is_running))
                return code;
        }
        curl_off_t progress = count_progress(http, request->body.len > 0);
        if (progress != moved)
            moved_at_ms = clock_ms();
        moved = progress;
        if (first->is_running && clock_ms() > moved_at_ms + patience_ms) {
            start(http, second, request, headers);
            moved_at_ms = clock_ms();
            patience_ms = HEDGE_AGAIN_MS;
        }
        (void)curl_multi_poll(http->multi, NULL, 0, POLL_MS, NULL); /* the next pass sees errors */
    }
    return CURLE_ABORTED_BY_CALLBACK;
}

enum status backup__http_send(struct backup_http *http, const struct backup_request *request,
                              struct backup_response *response, struct failure *failure) {
    struct curl_slist *headers = list_headers(request);
    http->transfers[0].body = *response->body;
    CURLcode code = race(http, request, headers, response);
    stop(http, &http->transfers[0]);
    stop(http, &http->transfers[1]);
    *response->body = http->transfers[0].body;
    free(http->transfers[1].body.data);
    http->transfers[1].body = (struct backup_buffer){0};
    curl_slist_free_all(headers);
    if (code == CURLE_OK)
        return STATUS_OK;
    bool is_final = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    return FAILURE(failure, is_final ? STATUS_IO : STATUS_UNAVAILABLE, "%s %s: %s", request->method,
                   request->shown_url, curl_easy_strerror(code));
}
