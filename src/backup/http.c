#include "backup/http.h"

#include "base/check.h"
#include "os/clock.h"

#include <curl/curl.h>
#include <stdio.h>

#define CONNECT_S 10L
#define SILENCE_S 60L /* as in the AWS SDK for Python */
#define REQUEST_S 600L
#define POLL_MS 50
#define FIRST_LATENCY_US 250000
#define SLOW_BYTES_PER_MS 256 /* a body counts as sent while it is still in the socket's buffer */

struct backup_http {
    CURLM *multi; /* keeps the connections open */
    const char *ca_file;
    const atomic_bool *is_cancelled;
    curl_off_t latency_us; /* of the last response */
};

struct backup_transfer {
    struct backup_http *http;
    CURL *curl;
    struct curl_slist *headers;
    CURLcode result; /* CURLE_AGAIN: in flight */
    long code;
    struct backup_buffer body;
    size_t bytes_max;
    uint64_t stall_ms; /* 0: no limit */
};

struct backup_http *backup__http_new(const char *ca_file, const atomic_bool *is_cancelled) {
    struct backup_http *http = malloc(sizeof *http);
    CHECK(http != NULL && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
    *http = (struct backup_http){curl_multi_init(), ca_file, is_cancelled, FIRST_LATENCY_US};
    CHECK(http->multi != NULL);
#if CURL_AT_LEAST_VERSION(8, 20, 0) /* DNS lookups belong to the multi handle */
    curl_multi_setopt(http->multi, CURLMOPT_QUICK_EXIT, 1L);
#endif
    return http;
}

void backup__http_free(struct backup_http *http) {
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

static size_t on_data(char *data, size_t size, size_t count, void *context) {
    struct backup_transfer *t = context;
    bool fits = size * count <= t->bytes_max - t->body.len;
    return fits && backup__append(&t->body, bytes_of(data, size * count)) ? count : 0;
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

static void start(struct backup_transfer *t, const struct backup_request *request) {
    const struct backup_http *http = t->http;
    CURL *curl = t->curl = curl_easy_init();
    CHECK(curl != NULL);
    t->headers = list_headers(request);
    t->result = CURLE_AGAIN;
    if (request->stall_ms > 0)
        t->stall_ms = request->stall_ms + request->body.len / SLOW_BYTES_PER_MS;
    curl_easy_setopt(curl, CURLOPT_PRIVATE, t);
    curl_easy_setopt(curl, CURLOPT_URL, request->url);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, SILENCE_S);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_S);
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* a shutdown waits for no DNS lookup */
    curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, (long)request->is_retry);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, t->headers);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
    if (request->is_retry) /* libcurl also caches a failed look-up, for 30 s */
        curl_easy_setopt(curl, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    if (*http->ca_file)
        curl_easy_setopt(curl, CURLOPT_CAINFO, http->ca_file);
    if (request->skips_proxy)
        curl_easy_setopt(curl, CURLOPT_PROXY, "");
    if (request->body.len > 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)request->body.len);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->body.data);
    }
    CHECK(curl_multi_add_handle(http->multi, curl) == CURLM_OK);
}

static void stop(struct backup_transfer *t) {
    curl_multi_remove_handle(t->http->multi, t->curl);
    curl_easy_cleanup(t->curl);
    curl_slist_free_all(t->headers);
}

static curl_off_t bytes_moved(const struct backup_transfer *t) {
    curl_off_t sent = 0;
    curl_easy_getinfo(t->curl, CURLINFO_SIZE_UPLOAD_T, &sent);
    return sent + (curl_off_t)t->body.len;
}

/* Advances all transfers until `awaited` has ended or stalled. */
static CURLcode run(const struct backup_transfer *awaited) {
    struct backup_http *http = awaited->http;
    uint64_t moved_at_ms = clock_ms();
    while (!*http->is_cancelled) {
        int count;
        curl_off_t moved = bytes_moved(awaited);
        if (curl_multi_perform(http->multi, &count) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
        for (const CURLMsg *message; (message = curl_multi_info_read(http->multi, &count));) {
            struct backup_transfer *ended;
            curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &ended);
            curl_easy_getinfo(ended->curl, CURLINFO_RESPONSE_CODE, &ended->code);
            ended->result = message->data.result;
            if (ended->result == CURLE_OK)
                curl_easy_getinfo(ended->curl, CURLINFO_TOTAL_TIME_T, &http->latency_us);
        }
        if (awaited->result != CURLE_AGAIN)
            return awaited->result;
        if (bytes_moved(awaited) != moved)
            moved_at_ms = clock_ms();
        if (awaited->stall_ms > 0 &&
            clock_ms() > moved_at_ms + awaited->stall_ms + 2 * (uint64_t)http->latency_us / 1000)
            return CURLE_OPERATION_TIMEDOUT;
        (void)curl_multi_poll(http->multi, NULL, 0, POLL_MS, NULL); /* the next pass sees errors */
    }
    return CURLE_ABORTED_BY_CALLBACK;
}

/* ---- Requests ------------------------------------------------------------------------------ */

struct backup_transfer *backup__http_start(struct backup_http *http,
                                           const struct backup_request *request, size_t bytes_max) {
    struct backup_transfer *t = malloc(sizeof *t);
    CHECK(t != NULL);
    *t = (struct backup_transfer){http, .body.data = malloc(bytes_max), .bytes_max = bytes_max};
    start(t, request);
    return t;
}

bool backup__http_await(struct backup_transfer *transfer, struct backup_buffer *ret_body) {
    ret_body->len = 0;
    return run(transfer) == CURLE_OK && transfer->code == 200 &&
           backup__append(ret_body, backup__bytes(&transfer->body));
}

void backup__transfer_free(struct backup_transfer *transfer) {
    stop(transfer);
    free(transfer->body.data);
    free(transfer);
}

enum status backup__http_send(struct backup_http *http, const struct backup_request *request,
                              struct backup_response *response, struct failure *failure) {
    struct backup_transfer t = {http, .body.data = response->body->data,
                                .bytes_max = BACKUP_OBJECT_BYTES_MAX};
    struct curl_header *date;
    start(&t, request);
    CURLcode code = run(&t);
    time_t date_s = curl_easy_header(t.curl, "Date", 0, CURLH_HEADER, -1, &date) == CURLHE_OK
                        ? curl_getdate(date->value, NULL)
                        : 0;
    stop(&t);
    response->code = t.code;
    response->date_ms = date_s > 0 ? (uint64_t)date_s * 1000 : 0;
    *response->body = t.body;
    if (code == CURLE_OK)
        return STATUS_OK;
    bool is_final = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    return FAILURE(failure, is_final ? STATUS_IO : STATUS_UNAVAILABLE, "%s %s: %s", request->method,
                   request->shown_url, curl_easy_strerror(code));
}
