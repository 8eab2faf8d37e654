/* Any bytes as what a backup's store returns: a name, an object, a segment and a response of S3. */
#include "backup/format.h"
#include "backup/s3_xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static bool read_name(void *context, const char *name, uint64_t bytes) {
    struct backup_object object;
    (void)context, (void)bytes;
    if (backup__parse_name(name, &object))
        CHECK(object.end.revision >= 0 && object.end.index < UINT64_MAX && !strchr(name, '.'));
    return true;
}

static void read_segment(struct bytes content) {
    for (struct backup_cursor cursor = {.rest = content}; backup__next_entry(&cursor);) {
        CHECK(cursor.entry.index <= cursor.mark.point.index);
        CHECK(cursor.entry.payload.len + cursor.rest.len < content.len);
    }
}

static void read_object(struct bytes input) {
    const struct backup_keys keys = {.count = input.len % 2};
    struct backup_buffer sealed = {0};
    struct backup_buffer content = {0};
    enum backup_protection protection;
    CHECK(backup__append(&sealed, input));
    if (!backup__unseal(&keys, "name", &sealed, &content, &protection))
        read_segment(backup__bytes(&content));
    CHECK(backup__seal(&keys, "name", input, &sealed));
    CHECK(!backup__unseal(&keys, "name", &sealed, &content, &protection));
    CHECK(bytes_equal(backup__bytes(&content), input));
    free(sealed.data);
    free(content.data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct backup_s3_document document = {.prefix = "p/", .visit = read_name};
    read_object(bytes_of(data, len));
    read_segment(bytes_of(data, len));
    (void)backup__parse_s3(bytes_of(data, len), &document);
    return 0;
}
