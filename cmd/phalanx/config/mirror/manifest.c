#include "phalanx/config/mirror/manifest.h"

#include "base/check.h"
#include "phalanx/config/mirror/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct mirror_entry *mirror_manifest_add(struct mirror_manifest *manifest, struct bytes name,
                                         uint64_t hash) {
    if ((manifest->count & (manifest->count - 1)) == 0)
        manifest->entries =
            reallocarray(manifest->entries, 2 * manifest->count + 1, sizeof *manifest->entries);
    char *copy = strndup((const char *)name.data, name.len);
    CHECK(manifest->entries != NULL && copy != NULL);
    manifest->entries[manifest->count] = (struct mirror_entry){copy, .hash = hash};
    return &manifest->entries[manifest->count++];
}

void mirror_manifest_clear(struct mirror_manifest *manifest) {
    for (size_t i = 0; i < manifest->count; i++)
        free(manifest->entries[i].name);
    free(manifest->entries);
    *manifest = (struct mirror_manifest){0};
}

static int compare_name(const void *name, const void *entry) {
    return strcmp(name, ((const struct mirror_entry *)entry)->name);
}

static int compare_entries(const void *first, const void *second) {
    const struct mirror_entry *a = first, *b = second;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : (a->hash > b->hash) - (a->hash < b->hash);
}

void mirror_manifest_sort(struct mirror_manifest *manifest) {
    struct mirror_entry *entries = manifest->entries;
    size_t kept = 1;
    if (manifest->count == 0)
        return;
    qsort(entries, manifest->count, sizeof *entries, compare_entries);
    for (size_t i = 1; i < manifest->count; i++)
        if (compare_entries(&entries[kept - 1], &entries[i]) == 0)
            free(entries[i].name);
        else
            entries[kept++] = entries[i];
    manifest->count = kept;
}

const struct mirror_entry *mirror_manifest_find(const struct mirror_manifest *manifest,
                                                const char *name) {
    if (manifest->count == 0)
        return NULL;
    return bsearch(name, manifest->entries, manifest->count, sizeof *manifest->entries,
                   compare_name);
}

/* Returns the index of the first entry that does not sort before `entry`. */
static size_t position_of(const struct mirror_manifest *manifest,
                          const struct mirror_entry *entry) {
    size_t low = 0;
    for (size_t high = manifest->count; low < high;) {
        size_t middle = (low + high) / 2;
        if (compare_entries(&manifest->entries[middle], entry) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void mirror_manifest_insert(struct mirror_manifest *manifest, const struct mirror_entry *entry) {
    size_t at = position_of(manifest, entry), later = manifest->count - at;
    if (later > 0 && compare_entries(&manifest->entries[at], entry) == 0)
        return;
    struct mirror_entry copy = *entry;
    copy.name = mirror_manifest_add(manifest, bytes_of_text(entry->name), entry->hash)->name;
    memmove(&manifest->entries[at + 1], &manifest->entries[at], later * sizeof copy);
    manifest->entries[at] = copy;
}

void mirror_manifest_remove(struct mirror_manifest *manifest, const struct mirror_entry *entry) {
    size_t at = position_of(manifest, entry);
    if (at == manifest->count || compare_entries(&manifest->entries[at], entry) != 0)
        return;
    free(manifest->entries[at].name);
    manifest->count--;
    memmove(&manifest->entries[at], &manifest->entries[at + 1],
            (manifest->count - at) * sizeof *entry);
}

bool mirror_manifest_load(struct mirror_manifest *manifest, int directory, const char *name) {
    int fd = openat(directory, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT;
    FILE *in = fdopen(fd, "r");
    CHECK(in != NULL);
    char *line = NULL, *rest = NULL;
    bool is_valid = true;
    for (size_t size = 0; is_valid && getdelim(&line, &size, '\0', in) > 0;) {
        if (manifest->count > 0 && (feof(in) || line[0] == '\0'))
            continue; /* an interrupted append, whose files never appeared */
        uint64_t hash = strtoull(line, &rest, 16);
        is_valid = !feof(in) && *rest == ' ' && mirror_name_is_valid(bytes_of_text(rest + 1));
        if (is_valid)
            mirror_manifest_add(manifest, bytes_of_text(rest + 1), hash);
    }
    is_valid &= !ferror(in);
    free(line);
    (void)fclose(in);
    mirror_manifest_sort(manifest);
    errno = EBADMSG;
    return is_valid;
}

static void print(const struct mirror_manifest *manifest, FILE *out) {
    CHECK(out != NULL);
    for (size_t i = 0; i < manifest->count; i++)
        (void)fprintf(out, "%016" PRIx64 " %s%c", manifest->entries[i].hash,
                      manifest->entries[i].name, '\0');
}

bool mirror_manifest_save(const struct mirror_manifest *manifest, int directory, const char *name) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    print(manifest, out);
    CHECK(fclose(out) == 0);
    bool is_saved = mirror_file_replace(directory, name, bytes_of(text, len));
    free(text);
    return is_saved;
}

bool mirror_manifest_append(const struct mirror_manifest *manifest, int directory,
                            const char *name) {
    int fd = openat(directory, name, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd < 0)
        return false;
    FILE *out = fdopen(fd, "a");
    print(manifest, out);
    bool is_written = fflush(out) == 0 && !ferror(out) && fsync(fd) == 0;
    return fclose(out) == 0 && is_written;
}
