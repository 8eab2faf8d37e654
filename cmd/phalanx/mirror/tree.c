#include "phalanx/mirror/tree.h"

#include "phalanx/mirror/files.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

/* Exists while no reload is due. */
#define LOADED_NAME ".loaded"

#define STAGED_NAME_BYTES 32

static bool fail(const struct mirror_tree *tree, const char *action, const char *name) {
    cli_error("mirror: cannot %s %s/%s: %s", action, tree->path, name, strerror(errno));
    return false;
}

static void skip(struct mirror_tree *tree, struct bytes name, const char *reason) {
    const char *text = mirror_manifest_add(&tree->skipped, name, 0)->name;
    if (mirror_manifest_find(&tree->reported, text))
        return;
    (void)fprintf(stderr, "phalanx: mirror: skipped the key %s", tree->prefix);
    cli_print_escaped(stderr, name);
    (void)fprintf(stderr, ": %s\n", reason);
}

/* ---- Opening --------------------------------------------------------------------------------- */

bool mirror_tree_open(struct mirror_tree *tree, const char *path, const char *prefix) {
    char name[PATH_MAX];
    *tree = (struct mirror_tree){.path = path, .prefix = prefix, .state = -1};
    for (size_t len = 1; len <= strlen(path); len++) {
        (void)snprintf(name, sizeof name, "%.*s", (int)len, path);
        if ((path[len] == '/' || path[len] == '\0') && mkdir(name, 0777) != 0 && errno != EEXIST)
            break;
    }
    int error = errno;
    tree->root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (tree->root < 0) {
        errno = errno == ENOENT ? error : errno;
        return fail(tree, "create", "");
    }
    (void)snprintf(name, sizeof name, MIRROR_STATE_PREFIX "-%016" PRIx64,
                   mirror_hash(bytes_of_text(prefix)));
    if (mkdirat(tree->root, name, 0700) == 0 || errno == EEXIST)
        tree->state = openat(tree->root, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (tree->state < 0)
        return fail(tree, "create", name);
    if (flock(tree->state, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        cli_error("mirror: another process already mirrors this prefix to %s", path);
        return false;
    }
    tree->needs_reload = faccessat(tree->state, LOADED_NAME, F_OK, 0) != 0;
    return mirror_manifest_load(&tree->owned, tree->state) ||
           fail(tree, "read the manifest in", name);
}

void mirror_tree_close(struct mirror_tree *tree) {
    mirror_manifest_clear(&tree->owned);
    mirror_manifest_clear(&tree->reported);
    (void)close(tree->state);
    (void)close(tree->root);
}

/* ---- Staging --------------------------------------------------------------------------------- */

static const char *staged_name(char memory[STAGED_NAME_BYTES], size_t number) {
    (void)snprintf(memory, STAGED_NAME_BYTES, ".staged-%zu", number);
    return memory;
}

bool mirror_tree_stage(struct mirror_tree *tree, struct bytes name, struct bytes content) {
    char staged[STAGED_NAME_BYTES];
    struct stat old = {0};
    const struct bytes rest = name;
    const char *slash = strrchr(tree->prefix, '/');
    if (name.len > 0 && name.data[0] == '/' && !(slash && slash[1] == '\0')) /* PREFIX lacks it */
        name = bytes_of(name.data + 1, name.len - 1);
    if (!mirror_name_is_valid(name)) {
        skip(tree, rest, "the rest after the prefix is not a valid path inside the directory");
        return true;
    }
    struct mirror_entry *file = mirror_manifest_add(&tree->wanted, name, mirror_hash(content));
    if (mirror_file_matches(tree->root, file->name, file->hash, &old) &&
        mirror_manifest_find(&tree->owned, file->name))
        return true;
    file->staged = ++tree->staged_count;
    return mirror_file_write(tree->state, staged_name(staged, file->staged), content, &old) ||
           fail(tree, "write", file->name);
}

void mirror_tree_discard(struct mirror_tree *tree) {
    char staged[STAGED_NAME_BYTES];
    for (; tree->staged_count > 0; tree->staged_count--) /* a commit has moved most of them */
        (void)unlinkat(tree->state, staged_name(staged, tree->staged_count), 0);
    mirror_manifest_clear(&tree->wanted);
    mirror_manifest_clear(&tree->skipped);
}

/* ---- Committing ------------------------------------------------------------------------------ */

static void announce_change(struct mirror_tree *tree) {
    if (!tree->needs_reload)
        (void)unlinkat(tree->state, LOADED_NAME, 0);
    tree->needs_reload = true;
}

void mirror_tree_acknowledge(struct mirror_tree *tree) {
    tree->needs_reload = false;
    /* After a failure, the next start only reloads once more. */
    (void)mirror_file_write(tree->state, LOADED_NAME, (struct bytes){0}, NULL);
}

static bool remove_entry(const struct mirror_tree *tree, const struct mirror_entry *entry) {
    int parent = mirror_parent_open(tree->root, entry->name);
    if (parent < 0)
        return false;
    int flags = entry->hash == MIRROR_DIRECTORY ? AT_REMOVEDIR : 0;
    bool is_removed = unlinkat(parent, basename(entry->name), flags) == 0 && fsync(parent) == 0;
    (void)close(parent);
    return is_removed;
}

/* For bsearch(): an entry matches if it lies below the directory. */
static int find_below(const void *directory, const void *entry) {
    const char *name = ((const struct mirror_entry *)entry)->name;
    int order = strncmp(directory, name, strlen(directory));
    return order != 0 ? order : '/' - (unsigned char)name[strlen(directory)];
}

/* Deletes an owned file or directory, unless the new revision needs it. */
static bool prune(struct mirror_tree *tree, const struct mirror_entry *entry,
                  struct mirror_manifest *kept) {
    const struct mirror_manifest *wanted = &tree->wanted;
    struct stat info = {0};
    if (entry->hash == MIRROR_DIRECTORY) {
        bool is_needed = wanted->count > 0 && bsearch(entry->name, wanted->entries, wanted->count,
                                                      sizeof *entry, find_below);
        if (is_needed || (!remove_entry(tree, entry) && errno == ENOTEMPTY))
            mirror_manifest_add(kept, bytes_of_text(entry->name), MIRROR_DIRECTORY);
        return true;
    }
    if (mirror_manifest_find(wanted, entry->name))
        return true;
    errno = 0;
    if (mirror_file_matches(tree->root, entry->name, entry->hash, &info)) {
        announce_change(tree);
        return remove_entry(tree, entry) || fail(tree, "delete", entry->name);
    }
    if (errno != 0 && errno != ENOENT && errno != ENOTDIR)
        return fail(tree, "read", entry->name);
    bool has_other_hash = entry > tree->owned.entries && strcmp(entry[-1].name, entry->name) == 0;
    if (S_ISREG(info.st_mode) && !has_other_hash)
        cli_error(
            "mirror: kept %s/%s: its key is deleted, but another program has changed the file",
            tree->path, entry->name);
    return true;
}

/* Returns the directory of `name`, as mirror_parent_open(), and first creates what is missing. */
static int create_parent(struct mirror_tree *tree, const char *name, struct mirror_manifest *kept) {
    for (const char *slash = name; (slash = strchr(slash + 1, '/'));) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%.*s", (int)(slash - name), name);
        int parent = mirror_parent_open(tree->root, path);
        if (parent < 0)
            return -1;
        bool is_new = mkdirat(parent, basename(path), 0777) == 0;
        (void)close(parent);
        if (is_new)
            mirror_manifest_add(kept, bytes_of_text(path), MIRROR_DIRECTORY);
        else if (errno != EEXIST)
            return -1;
    }
    return mirror_parent_open(tree->root, name);
}

/* Returns 0 or an errno, which is ENOTDIR if anything else occupies the path. */
static int move_into_place(struct mirror_tree *tree, const struct mirror_entry *file,
                           struct mirror_manifest *kept) {
    char staged[STAGED_NAME_BYTES];
    struct stat old;
    const char *leaf = basename(file->name);
    int parent = create_parent(tree, file->name, kept), error = ENOTDIR;
    if (parent < 0)
        return errno;
    if (fstatat(parent, leaf, &old, AT_SYMLINK_NOFOLLOW) != 0 || S_ISREG(old.st_mode)) {
        announce_change(tree);
        error = renameat(tree->state, staged_name(staged, file->staged), parent, leaf) ? errno : 0;
    }
    (void)close(parent);
    return error;
}

static bool install(struct mirror_tree *tree, const struct mirror_entry *file,
                    struct mirror_manifest *kept) {
    /* With the prefix p, the keys p/a and pa have the same name. */
    bool is_twin = file > tree->wanted.entries && strcmp(file[-1].name, file->name) == 0;
    errno = is_twin ? ENOTDIR : file->staged != 0 ? move_into_place(tree, file, kept) : 0;
    if (errno == 0)
        mirror_manifest_add(kept, bytes_of_text(file->name), file->hash);
    else if (errno == ENOTDIR)
        skip(tree, bytes_of_text(file->name),
             "its path conflicts with another file, directory or link");
    else
        return fail(tree, "replace", file->name);
    return true;
}

/* Adds the entries to the manifest on disk. */
static bool own(struct mirror_tree *tree, const struct mirror_manifest *added) {
    for (size_t i = 0; i < added->count; i++)
        mirror_manifest_add(&tree->owned, bytes_of_text(added->entries[i].name),
                            added->entries[i].hash);
    mirror_manifest_sort(&tree->owned);
    return mirror_manifest_save(&tree->owned, tree->state) ||
           fail(tree, "write the manifest in", "");
}

/* The reverse order empties a directory before it is deleted, and lets a new a/b win over a. */
bool mirror_tree_commit(struct mirror_tree *tree) {
    struct mirror_manifest kept = {0};
    mirror_manifest_sort(&tree->wanted);
    if (!own(tree, &tree->wanted))
        return false;
    bool is_whole = true;
    for (size_t i = tree->owned.count; is_whole && i-- > 0;)
        is_whole = prune(tree, &tree->owned.entries[i], &kept);
    for (size_t i = tree->wanted.count; is_whole && i-- > 0;)
        is_whole = install(tree, &tree->wanted.entries[i], &kept);
    if (is_whole)
        mirror_manifest_clear(&tree->owned);
    is_whole &= own(tree, &kept);
    mirror_manifest_clear(&kept);
    mirror_manifest_clear(&tree->reported);
    mirror_manifest_sort(&tree->skipped);
    tree->reported = tree->skipped;
    tree->skipped = (struct mirror_manifest){0};
    return is_whole;
}
