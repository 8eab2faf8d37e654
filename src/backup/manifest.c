/* A base's manifest: the release that wrote it and, since 2.3, lines of a name and a value. */
#include "backup/internal.h"
#include "version.h"

#include <inttypes.h>
#include <stdio.h>

#define MANIFEST_BYTES_MAX 512

enum status backup__write_manifest(struct backup_archive *a, const struct backup_object *base,
                                   const struct backup_manifest *manifest) {
    char text[MANIFEST_BYTES_MAX];
    (void)snprintf(text, sizeof text,
                   PHALANX_VERSION "\nlogged_ms %" PRIu64 "\nentry_logged_ms %" PRIu64 "\nlabel %s",
                   manifest->logged_ms, manifest->entry_logged_ms, manifest->label);
    return backup__write(a, base, bytes_of_text(text));
}

enum status backup__read_manifest(struct backup_archive *a, struct backup_object *base,
                                  struct backup_manifest *ret_manifest) {
    char text[MANIFEST_BYTES_MAX];
    enum status status = backup__read(a, base);
    if (status != STATUS_OK)
        return status;
    (void)snprintf(text, sizeof text, "%.*s", (int)least(a->content.len, sizeof text),
                   (const char *)a->content.data);
    char *rest = text;
    bool is_own_release = strcmp(strsep(&rest, "\n"), PHALANX_VERSION) == 0;
    *ret_manifest = (struct backup_manifest){.logged_ms = UINT64_MAX,
                                             .is_current = is_own_release &&
                                                           (a->keys.count == 0 ||
                                                            a->protection == BACKUP_FIRST_KEY)};
    while (rest) {
        char *value = strsep(&rest, "\n");
        const char *name = strsep(&value, " ");
        if (value && strcmp(name, "logged_ms") == 0)
            ret_manifest->logged_ms = strtoull(value, NULL, 10);
        if (value && strcmp(name, "entry_logged_ms") == 0)
            ret_manifest->entry_logged_ms = strtoull(value, NULL, 10);
        if (value && strcmp(name, "label") == 0) {
            ret_manifest->has_label = true;
            (void)snprintf(ret_manifest->label, sizeof ret_manifest->label, "%s", value);
        }
    }
    return STATUS_OK;
}

enum status backup_label(struct backup_archive *archive, uint64_t cluster_id,
                         char ret_label[NAME_BYTES_MAX]) {
    struct backup_manifest manifest = {0};
    enum status status = STATUS_NOT_FOUND;
    archive->total_bytes = 0; /* disables progress reports */
    for (size_t i = archive->count; i-- > 0 && (status == STATUS_OK || backup__is_fault(status));) {
        struct backup_object base = archive->objects[i]; /* a copy, to leave the listing as is */
        if (base.kind != BACKUP_BASE || base.cluster_id != cluster_id)
            continue;
        status = backup__read_manifest(archive, &base, &manifest);
        if (status == STATUS_OK && !manifest.has_label)
            break;
        if (manifest.has_label) {
            memcpy(ret_label, manifest.label, sizeof manifest.label);
            return STATUS_OK;
        }
    }
    return status == STATUS_OK || backup__is_fault(status) ? STATUS_NOT_FOUND : status;
}
