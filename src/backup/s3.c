/* Objects in an S3 bucket. libcurl signs the requests, and follows no redirects. Every request is
 * idempotent, so one that may have failed temporarily is repeated. */
#include "backup/s3_xml.h"
#include "backup/settings.h"

#include <curl/curl.h>
#include <openssl/sha.h>
#include <poll.h>
#include <sodium.h>

#define ATTEMPTS 5
#define BACKOFF_MS 100U /* doubles with each attempt */
#define STALL_S 5L      /* without a connection, or without data */
#define REQUEST_S 300L
#define URL_BYTES (32 * KIB)

struct s3 {
    struct backup_storage storage;
    struct backup_bucket bucket;
    CURL *curl; /* keeps the connection open */
    char url[URL_BYTES];
    struct backup_buffer response;
};

struct request {
    const char *method;
    struct bytes body;
    struct backup_buffer *response;
};

/* ---- One request --------------------------------------------------------------------------- */

static size_t on_data(char *data, size_t size, size_t count, void *response) {
    return backup__append(response, bytes_of(data, size * count)) ? count : 0;
}

static int on_progress(void *context, curl_off_t to_receive, curl_off_t received,
                       curl_off_t to_send, curl_off_t sent) {
    (void)to_receive, (void)received, (void)to_send, (void)sent;
    return ((struct s3 *)context)->storage.is_cancelled;
}

static void add_header(struct curl_slist **headers, const char *name, const char *value) {
    char line[2 * BACKUP_VALUE_BYTES_MAX];
    (void)snprintf(line, sizeof line, "%s: %s", name, value);
    *headers = curl_slist_append(*headers, line);
    CHECK(*headers != NULL);
}

static struct curl_slist *make_headers(struct bytes body, const char *token) {
    struct curl_slist *headers = NULL;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char hex[2 * sizeof digest + 1];
    SHA256(body.data, body.len, digest);
    add_header(&headers, "x-amz-content-sha256",
               sodium_bin2hex(hex, sizeof hex, digest, sizeof digest));
    if (body.len > 0)
        add_header(&headers, "Content-Type", "application/octet-stream");
    if (*token)
        add_header(&headers, "x-amz-security-token", token);
    return headers;
}

static void configure_transport(struct s3 *s3) {
    CURL *curl = s3->curl;
    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, s3->url);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, STALL_S);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, STALL_S);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_S);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, s3);
    if (*s3->bucket.ca_file)
        curl_easy_setopt(curl, CURLOPT_CAINFO, s3->bucket.ca_file);
}

static CURLcode perform(struct s3 *s3, const struct request *request,
                        const struct backup_credentials *credentials) {
    CURL *curl = s3->curl;
    char scope[128];
    struct curl_slist *headers = make_headers(request->body, credentials->token);
    (void)snprintf(scope, sizeof scope, "aws:amz:%.64s:s3", s3->bucket.region);
    configure_transport(s3);
    curl_easy_setopt(curl, CURLOPT_USERNAME, credentials->key_id);
    curl_easy_setopt(curl, CURLOPT_PASSWORD, credentials->secret);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, request->response);
    if (request->body.len > 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)request->body.len);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->body.data);
    }
    request->response->len = 0;
    /* Without this option, libcurl would send the secret as a password. */
    CURLcode code = curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, scope);
    if (code == CURLE_OK)
        code = curl_easy_perform(curl);
    curl_slist_free_all(headers);
    return code;
}

static const char *hint_for(long http, const char *code) {
    if (strcmp(code, "RequestTimeTooSkewed") == 0)
        return ": check this machine's clock";
    if (http / 100 == 3 || strcmp(code, "AuthorizationHeaderMalformed") == 0)
        return ": check AWS_REGION and AWS_ENDPOINT_URL";
    return http == 401 || http == 403 ? ": check the credentials and their permissions" : "";
}

/* STATUS_UNAVAILABLE: another attempt may succeed. */
static enum status attempt(struct s3 *s3, const struct request *request) {
    struct failure *failure = s3->storage.failure;
    struct backup_credentials credentials;
    struct backup_s3_document error = {0};
    long http = 0;
    enum status status = backup__read_credentials(&credentials, failure);
    if (status != STATUS_OK)
        return status;
    CURLcode code = perform(s3, request, &credentials);
    if (code != CURLE_OK)
        return FAILURE(failure, STATUS_UNAVAILABLE, "%s %s: %s", request->method, s3->bucket.url,
                       curl_easy_strerror(code));
    curl_easy_getinfo(s3->curl, CURLINFO_RESPONSE_CODE, &http);
    if (http / 100 == 2)
        return STATUS_OK;
    (void)backup__parse_s3(backup__bytes(request->response), &error); /* a proxy sends no XML */
    failure_print(failure, "%s %s: HTTP %ld %s%s", request->method, s3->bucket.url, http,
                  error.code, hint_for(http, error.code));
    if (strcmp(error.code, "NoSuchKey") == 0)
        return STATUS_NOT_FOUND;
    bool is_temporary = http >= 500 || http == 408 || http == 409 || http == 429 ||
                        strcmp(error.code, "RequestTimeout") == 0;
    return is_temporary ? STATUS_UNAVAILABLE : STATUS_IO;
}

static enum status send_request(struct s3 *s3, const struct request *request) {
    enum status status = attempt(s3, request);
    for (unsigned i = 0;
         i < ATTEMPTS - 1 && status == STATUS_UNAVAILABLE && !s3->storage.is_cancelled; i++) {
        uint32_t half_ms = (BACKOFF_MS << i) / 2;
        (void)poll(NULL, 0, (int)(half_ms + randombytes_uniform(half_ms)));
        status = attempt(s3, request);
    }
    return status;
}

/* ---- Operations ---------------------------------------------------------------------------- */

static enum status send_for(struct backup_storage *storage, const char *name,
                            struct request request) {
    struct s3 *s3 = (struct s3 *)storage;
    if (!request.response)
        request.response = &s3->response;
    (void)snprintf(s3->url, sizeof s3->url, "%s/%s%s", s3->bucket.url, s3->bucket.prefix, name);
    return send_request(s3, &request);
}

static enum status put(struct backup_storage *storage, const char *name, struct bytes bytes) {
    return send_for(storage, name, (struct request){.method = "PUT", .body = bytes});
}

static enum status get(struct backup_storage *storage, const char *name,
                       struct backup_buffer *ret_bytes) {
    return send_for(storage, name, (struct request){.method = "GET", .response = ret_bytes});
}

static enum status remove_object(struct backup_storage *storage, const char *name) {
    enum status status = send_for(storage, name, (struct request){.method = "DELETE"});
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* libcurl 7 signs the query as it is, so it must be sorted and encoded. */
static enum status get_page(struct s3 *s3, const char *folder, const char *token) {
    (void)snprintf(s3->url, sizeof s3->url, "%s%s", s3->bucket.prefix, folder);
    char *prefix = curl_easy_escape(s3->curl, s3->url, 0);
    char *escaped = curl_easy_escape(s3->curl, token, 0);
    CHECK(prefix && escaped);
    (void)snprintf(s3->url, sizeof s3->url, "%s/?%s%s%slist-type=2%s%s", s3->bucket.url,
                   *token ? "continuation-token=" : "", escaped, *token ? "&" : "",
                   *prefix ? "&prefix=" : "", prefix);
    curl_free(prefix);
    curl_free(escaped);
    return send_request(s3, &(struct request){.method = "GET", .response = &s3->response});
}

/* A page may be short or empty. Only IsTruncated says whether more follow. */
static enum status list(struct backup_storage *storage, const char *folder,
                        backup_name_visit *visit, void *context) {
    struct s3 *s3 = (struct s3 *)storage;
    char token[BACKUP_XML_TEXT_BYTES] = "";
    for (;;) {
        struct backup_s3_document page = {.prefix = s3->bucket.prefix,
                                          .visit = visit,
                                          .context = context};
        enum status status = get_page(s3, folder, token);
        if (status != STATUS_OK)
            return status;
        if (!backup__parse_s3(backup__bytes(&s3->response), &page) || !page.is_listing ||
            (page.is_truncated && (!*page.token || strcmp(page.token, token) == 0)))
            return FAILURE(storage->failure, STATUS_IO, "%s sent no valid S3 listing",
                           s3->bucket.url);
        if (!page.is_truncated)
            return STATUS_OK;
        memcpy(token, page.token, sizeof token);
    }
}

static void free_s3(struct backup_storage *storage) {
    struct s3 *s3 = (struct s3 *)storage;
    curl_easy_cleanup(s3->curl);
    free(s3->response.data);
    free(s3);
}

enum status backup__s3_new(const char *path, struct failure *failure,
                           struct backup_storage **ret_storage) {
    struct backup_bucket bucket;
    struct backup_credentials credentials;
    enum status status = backup__read_bucket(path, &bucket, failure);
    if (status == STATUS_OK)
        status = backup__read_credentials(&credentials, failure);
    if (status != STATUS_OK)
        return status;
    struct s3 *s3 = calloc(1, sizeof *s3);
    CHECK(s3 != NULL);
    s3->storage =
        (struct backup_storage){put, get, remove_object, list, NULL, free_s3, failure, false};
    s3->bucket = bucket;
    s3->curl = curl_easy_init();
    CHECK(s3->curl != NULL);
    *ret_storage = &s3->storage;
    return STATUS_OK;
}
