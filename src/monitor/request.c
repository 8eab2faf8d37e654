#include "monitor/request.h"

#include "base/check.h"
#include "monitor/monitor.h"
#include "monitor/receipt.h"
#include "pki/pem.h"
#include "version.h"

#include <curl/curl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define REQUEST_S 20L
#define POLL_MS 50

static bool has_scheme(const char *text) {
    return strncasecmp(text, "http://", strlen("http://")) == 0 ||
           strncasecmp(text, "https://", strlen("https://")) == 0;
}

/* libcurl would accept the remains of a bad copy and paste, or a list, as part of the path. */
static bool has_stray_text(const char *text) {
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~' || strchr("\"<>", *at) ||
            (*at == ',' && has_scheme((const char *)at + 1)))
            return true;
    return false;
}

bool monitor_is_url(const char *text) {
    if (!has_scheme(text) || has_stray_text(text))
        return false;
    CURLU *url = curl_url();
    CHECK(url != NULL);
    bool is_valid = curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK;
    curl_url_cleanup(url);
    return is_valid;
}

void monitor__request_init(void) {
    CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
}

/* The beginning of a response's body. */
struct body {
    char data[MONITOR_BODY_BYTES_MAX];
    size_t len;
};

static size_t read_body(char *data, size_t size, size_t count, void *context) {
    struct body *body = context;
    size_t len = least(size * count, sizeof body->data - body->len);
    memcpy(body->data + body->len, data, len);
    body->len += len;
    return size * count;
}

/* Redirects are not followed, because one to a login page would look like a success. */
static CURL *prepare(const char *url, struct body *body) {
    CURL *curl = curl_easy_init();
    CHECK(curl != NULL);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "phalanx/" PHALANX_VERSION);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_S);
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* a shutdown waits for no DNS lookup */
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, read_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, body);
    curl_easy_setopt(curl, CURLOPT_CAINFO, pem_system_bundle());
    return curl;
}

static CURLcode run(CURLM *multi, const atomic_bool *is_cancelled) {
    while (!*is_cancelled) {
        int count;
        if (curl_multi_perform(multi, &count) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
        const CURLMsg *ended = curl_multi_info_read(multi, &count);
        if (ended)
            return ended->data.result;
        (void)curl_multi_poll(multi, NULL, 0, POLL_MS, NULL); /* the next pass sees errors */
    }
    return CURLE_ABORTED_BY_CALLBACK;
}

/* libcurl's detailed messages name the host, so this uses the constant ones. */
static struct failure explain(CURL *curl, CURLcode result, const struct body *body) {
    const char *refusal = monitor__find_refusal(bytes_of(body->data, body->len));
    struct failure failure = {""};
    long status = 0, proxy_status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(curl, CURLINFO_HTTP_CONNECTCODE, &proxy_status);
    if (proxy_status >= 300)
        failure_print(&failure, "the proxy responded with HTTP status %ld", proxy_status);
    else if (status < 200)
        failure_print(&failure, "%s", curl_easy_strerror(result));
    else if (status >= 300)
        failure_print(&failure, "the response has HTTP status %ld%s", status,
                      status < 400 ? ", and redirects are not followed" : "");
    else if (refusal)
        failure_print(&failure, "%s", refusal);
    return failure;
}

struct failure monitor__request(const char *url, const atomic_bool *is_cancelled) {
    struct body body = {0};
    CURL *curl = prepare(url, &body);
    CURLM *multi = curl_multi_init();
    CHECK(multi != NULL && curl_multi_add_handle(multi, curl) == CURLM_OK);
#if CURL_AT_LEAST_VERSION(8, 20, 0) /* DNS lookups belong to the multi handle */
    curl_multi_setopt(multi, CURLMOPT_QUICK_EXIT, 1L);
#endif
    struct failure failure = explain(curl, run(multi, is_cancelled), &body);
    curl_multi_remove_handle(multi, curl);
    curl_easy_cleanup(curl);
    curl_multi_cleanup(multi);
    return failure;
}
