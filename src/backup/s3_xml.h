/* The XML of S3's and STS's responses: a page of ListObjectsV2, credentials, or an error. */
#ifndef PHALANX_BACKUP_S3_XML_H
#define PHALANX_BACKUP_S3_XML_H

#include "backup/settings.h"
#include "backup/storage.h"

#define BACKUP_XML_TEXT_BYTES BACKUP_VALUE_BYTES_MAX

struct backup_s3_document {
    /* Set by the caller. The optional `visit` gets each key under `prefix`, minus the prefix. */
    const char *prefix;
    backup_name_visit *visit;
    void *context;
    struct backup_credentials *credentials; /* receives parsed credentials; may be NULL */

    bool is_listing;
    bool is_truncated;
    char token[BACKUP_XML_TEXT_BYTES]; /* continuation token for the next page */
    char code[64];                     /* error code only: the message may quote credentials */
    char expiration[64];
};

/* Store a field of an error or of credentials. Others are ignored. */
void backup__take_field(struct backup_s3_document *document, const char *name, const char *text);

/* Returns false if the XML is malformed or has an internal DTD, or if `visit` failed. */
bool backup__parse_s3(struct bytes xml, struct backup_s3_document *document);

#endif
