#include "backup/s3_xml.h"

#include "base/text.h"

#include <expat.h>

struct parser {
    XML_Parser expat;
    struct backup_s3_document *document;
    bool has_failed;
    struct text_writer writer;
    char text[BACKUP_XML_TEXT_BYTES]; /* the innermost element's text */
    char key[BACKUP_XML_TEXT_BYTES];
    uint64_t size;
};

void backup__take_field(struct backup_s3_document *document, const char *name, const char *text) {
    struct backup_credentials *credentials = document->credentials;
    int len = (int)strcspn(text, "\r\n"); /* one line only: the value may go into a header */
    if (strcmp(name, "Code") == 0)
        (void)snprintf(document->code, sizeof document->code, "%.*s", len, text);
    if (!credentials)
        return;
    if (strcmp(name, "AccessKeyId") == 0)
        (void)snprintf(credentials->key_id, sizeof credentials->key_id, "%.*s", len, text);
    if (strcmp(name, "SecretAccessKey") == 0)
        (void)snprintf(credentials->secret, sizeof credentials->secret, "%.*s", len, text);
    if (strcmp(name, "SessionToken") == 0 || strcmp(name, "Token") == 0)
        (void)snprintf(credentials->token, sizeof credentials->token, "%.*s", len, text);
    if (strcmp(name, "Expiration") == 0)
        (void)snprintf(document->expiration, sizeof document->expiration, "%.*s", len, text);
}

/* No store declares entities, and expanding nested ones can take much CPU time. */
static void on_doctype(void *context, const char *name, const char *system_id,
                       const char *public_id, int has_declarations) {
    struct parser *p = context;
    (void)name;
    (void)system_id;
    (void)public_id;
    if (has_declarations)
        (void)XML_StopParser(p->expat, XML_FALSE); /* fails only if it has stopped already */
}

static void on_start(void *context, const char *name, const char **attributes) {
    struct parser *p = context;
    (void)attributes;
    p->document->is_listing |= strncmp(name, "ListBucket", strlen("ListBucket")) == 0;
    p->writer = text_writer_of(p->text, sizeof p->text - 1);
}

static void on_text(void *context, const char *text, int len) {
    struct parser *p = context;
    text_put_bytes(&p->writer, bytes_of(text, (size_t)len));
    p->has_failed |= p->writer.is_cut;
}

static void on_end(void *context, const char *name) {
    struct parser *p = context;
    struct backup_s3_document *d = p->document;
    p->text[p->writer.len] = '\0';
    if (strcmp(name, "Key") == 0)
        memcpy(p->key, p->text, p->writer.len + 1);
    else if (strcmp(name, "Size") == 0)
        p->size = strtoull(p->text, NULL, 10);
    else if (strcmp(name, "IsTruncated") == 0)
        d->is_truncated = strcmp(p->text, "true") == 0;
    else if (strcmp(name, "NextContinuationToken") == 0)
        memcpy(d->token, p->text, p->writer.len + 1);
    else if (strcmp(name, "Contents") == 0 && d->visit &&
             strncmp(p->key, d->prefix, strlen(d->prefix)) == 0)
        p->has_failed |= !d->visit(d->context, p->key + strlen(d->prefix), p->size);
    else
        backup__take_field(d, name, p->text);
}

bool backup__parse_s3(struct bytes xml, struct backup_s3_document *document) {
    XML_Parser expat = XML_ParserCreate(NULL);
    if (!expat)
        return false;
    struct parser p = {.expat = expat, .document = document};
    XML_SetUserData(expat, &p);
    XML_SetStartDoctypeDeclHandler(expat, on_doctype);
    XML_SetElementHandler(expat, on_start, on_end);
    XML_SetCharacterDataHandler(expat, on_text);
    bool is_parsed = XML_Parse(expat, (const char *)xml.data, (int)xml.len, true) == XML_STATUS_OK;
    XML_ParserFree(expat);
    return is_parsed && !p.has_failed;
}
