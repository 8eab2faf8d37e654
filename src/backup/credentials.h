/* S3 credentials from the first source that the environment names (settings.h). Temporary ones are
 * fetched and refreshed here. The instance metadata service is never asked. */
#ifndef PHALANX_BACKUP_CREDENTIALS_H
#define PHALANX_BACKUP_CREDENTIALS_H

#include "backup/http.h"
#include "backup/s3_xml.h"

/* Starts as zeros. Moments are on clock_ms(). */
struct backup_session {
    struct backup_credentials credentials;
    uint64_t refresh_at_ms;
    uint64_t ends_at_ms; /* expiry; 0: no credentials were fetched, or the store refused them */
};

/* Make `session->credentials` current. STATUS_UNAVAILABLE: another attempt may succeed. */
enum status backup__refresh(struct backup_session *session, struct backup_http *http,
                            const char *region, uint64_t stall_ms, struct failure *failure);

/* Parses a container endpoint's JSON, which has the same field names as the XML of STS. */
bool backup__parse_json(struct bytes text, struct backup_s3_document *document);

#endif
