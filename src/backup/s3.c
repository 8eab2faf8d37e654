/* Objects in an S3 bucket. Every request is idempotent, so one that may have failed temporarily is
 * repeated. */
#include "backup/credentials.h"
#include "backup/s3_xml.h"
#include "backup/sigv4.h"
#include "base/mix.h"
#include "os/clock.h"

#include <poll.h>
#include <sodium.h>

/* The retry delays add up to about 20 s, or to 1 s if `is_impatient` is set. */
#define ATTEMPTS 9U
#define IMPATIENT_ATTEMPTS 5U
#define BACKOFF_MS 100U /* doubles with each attempt */
#define URL_BYTES (32 * KIB)

/* Cloudflare R2 and Google Cloud Storage allow one write per second to a name. */
#define THROTTLED_PUT_MS 1000U
#define CANCEL_POLL_MS 20

/* For a first attempt. The store may complete an abandoned PUT and refuse its retry, so a PUT waits
 * longer, but not so long that a missing heartbeat starts a restore. */
#define STALL_MS 500U
#define PUT_STALL_MS 5000U

/* A retry may stall for this much longer than the request has taken so far. So the limit doubles
 * until it suits a slow store, and a short outage causes only a short wait. */
#define RETRY_STALL_MS 4000U

struct download {
    char name[BACKUP_NAME_BYTES];
    struct backup_transfer *transfer;
};

struct s3 {
    struct backup_storage storage;
    struct backup_bucket bucket;
    struct backup_session session;
    struct backup_http *http;
    char url[URL_BYTES];
    struct backup_buffer response;
    struct download downloads[BACKUP_PREFETCH_COUNT_MAX];
    size_t download_count;
};

struct request {
    const char *method;
    struct bytes body;
    struct backup_buffer *response;
    uint64_t began_at_ms;
    bool is_retry;
    bool is_throttled; /* the last attempt was a PUT that got HTTP 429 */
};

/* ---- One request --------------------------------------------------------------------------- */

static uint64_t stall_limit_ms(const struct request *request, uint64_t first_ms) {
    return request->is_retry ? clock_ms() - request->began_at_ms + RETRY_STALL_MS : first_ms;
}

static enum status perform(struct s3 *s3, const struct request *request,
                           struct backup_response *response) {
    const struct backup_bucket *bucket = &s3->bucket;
    const struct backup_header of_puts[] = {
        {"content-type", "application/octet-stream"},
        {"x-amz-server-side-encryption", bucket->sse},
        {"x-amz-server-side-encryption-aws-kms-key-id", bucket->kms_key_id},
    };
    uint64_t stall_ms = request->body.len > 0 && !s3->storage.is_urgent ? PUT_STALL_MS : STALL_MS;
    struct backup_signature signature;
    struct backup_request http = {.method = request->method,
                                  .url = s3->url,
                                  .shown_url = bucket->url,
                                  .is_retry = request->is_retry,
                                  .stall_ms = stall_limit_ms(request, stall_ms),
                                  .body = request->body};
    for (size_t i = 0; i < sizeof of_puts / sizeof *of_puts && request->body.len > 0; i++)
        if (*of_puts[i].value)
            http.headers[http.header_count++] = of_puts[i];
    backup__sign(&http, &s3->session.credentials, bucket->region, clock_unix_ms(), &signature);
    return backup__http_send(s3->http, &http, response, s3->storage.failure);
}

static const char *hint_for(long http, const char *code) {
    if (strcmp(code, "RequestTimeTooSkewed") == 0)
        return ": check this machine's clock";
    if (http / 100 == 3 || strcmp(code, "AuthorizationHeaderMalformed") == 0)
        return ": check AWS_REGION and AWS_ENDPOINT_URL";
    return http == 401 || http == 403 ? ": check the credentials and their permissions" : "";
}

/* STATUS_UNAVAILABLE: another attempt may succeed. */
static enum status attempt(struct s3 *s3, struct request *request) {
    struct failure *failure = s3->storage.failure;
    struct backup_response response = {.body = request->response};
    struct backup_s3_document error = {0};
    enum status status = backup__refresh(&s3->session, s3->http, s3->bucket.region,
                                         stall_limit_ms(request, STALL_MS), failure);
    if (status == STATUS_OK)
        status = perform(s3, request, &response);
    request->is_retry = true;
    request->is_throttled = response.code == 429 && request->body.len > 0;
    if (status != STATUS_OK)
        return status;
    if (response.date_ms != 0)
        s3->storage.clock_ahead_ms = (int64_t)(response.date_ms - clock_unix_ms());
    if (response.code / 100 == 2)
        return STATUS_OK;
    (void)backup__parse_s3(backup__bytes(request->response), &error); /* a proxy sends no XML */
    failure_print(failure, "%s %s: HTTP %ld %s%s", request->method, s3->bucket.url, response.code,
                  error.code, hint_for(response.code, error.code));
    if (strcmp(error.code, "NoSuchKey") == 0)
        return STATUS_NOT_FOUND;
    bool has_expired = s3->session.ends_at_ms != 0 && strstr(error.code, "Token");
    if (has_expired || response.code == 403)
        s3->session.ends_at_ms = 0;
    bool is_temporary = backup__is_temporary(response.code) || has_expired ||
                        strcmp(error.code, "RequestTimeout") == 0;
    return is_temporary ? STATUS_UNAVAILABLE : STATUS_IO;
}

static enum status send_request(struct s3 *s3, struct request *request) {
    unsigned attempts = s3->storage.is_impatient ? IMPATIENT_ATTEMPTS : ATTEMPTS;
    if (s3->storage.is_urgent)
        attempts = 1;
    request->began_at_ms = clock_ms();
    enum status status = attempt(s3, request);
    for (unsigned i = 0;
         i < attempts - 1 && status == STATUS_UNAVAILABLE && !s3->storage.is_cancelled; i++) {
        uint32_t half_ms = (BACKOFF_MS << i) / 2;
        uint64_t due_at_ms = clock_ms() + randombytes_uniform(half_ms) +
                             (request->is_throttled ? THROTTLED_PUT_MS : 0) + half_ms;
        while (clock_ms() < due_at_ms && !s3->storage.is_cancelled)
            (void)poll(NULL, 0, CANCEL_POLL_MS);
        status = attempt(s3, request);
    }
    return status;
}

static void set_url(struct s3 *s3, const char *name) {
    (void)snprintf(s3->url, sizeof s3->url, "%s/%s%s", s3->bucket.url, s3->bucket.prefix, name);
}

/* ---- Reading ahead ------------------------------------------------------------------------- */

/* The caller owns the result. NULL: this object is not being downloaded. */
static struct backup_transfer *take_download(struct s3 *s3, const char *name) {
    for (size_t i = 0; i < s3->download_count; i++) {
        struct backup_transfer *transfer = s3->downloads[i].transfer;
        if (strcmp(s3->downloads[i].name, name) == 0) {
            s3->downloads[i] = s3->downloads[--s3->download_count];
            return transfer;
        }
    }
    return NULL;
}

/* After any failure, get() repeats the request, and refreshes the credentials or reports why. */
static struct backup_transfer *start_download(struct s3 *s3, const char *name, size_t bytes) {
    struct backup_signature signature;
    struct backup_request http = {.method = "GET", .url = s3->url, .stall_ms = STALL_MS};
    set_url(s3, name);
    backup__sign(&http, &s3->session.credentials, s3->bucket.region, clock_unix_ms(), &signature);
    return backup__http_start(s3->http, &http, bytes);
}

static void prefetch(struct backup_storage *storage, const struct backup_object *objects,
                     size_t count) {
    struct s3 *s3 = (struct s3 *)storage;
    struct download wanted[BACKUP_PREFETCH_COUNT_MAX];
    for (size_t i = 0; i < count; i++) {
        wanted[i].transfer = take_download(s3, backup__print_name(wanted[i].name, &objects[i]));
        if (!wanted[i].transfer)
            wanted[i].transfer = start_download(s3, wanted[i].name, objects[i].bytes);
    }
    for (size_t i = 0; i < s3->download_count; i++)
        backup__transfer_free(s3->downloads[i].transfer);
    memcpy(s3->downloads, wanted, count * sizeof *wanted);
    s3->download_count = count;
}

/* ---- Operations ---------------------------------------------------------------------------- */

static enum status send_for(struct backup_storage *storage, const char *name,
                            struct request request) {
    struct s3 *s3 = (struct s3 *)storage;
    if (!request.response)
        request.response = &s3->response;
    set_url(s3, name);
    return send_request(s3, &request);
}

static enum status put(struct backup_storage *storage, const char *name, struct bytes bytes) {
    return send_for(storage, name, (struct request){.method = "PUT", .body = bytes});
}

static enum status get(struct backup_storage *storage, const char *name,
                       struct backup_buffer *ret_bytes) {
    struct backup_transfer *transfer = take_download((struct s3 *)storage, name);
    bool is_retry = transfer != NULL;
    bool is_downloaded = transfer && backup__http_await(transfer, ret_bytes);
    if (transfer)
        backup__transfer_free(transfer);
    if (is_downloaded)
        return STATUS_OK;
    return send_for(storage, name,
                    (struct request){.method = "GET", .response = ret_bytes, .is_retry = is_retry});
}

static enum status remove_object(struct backup_storage *storage, const char *name) {
    enum status status = send_for(storage, name, (struct request){.method = "DELETE"});
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The query is signed as it is, so it must be sorted and encoded. */
static enum status get_page(struct s3 *s3, const char *folder, const char *token) {
    (void)snprintf(s3->url, sizeof s3->url, "%s%s", s3->bucket.prefix, folder);
    char *prefix = backup__http_escape(s3->url);
    char *escaped = backup__http_escape(token);
    (void)snprintf(s3->url, sizeof s3->url, "%s/?%s%s%slist-type=2%s%s", s3->bucket.url,
                   *token ? "continuation-token=" : "", escaped, *token ? "&" : "",
                   *prefix ? "&prefix=" : "", prefix);
    free(prefix);
    free(escaped);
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
    prefetch(storage, NULL, 0);
    backup__http_free(s3->http);
    free(s3->response.data);
    free(s3);
}

enum status backup__s3_new(const char *path, const struct backup_location *location,
                           struct failure *failure, struct backup_storage **ret_storage) {
    struct backup_bucket bucket;
    enum status status = backup__read_bucket(path, &bucket, failure);
    if (status == STATUS_OK)
        status = backup__read_sse(location, &bucket, failure);
    if (status != STATUS_OK)
        return status;
    struct s3 *s3 = calloc(1, sizeof *s3);
    CHECK(s3 != NULL);
    uint64_t name_hash = mix_fnv(MIX_FNV_BASIS, bytes_of(path, strcspn(path, "/")));
    s3->storage = (struct backup_storage){.put = put,
                                          .get = get,
                                          .prefetch = prefetch,
                                          .remove = remove_object,
                                          .list = list,
                                          .free = free_s3,
                                          .failure = failure,
                                          .destination = mix_fnv(mix_bits(name_hash),
                                                                 bytes_of_text(bucket.prefix))};
    s3->bucket = bucket;
    s3->http = backup__http_new(s3->bucket.ca_file, &s3->storage.is_cancelled);
    *ret_storage = &s3->storage;
    return STATUS_OK;
}
