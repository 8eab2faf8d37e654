/* Opens an archive, and reads and writes single objects. */
#include "backup/internal.h"
#include "backup/origin.h"
#include "backup/settings.h"

#include <inttypes.h>
#include <stdio.h>

#include <strings.h>

/* A malformed URL is not shown, as it may hold credentials. */
static enum status open_storage(struct backup_archive *a, const struct backup_location *location) {
    const char *url = location->url;
    if (strlen(url) >= BACKUP_URL_BYTES_MAX)
        return FAILURE(&a->failure, STATUS_INVALID, "the URL is too long");
    if (strncasecmp(url, "file://", strlen("file://")) == 0)
        return backup__directory_new(url + strlen("file://"), &a->failure, &a->storage);
    if (strncasecmp(url, "s3://", strlen("s3://")) == 0)
        return backup__s3_new(url + strlen("s3://"), location, &a->failure, &a->storage);
    return FAILURE(&a->failure, STATUS_INVALID,
                   "the URL must be file:///path or s3://bucket/prefix");
}

enum status backup_open(const struct backup_location *location,
                        const struct backup_observer *observer, struct backup_archive **ret_archive,
                        struct failure *failure) {
    struct backup_archive *a = calloc(1, sizeof *a);
    CHECK(a != NULL);
    backup__init_format();
    if (observer)
        a->observer = *observer;
    enum status status = backup__read_keys(location, &a->keys, &a->failure);
    if (status == STATUS_OK)
        status = open_storage(a, location);
    *failure = a->failure;
    if (status == STATUS_OK)
        *ret_archive = a;
    else
        free(a);
    return status;
}

void backup_refresh_keys(struct backup_archive *archive, const struct backup_location *location) {
    struct backup_keys keys;
    if (backup__read_keys(location, &keys, &archive->failure) == STATUS_OK)
        archive->keys = keys;
}

void backup__release(struct backup_archive *a) {
    if (a->storage->prefetch)
        a->storage->prefetch(a->storage, NULL, 0);
    free(a->sealed.data);
    free(a->content.data);
    free(a->objects);
    free(a->notes.list);
    a->sealed = a->content = (struct backup_buffer){0};
    a->objects = a->notes.list = NULL;
    a->count = a->capacity = a->notes.count = a->notes.capacity = 0;
}

void backup_close(struct backup_archive *archive) {
    if (!archive)
        return;
    backup__release(archive);
    archive->storage->free(archive->storage);
    free(archive->clusters);
    free(archive);
}

const char *backup_problem(const struct backup_archive *archive) {
    return archive->failure.text;
}

bool backup_was_used_by(const struct backup_archive *archive, const char *data_dir,
                        uint64_t cluster_id) {
    uint64_t destination = archive ? archive->storage->destination : BACKUP_ORIGIN_ANYWHERE;
    const struct backup_origin origin = {data_dir, cluster_id, destination};
    return backup__read_origin(&origin) != BACKUP_ORIGIN_NONE;
}

void backup_refuse_plaintext(struct backup_archive *archive) {
    archive->refuses_plaintext = archive->keys.count > 0;
}

static enum status try_writing(struct backup_archive *a, bool deletes) {
    char name[32] = "check-config";
    if (deletes) /* a random name keeps concurrent checks from deleting each other's object */
        snprintf(name, sizeof name, "check-config-%08" PRIx32, (uint32_t)backup__new_id(0));
    if (!backup__seal(&a->keys, name, bytes_of_text(""), &a->sealed))
        return FAILURE(&a->failure, STATUS_NO_MEMORY, "out of memory");
    enum status status = STATUS_OK;
    bool is_left_over = !deletes && a->storage->get(a->storage, name, &a->content) == STATUS_OK;
    if (!is_left_over)
        status = a->storage->put(a->storage, name, backup__bytes(&a->sealed));
    if (status == STATUS_OK)
        status = a->storage->get(a->storage, name, &a->content);
    if (status != STATUS_OK)
        return status;
    status = a->storage->put(a->storage, name, backup__bytes(&a->sealed));
    const struct failure refusal = a->failure;
    enum status removed = a->storage->remove(a->storage, name);
    if (status != STATUS_OK)
        return FAILURE(&a->failure, status,
                       "cannot overwrite an object, which the heartbeat requires: %s",
                       refusal.text);
    return deletes ? removed : STATUS_OK;
}

enum status backup_check(struct backup_archive *archive, bool deletes) {
    struct backup_object *newest = NULL;
    archive->storage->is_impatient = true;
    enum status status = backup_list(archive, 0);
    if (status == STATUS_OK)
        status = archive->storage->check ? archive->storage->check(archive->storage)
                                         : try_writing(archive, deletes);
    for (size_t i = 0; i < archive->count; i++) {
        struct backup_object *object = &archive->objects[i];
        if (object->kind == BACKUP_BASE && (!newest || object->end.at_ms > newest->end.at_ms))
            newest = object;
    }
    return status == STATUS_OK && newest ? backup__read(archive, newest) : status;
}

void backup__warn(const struct backup_archive *a, const char *text) {
    if (a->observer.warn)
        a->observer.warn(a->observer.context, text);
}

enum status backup__reject(struct backup_archive *a, struct backup_object *object,
                           const char *problem) {
    char name[BACKUP_NAME_BYTES];
    object->is_corrupt = true;
    return FAILURE(&a->failure, STATUS_CORRUPT, "%s %s", backup__print_name(name, object), problem);
}

static void report_read(struct backup_archive *a) {
    if (a->keys.count > 0 && a->protection == BACKUP_PLAINTEXT && !a->has_warned_of_plaintext) {
        a->has_warned_of_plaintext = true;
        backup__warn(a,
                     "a key is set, but some objects are not encrypted, and so not authenticated");
    }
    a->done_bytes += a->sealed.len;
    a->content_bytes += a->content.len;
    if (a->observer.progress && a->total_bytes > 0)
        a->observer.progress(a->observer.context, least(a->done_bytes, a->total_bytes),
                             a->total_bytes);
}

enum status backup__read(struct backup_archive *a, struct backup_object *object) {
    char name[BACKUP_NAME_BYTES];
    enum status status = a->storage->get(a->storage, backup__print_name(name, object), &a->sealed);
    a->protection = BACKUP_PLAINTEXT;
    object->is_read = true;
    object->is_corrupt = backup__is_fault(status);
    if (status == STATUS_NOT_FOUND)
        return FAILURE(&a->failure, status, "%s is missing", name);
    if (status != STATUS_OK)
        return status;
    const char *problem = backup__unseal(&a->keys, name, &a->sealed, &a->content, &a->protection);
    if (!problem && a->refuses_plaintext && a->protection == BACKUP_PLAINTEXT)
        problem = "is not encrypted, although a key is set: if it is older than the key, "
                  "use -allow-plaintext";
    if (problem)
        return backup__reject(a, object, problem);
    report_read(a);
    return STATUS_OK;
}

enum status backup__write(struct backup_archive *a, const struct backup_object *object,
                          struct bytes content) {
    char name[BACKUP_NAME_BYTES];
    if (!backup__seal(&a->keys, backup__print_name(name, object), content, &a->sealed))
        return FAILURE(&a->failure, STATUS_NO_MEMORY, "out of memory");
    return a->storage->put(a->storage, name, backup__bytes(&a->sealed));
}

enum status backup__write_note(struct backup_archive *a, const struct backup_object *note) {
    return backup__write(a, note, bytes_of_text(""));
}

enum status backup__remove(struct backup_archive *a, const struct backup_object *object) {
    char name[BACKUP_NAME_BYTES];
    return a->storage->remove(a->storage, backup__print_name(name, object));
}
