/* The XML of S3's responses: a page of ListObjectsV2, or an error. */
#ifndef PHALANX_BACKUP_S3_XML_H
#define PHALANX_BACKUP_S3_XML_H

#include "backup/storage.h"

#define BACKUP_XML_TEXT_BYTES ((size_t)4096)

struct backup_s3_document {
    /* Set by the caller. `visit` receives the keys with the prefix, without it; it may be NULL. */
    const char *prefix;
    backup_name_visit *visit;
    void *context;

    bool is_listing;
    bool is_truncated;
    char token[BACKUP_XML_TEXT_BYTES]; /* for the next page */
    char code[64];                     /* of an error; its message may quote credentials */
};

/* False: it is malformed, or `visit` failed. */
bool backup__parse_s3(struct bytes xml, struct backup_s3_document *document);

#endif
