/* A list of files and directories. On disk, each entry is its hash in 16 hexadecimal digits, a
 * space, its name and a zero byte. */
#ifndef PHALANX_CLI_MIRROR_MANIFEST_H
#define PHALANX_CLI_MIRROR_MANIFEST_H

#include "base/bytes.h"

#define MIRROR_MANIFEST_NAME ".manifest"
#define MIRROR_DIRECTORY 0 /* in place of a hash */

struct mirror_entry {
    char *name;
    uint64_t hash;
    size_t staged; /* the number of the temporary file with the content; 0: none. Not stored */
    bool is_new;   /* the staged file replaces none. Not stored */
};

struct mirror_manifest {
    struct mirror_entry *entries;
    size_t count;
};

/* Copies `name`. The entry is valid until the next change. */
struct mirror_entry *mirror_manifest_add(struct mirror_manifest *manifest, struct bytes name,
                                         uint64_t hash);
void mirror_manifest_clear(struct mirror_manifest *manifest);

/* Sorts by name, as mirror_manifest_find() requires, and drops repeated entries. */
void mirror_manifest_sort(struct mirror_manifest *manifest);
const struct mirror_entry *mirror_manifest_find(const struct mirror_manifest *manifest,
                                                const char *name);

/* Add or remove one entry, and keep the order. Repeating either changes nothing. */
void mirror_manifest_insert(struct mirror_manifest *manifest, const struct mirror_entry *entry);
void mirror_manifest_remove(struct mirror_manifest *manifest, const struct mirror_entry *entry);

/* Read, atomically replace, or extend a file in `directory`. After a crash or a failure, save
 * before appending again. False: errno says why. */
bool mirror_manifest_load(struct mirror_manifest *manifest, int directory, const char *name);
bool mirror_manifest_save(const struct mirror_manifest *manifest, int directory, const char *name);
bool mirror_manifest_append(const struct mirror_manifest *manifest, int directory,
                            const char *name);

#endif
