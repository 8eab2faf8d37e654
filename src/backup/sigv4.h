/* Signs a request to S3 with AWS Signature Version 4. libcurl can do that too, but before 8.10 it
 * sorts the two headers of SSE-KMS wrongly. */
#ifndef PHALANX_BACKUP_SIGV4_H
#define PHALANX_BACKUP_SIGV4_H

#include "backup/http.h"
#include "backup/settings.h"
#include "base/date.h"

/* The memory of the headers' values. */
struct backup_signature {
    char md5[25];
    char sha256[65];
    char date[DATE_TEXT_BYTES];
    char host[BACKUP_VALUE_BYTES_MAX];
    char authorization[2 * BACKUP_VALUE_BYTES_MAX];
};

/* Add the checksums, the date, the session token and the signature to the request's headers, whose
 * names are in lowercase. Its URL is canonical: encoded, with a path, and with a sorted query. */
void backup__sign(struct backup_request *request, const struct backup_credentials *credentials,
                  const char *region, uint64_t now_ms, struct backup_signature *ret_signature);

#endif
