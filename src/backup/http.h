/* HTTP requests through libcurl, for S3 and for credentials. No redirect is followed. */
#ifndef PHALANX_BACKUP_HTTP_H
#define PHALANX_BACKUP_HTTP_H

#include "backup/buffer.h"
#include "base/check.h"
#include "base/failure.h"
#include "base/status.h"

#include <stdatomic.h>

#define BACKUP_HEADERS_MAX 10

struct backup_header {
    const char *name;
    const char *value;
};

struct backup_request {
    const char *method;
    const char *url;
    const char *shown_url; /* the URL to print in error messages */
    bool skips_proxy;
    bool is_retry;     /* use a new connection */
    uint64_t stall_ms; /* give up once the server is this much later than usual; 0: after 60 s */
    size_t header_count;
    struct backup_header headers[BACKUP_HEADERS_MAX];
    struct bytes body;
};

struct backup_response {
    long code;
    uint64_t date_ms;           /* the server's clock, since 1970; 0: not given */
    struct backup_buffer *body; /* set by the caller */
};

struct backup_http;

/* Borrows both arguments. `ca_file` may be empty. */
struct backup_http *backup__http_new(const char *ca_file, const atomic_bool *is_cancelled);
void backup__http_free(struct backup_http *http);

/* STATUS_UNAVAILABLE: no response has come. STATUS_IO: the server's certificate is refused. */
enum status backup__http_send(struct backup_http *http, const struct backup_request *request,
                              struct backup_response *response, struct failure *failure);

/* A request without a body that runs in the background. It advances whenever a call on the same
 * `http` waits. It fails if its response is longer than `bytes_max`. */
struct backup_transfer;
struct backup_transfer *backup__http_start(struct backup_http *http,
                                           const struct backup_request *request, size_t bytes_max);
/* Waits for the response, and copies it. False: the request has failed, or its code is not 200. */
MUST_USE bool backup__http_await(struct backup_transfer *transfer, struct backup_buffer *ret_body);
void backup__transfer_free(struct backup_transfer *transfer);

/* Whether a request that got this code may succeed later. */
static inline bool backup__is_temporary(long code) {
    return code >= 500 || code == 408 || code == 409 || code == 429;
}

/* Percent-encode `text`. The caller frees the result. */
char *backup__http_escape(const char *text);

#endif
