#include "phalanx/config/push/files.h"

#include "base/prefix.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/mirrors/file_name.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A few links between folders can multiply their entries without adding a byte. */
#define LINKED_ENTRIES_MAX 100000

static const char empty_submodule[] =
    "empty, and may be a git submodule; check it out, or remove it";

struct walk {
    const char *path; /* as it was given */
    struct cli_folder *folder;
    int root;
    char root_path[PATH_MAX]; /* absolute, without links or a final slash */
    size_t linked_count;
    bool has_executable;
    bool has_private;
};

/* A file or directory that is being read. */
struct entry {
    const struct entry *parent; /* NULL for the folder itself */
    const char *name;           /* relative to the folder */
    struct stat info;           /* of a link: that of its target */
    bool is_linked;             /* a link leads to it, or to one of its parents */
};

static bool fail(const struct walk *walk, const char *name) {
    cli_error("push: nothing was changed: cannot read %s/%s: %s", walk->path, name,
              strerror(errno));
    return false;
}

static bool skip(struct walk *walk, const char *name, const char *kind) {
    cli_error("push: skipped %s/%s: it is %s", walk->path, name, kind);
    cli_folder_add(walk->folder, bytes_of_text(name))->omission = kind;
    return true;
}

bool push_is_submodule(const struct cli_folder_item *item) {
    return item->omission == empty_submodule;
}

static bool has_submodules(const struct walk *walk) {
    char path[PATH_MAX + sizeof "/.gitmodules"];
    char *end = realpath(walk->path, path) ? strchr(path, '\0') : NULL;
    for (; end != NULL; end = memrchr(path, '/', (size_t)(end - path))) {
        memcpy(end, "/.gitmodules", sizeof "/.gitmodules");
        if (access(path, F_OK) == 0)
            return true;
    }
    return false;
}

static bool read_file(struct walk *walk, int fd, const char *name, size_t size) {
    struct cli_folder *folder = walk->folder;
    folder->bytes += size;
    if (folder->bytes > CLI_FOLDER_BYTES_MAX) {
        cli_error("push: nothing was changed: with %s, the files in %s exceed the limit of %zu MiB",
                  name, walk->path, CLI_FOLDER_BYTES_MAX / MIB);
        return false;
    }
    uint8_t *data = arena_take(&folder->arena, size + 1); /* one more shows that it has grown */
    CHECK(data != NULL);
    size_t len = 0;
    ssize_t got = 0;
    while (len <= size && (got = read(fd, data + len, size + 1 - len)) > 0)
        len += (size_t)got;
    if (got < 0)
        return fail(walk, name);
    if (len != size) {
        cli_error("push: nothing was changed: %s/%s is being written", walk->path, name);
        return false;
    }
    cli_folder_add(folder, bytes_of_text(name))->value = bytes_of(data, len);
    return true;
}

/* ---- Modes, which keys do not store ---------------------------------------------------------- */

static void warn_of_mode(struct walk *walk, const struct entry *entry) {
    mode_t mode = entry->info.st_mode;
    bool is_executable = S_ISREG(mode) && (mode & S_IXUSR), is_private = !(mode & S_IROTH);
    if (is_executable || is_private)
        cli_error("push: warning: %s/%s is %s (mode %03o)", walk->path, entry->name,
                  !is_private     ? "executable"
                  : is_executable ? "private and executable"
                                  : "private",
                  mode & ACCESSPERMS);
    walk->has_executable |= is_executable;
    walk->has_private |= is_private;
}

static void advise_on_modes(const struct walk *walk) {
    if (walk->has_executable)
        cli_error("push: hosts get files without the executable bit. Run a script through its "
                  "interpreter, or add `chmod +x FILE` to the mirror's -check or -exec");
    if (walk->has_private)
        cli_error(
            "push: private files go to every host, by default readable by all. Push the output of "
            "`git archive` to leave out ignored files, or run the mirrors with umask 077");
}

/* ---- Walking --------------------------------------------------------------------------------- */

static bool read_directory(struct walk *walk, int fd, const struct entry *directory);

static bool is_ignored(struct bytes name) {
    return bytes_equal(name, bytes_of_text(".git")) ||
           has_prefix(name, bytes_of_text(MIRROR_STATE_PREFIX "-"));
}

static bool is_own_parent(const struct entry *entry) {
    for (const struct entry *parent = entry->parent; parent; parent = parent->parent)
        if (parent->info.st_dev == entry->info.st_dev && parent->info.st_ino == entry->info.st_ino)
            return true;
    return false;
}

/* The entry's content is that of `leaf` in the directory `parent`. */
static bool read_content(struct walk *walk, int parent, const char *leaf,
                         const struct entry *entry) {
    bool is_directory = S_ISDIR(entry->info.st_mode);
    if (!S_ISREG(entry->info.st_mode) && !is_directory)
        return skip(walk, entry->name, "not a regular file");
    if (entry->is_linked && is_own_parent(entry))
        return skip(walk, entry->name, "part of a loop of symbolic links");
    int fd = openat(parent, leaf, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return fail(walk, entry->name);
    if (!entry->is_linked) /* a link's target gets the warning under its own name */
        warn_of_mode(walk, entry);
    bool is_read = is_directory ? read_directory(walk, fd, entry)
                                : read_file(walk, fd, entry->name, (size_t)entry->info.st_size);
    (void)close(fd);
    return is_read;
}

/* Returns why a link to this resolved path is skipped, or NULL. */
static const char *check_target(const struct walk *walk, const char *target) {
    size_t len = strlen(walk->root_path);
    if (target == NULL)
        return "a symbolic link whose target cannot be found; point it at a file inside the "
               "folder, by a relative path";
    if (strcmp(target, walk->root_path) == 0)
        return "part of a loop of symbolic links";
    if (strncmp(target, walk->root_path, len) != 0 || target[len] != '/')
        return "a symbolic link that leaves the folder; point it at a file inside, by a relative "
               "path";
    for (const char *slash = target + len; slash; slash = strchr(slash + 1, '/'))
        if (is_ignored(bytes_of(slash + 1, strcspn(slash + 1, "/"))))
            return "a symbolic link into .git or a mirror's own files";
    return NULL;
}

/* The target is opened without following links, so a link that changes cannot lead outside. */
static bool read_target(struct walk *walk, const char *target, struct entry *entry) {
    int parent = mirror_parent_open(walk->root, target + strlen(walk->root_path) + 1);
    if (parent < 0)
        return fail(walk, entry->name);
    entry->is_linked = true;
    bool is_read = fstatat(parent, basename(target), &entry->info, AT_SYMLINK_NOFOLLOW) == 0
                       ? read_content(walk, parent, basename(target), entry)
                       : fail(walk, entry->name);
    (void)close(parent);
    return is_read;
}

static bool read_link(struct walk *walk, struct entry *entry) {
    char *path = NULL;
    CHECK(asprintf(&path, "%s/%s", walk->root_path, entry->name) > 0);
    char *target = realpath(path, NULL);
    const char *reason = check_target(walk, target);
    bool is_read = reason ? skip(walk, entry->name, reason) : read_target(walk, target, entry);
    free(target);
    free(path);
    return is_read;
}

/* `name` is relative to the folder, and its last part is in the directory `fd`. */
static bool read_entry(struct walk *walk, int fd, const struct entry *parent, const char *name) {
    struct entry entry = {parent, name, .is_linked = parent->is_linked};
    if (entry.is_linked && ++walk->linked_count > LINKED_ENTRIES_MAX) {
        cli_error("push: nothing was changed: the symbolic links in %s lead to more than %d files",
                  walk->path, LINKED_ENTRIES_MAX);
        return false;
    }
    if (fstatat(fd, basename(name), &entry.info, AT_SYMLINK_NOFOLLOW) != 0)
        return fail(walk, name);
    return S_ISLNK(entry.info.st_mode) ? read_link(walk, &entry)
                                       : read_content(walk, fd, basename(name), &entry);
}

static int is_wanted(const struct dirent *entry) {
    const char *name = entry->d_name;
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && !is_ignored(bytes_of_text(name));
}

static bool read_directory(struct walk *walk, int fd, const struct entry *directory) {
    const char *name = directory->name;
    struct dirent **entries = NULL;
    int count = scandirat(fd, ".", &entries, is_wanted, alphasort);
    bool is_read = count >= 0 || fail(walk, name);
    if (count == 0 && name[0] != '\0' && has_submodules(walk))
        skip(walk, name, empty_submodule);
    for (int i = 0; is_read && i < count; i++) {
        char *child = NULL;
        int len = asprintf(&child, "%s%s%s", name, name[0] ? "/" : "", entries[i]->d_name);
        CHECK(len > 0);
        errno = ENAMETOOLONG; /* no mirror could write it */
        is_read = len < PATH_MAX ? read_entry(walk, fd, directory, child) : fail(walk, child);
        free(child);
    }
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    return is_read;
}

static int name_order(const void *first, const void *second) {
    const struct cli_folder_item *a = first, *b = second;
    return bytes_compare(a->name, b->name);
}

bool push_files_read(const char *path, struct cli_folder *folder) {
    struct walk walk = {path, folder, .root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (walk.root < 0)
        return fail(&walk, "");
    bool is_read = realpath(path, walk.root_path)
                       ? read_directory(&walk, walk.root, &(struct entry){.name = ""})
                       : fail(&walk, "");
    (void)close(walk.root);
    advise_on_modes(&walk);
    if (folder->count > 0)
        qsort(folder->items, folder->count, sizeof *folder->items, name_order);
    return is_read;
}

/* For bsearch(): a file matches if it lies below the directory. */
static int find_below(const void *directory, const void *file) {
    const struct bytes path = *(const struct bytes *)directory;
    const struct bytes name = ((const struct cli_folder_item *)file)->name;
    if (!has_prefix(name, path))
        return bytes_compare(path, name);
    return name.len == path.len ? 1 : '/' - name.data[path.len];
}

bool push_has_files_below(const struct cli_folder *folder, struct bytes name) {
    return folder->count > 0 &&
           bsearch(&name, folder->items, folder->count, sizeof *folder->items, find_below);
}
