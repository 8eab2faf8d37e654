/* Any bytes as temporary S3 credentials: the XML of STS, and the JSON of a container endpoint. */
#include "backup/credentials.h"
#include "backup/times.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void parse_with(bool (*parse)(struct bytes, struct backup_s3_document *),
                       struct bytes text) {
    struct backup_credentials credentials = {0};
    struct backup_s3_document document = {.credentials = &credentials};
    uint64_t expires_at_ms;
    if (text.len == 0 || !parse(text, &document))
        return;
    /* These go into HTTP headers. */
    CHECK(!strpbrk(credentials.key_id, "\r\n") && !strpbrk(credentials.token, "\r\n"));
    (void)!backup_parse_time(document.expiration, 1800000000000, &expires_at_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    parse_with(backup__parse_s3, bytes_of(data, len));
    parse_with(backup__parse_json, bytes_of(data, len));
    return 0;
}
