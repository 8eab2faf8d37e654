/* A base's manifest: the release that wrote it and, since 2.3, lines of a name and a value. With
 * the heartbeat, it tells whose archive this is and whether that cluster still runs. */
#include "backup/internal.h"
#include "base/mix.h"
#include "version.h"

#include <inttypes.h>
#include <stdio.h>

#define MANIFEST_BYTES_MAX 512

enum status backup__write_manifest(struct backup_archive *a, const struct backup_object *base,
                                   const struct backup_manifest *manifest) {
    char text[MANIFEST_BYTES_MAX];
    (void)snprintf(text, sizeof text, PHALANX_VERSION "\nlogged_ms %" PRIu64 "\nlabel %s",
                   manifest->logged_ms, manifest->label);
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
    archive->total_bytes = 0; /* this is no progress to show */
    for (size_t i = archive->count; i-- > 0 && (status == STATUS_OK || backup__is_fault(status));) {
        struct backup_object base = archive->objects[i]; /* the listing learns of no fault */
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

/* ---- Other clusters ------------------------------------------------------------------------ */

static const char *print_heartbeat_name(char name[BACKUP_NAME_BYTES], uint64_t cluster_id) {
    (void)snprintf(name, BACKUP_NAME_BYTES, "%016" PRIx64 "/heartbeat", cluster_id);
    return name;
}

enum status backup__write_heartbeat(struct backup_archive *a, uint64_t cluster_id) {
    char name[BACKUP_NAME_BYTES];
    uint64_t beat = backup__new_id(0);
    if (!backup__seal(&a->keys, print_heartbeat_name(name, cluster_id),
                      bytes_of(&beat, sizeof beat), &a->sealed))
        return FAILURE(&a->failure, STATUS_NO_MEMORY, "out of memory");
    return a->storage->put(a->storage, name, backup__bytes(&a->sealed));
}

/* The heartbeat is not decrypted: any change of it counts. */
static enum status describe(struct backup_archive *a, uint64_t cluster_id,
                            struct backup_survey *ret_cluster) {
    char name[BACKUP_NAME_BYTES];
    struct backup_survey cluster = {.cluster_id = cluster_id};
    enum status status =
        a->storage->get(a->storage, print_heartbeat_name(name, cluster_id), &a->sealed);
    if (status == STATUS_OK)
        cluster.pulse = mix_fnv(MIX_FNV_BASIS, backup__bytes(&a->sealed));
    for (size_t i = 0; i < a->count; i++) {
        const struct backup_object *object = &a->objects[i];
        if (object->cluster_id != cluster_id)
            continue;
        cluster.pulse += object->id;
        if (object->end.revision > cluster.revision) {
            cluster.revision = object->end.revision;
            cluster.at_ms = object->end.at_ms;
        }
    }
    *ret_cluster = cluster;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status backup_survey(struct backup_archive *archive, const char *label,
                          uint64_t own_cluster_id, struct backup_survey *ret_survey) {
    struct backup_survey best = {0};
    bool is_best_labeled = false;
    uint64_t pulse = 0;
    uint64_t last_id = 0;
    enum status status = backup_list(archive, 0);
    for (struct backup_span span = {0}; status == STATUS_OK && backup_next_span(archive, &span);) {
        char found[NAME_BYTES_MAX];
        struct backup_survey cluster = {0};
        if (span.cluster_id == own_cluster_id || span.cluster_id == last_id)
            continue;
        last_id = span.cluster_id;
        status = backup_label(archive, span.cluster_id, found);
        bool is_labeled = status == STATUS_OK;
        if (is_labeled ? strcmp(found, label) != 0 : status != STATUS_NOT_FOUND)
            continue;
        status = describe(archive, span.cluster_id, &cluster);
        pulse += cluster.pulse;
        if (is_labeled == is_best_labeled ? cluster.revision > best.revision : is_labeled) {
            best = cluster;
            is_best_labeled = is_labeled;
        }
    }
    best.pulse = pulse;
    best.is_missing = archive->storage->is_missing;
    if (status == STATUS_OK)
        *ret_survey = best;
    return status;
}
