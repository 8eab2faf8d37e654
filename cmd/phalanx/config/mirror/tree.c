#include "phalanx/config/mirror/tree.h"

#include "base/mix.h"
#include "os/file_attributes.h"
#include "phalanx/config/mirror/attributes.h"
#include "phalanx/config/mirror/files.h"
#include "phalanx/config/mirror/rollback.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

/* Exists while no reload is due, and holds a hash of the successful command. */
#define LOADED_NAME ".loaded"

#define STAGED_NAME_BYTES 32

static bool fail(struct mirror_tree *tree, const char *action, const char *name) {
    failure_print(&tree->failure, "cannot %s %s/%s: %s", action, tree->path, name, strerror(errno));
    cli_error("mirror: %s", tree->failure.text);
    return false;
}

static void skip(struct mirror_tree *tree, struct bytes name, const char *reason) {
    const char *text = mirror_manifest_add(&tree->skipped, name, 0)->name;
    if (mirror_manifest_find(&tree->reported, text))
        return;
    (void)fputs("phalanx: mirror: skipped the key ", stderr);
    cli_print_escaped(stderr, bytes_of_text(tree->prefix));
    cli_print_escaped(stderr, name);
    (void)fprintf(stderr, ": %s\n", reason);
}

/* Skips a key that a push may have written, so the host lacks one of the folder's files. */
static void skip_file(struct mirror_tree *tree, struct bytes name, const char *reason) {
    failure_print(&tree->failure, "skipped the key %s%.*s: %s", tree->prefix, (int)name.len,
                  (const char *)name.data, reason);
    tree->has_conflict = true;
    skip(tree, name, reason);
}

static void add(struct mirror_manifest *manifest, const struct mirror_entry *entry) {
    mirror_manifest_add(manifest, bytes_of_text(entry->name), entry->hash);
}

static bool roll_back(struct mirror_tree *tree) {
    return mirror_rollback_end(tree->root, tree->state, false) ||
           fail(tree, "restore the last good files in", "");
}

/* ---- Opening --------------------------------------------------------------------------------- */

bool mirror_tree_open(struct mirror_tree *tree, const char *path, const char *prefix) {
    char *name = tree->state_name;
    *tree = (struct mirror_tree){.path = path, .prefix = prefix, .state = -1};
    int error = mirror_create_directories(path, 0777) ? ENOENT : errno;
    tree->root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (tree->root < 0) {
        errno = errno == ENOENT ? error : errno;
        return fail(tree, "create", "");
    }
    (void)snprintf(name, sizeof tree->state_name, MIRROR_STATE_PREFIX "-%016" PRIx64,
                   mirror_hash(bytes_of_text(prefix)));
    if (mkdirat(tree->root, name, 0700) == 0 || errno == EEXIST)
        tree->state = openat(tree->root, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (tree->state < 0)
        return fail(tree, "create", name);
    if (flock(tree->state, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        cli_error("mirror: another process already mirrors this prefix to %s", path);
        return false;
    }
    if (!mirror_manifest_load(&tree->owned, tree->state, MIRROR_MANIFEST_NAME))
        return fail(tree, "read the manifest in", name);
    return roll_back(tree);
}

void mirror_tree_close(struct mirror_tree *tree) {
    mirror_manifest_clear(&tree->owned);
    mirror_manifest_clear(&tree->reported);
    (void)close(tree->state);
    (void)close(tree->root);
}

bool mirror_tree_is_in_place(const struct mirror_tree *tree) {
    struct stat named, root, state;
    return stat(tree->path, &named) == 0 && fstat(tree->root, &root) == 0 &&
           named.st_ino == root.st_ino && named.st_dev == root.st_dev &&
           fstat(tree->state, &state) == 0 && state.st_nlink > 0;
}

bool mirror_tree_keep_open(struct mirror_tree *tree) {
    if (mirror_tree_is_in_place(tree))
        return true;
    bool exists = access(tree->path, F_OK) == 0;
    struct mirror_tree old = *tree;
    (void)flock(old.state, LOCK_UN); /* the state may have moved to the new directory */
    bool is_open = mirror_tree_open(tree, old.path, old.prefix) &&
                   (exists || file_attributes_keep(tree->root, old.root, ".") ||
                    fail(tree, "set the permissions of", ""));
    mirror_tree_close(&old);
    return is_open;
}

void mirror_tree_state_path(const struct mirror_tree *tree, const char *name,
                            char ret_path[static PATH_MAX]) {
    char *root = realpath(tree->path, NULL);
    (void)snprintf(ret_path, PATH_MAX, "%s/%s/%s", root ? root : tree->path, tree->state_name,
                   name);
    free(root);
}

void mirror_tree_print_state_path(const struct mirror_tree *tree, const char *name) {
    char path[PATH_MAX];
    mirror_tree_state_path(tree, name, path);
    cli_print_shell_word(stderr, bytes_of_text(path));
    (void)putc('\n', stderr);
}

/* ---- Staging --------------------------------------------------------------------------------- */

static const char *staged_name(char memory[STAGED_NAME_BYTES], size_t number) {
    (void)snprintf(memory, STAGED_NAME_BYTES, ".staged-%zu", number);
    return memory;
}

void mirror_tree_begin(struct mirror_tree *tree, bool is_partial) {
    tree->is_partial = is_partial;
    tree->failure.text[0] = '\0';
    tree->plan_hash = tree->written_count = tree->deleted_count = 0;
    if (!is_partial)
        tree->has_slashed_key = tree->has_plain_key = tree->has_conflict = false;
}

/* Drops an earlier change of the file, and notes its entry. */
static void touch(struct mirror_tree *tree, const char *name) {
    const struct mirror_entry *entry = mirror_manifest_find(&tree->wanted, name);
    if (entry)
        mirror_manifest_remove(&tree->wanted, entry);
    entry = mirror_manifest_find(&tree->owned, name);
    if (entry && entry->hash != MIRROR_DIRECTORY)
        mirror_manifest_insert(&tree->touched, entry);
}

static bool stage_file(struct mirror_tree *tree, char *name, struct bytes content) {
    char staged[STAGED_NAME_BYTES];
    struct mirror_entry file = {name, .hash = mirror_hash(content)};
    struct stat old = {0};
    if (!mirror_file_matches(tree->root, name, file.hash, &old) ||
        !mirror_manifest_find(&tree->owned, name))
        file.staged = ++tree->staged_count;
    file.is_new = !S_ISREG(old.st_mode);
    tree->has_conflict |= tree->is_partial && S_ISDIR(old.st_mode);
    mirror_manifest_insert(&tree->wanted, &file);
    return file.staged == 0 ||
           mirror_file_write(tree->state, staged_name(staged, file.staged), content, tree->root,
                             file.is_new ? NULL : name) ||
           fail(tree, "write", name);
}

bool mirror_tree_stage(struct mirror_tree *tree, struct bytes key, const struct bytes *content) {
    char text[PATH_MAX];
    size_t len = strlen(tree->prefix);
    const struct bytes rest = bytes_of(key.data + len, key.len - len);
    bool is_slashed =
        rest.len > 0 && rest.data[0] == '/' && (len == 0 || tree->prefix[len - 1] != '/');
    const struct bytes name = is_slashed ? bytes_of(rest.data + 1, rest.len - 1) : rest;
    if (!mirror_name_is_valid(name)) {
        if (content &&
            memmem(name.data, name.len, MIRROR_STATE_PREFIX, strlen(MIRROR_STATE_PREFIX)))
            skip_file(tree, rest, "names that begin with " MIRROR_STATE_PREFIX " are reserved");
        else if (content)
            skip(tree, rest, "the rest after the prefix is not a valid path inside the directory");
        return true;
    }
    tree->has_slashed_key |= is_slashed;
    tree->has_plain_key |= !is_slashed;
    tree->has_conflict |= tree->has_slashed_key && tree->has_plain_key;
    (void)snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.data);
    if (tree->is_partial)
        touch(tree, text);
    return content == NULL || stage_file(tree, text, *content);
}

/* ---- Planning -------------------------------------------------------------------------------- */

/* For bsearch(): an entry matches if it lies below the directory. */
static int find_below(const void *directory, const void *entry) {
    const char *name = ((const struct mirror_entry *)entry)->name;
    int order = strncmp(directory, name, strlen(directory));
    return order != 0 ? order : '/' - (unsigned char)name[strlen(directory)];
}

static bool is_directory(const struct mirror_tree *tree, const char *name) {
    struct stat info;
    return fstatat(tree->root, name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(info.st_mode);
}

/* A directory without files stays, because a container that mounts it would not see a new one. It
 * is deleted only if a file needs its path, or that of a parent. */
static bool is_displaced(const struct mirror_manifest *wanted, const char *directory) {
    char path[PATH_MAX];
    for (char *end = stpcpy(path, directory); end; end = strrchr(path, '/')) {
        *end = '\0';
        if (mirror_manifest_find(wanted, path))
            return !bsearch(directory, wanted->entries, wanted->count, sizeof *wanted->entries,
                            find_below);
    }
    return false;
}

/* An owned file is deleted, unless the new revision needs it. A name may have several entries, one
 * for each content that the file can have after a crash. */
static bool plan_owned(struct mirror_tree *tree, const struct mirror_entry *entry,
                       bool is_last_of_name) {
    struct stat info = {0};
    if (entry->hash == MIRROR_DIRECTORY) {
        if (is_directory(tree, entry->name))
            add(is_displaced(&tree->wanted, entry->name) ? &tree->stale : &tree->kept, entry);
        return true;
    }
    if (mirror_manifest_find(&tree->wanted, entry->name))
        return true;
    errno = 0;
    if (mirror_file_matches(tree->root, entry->name, entry->hash, &info)) {
        add(&tree->stale, entry);
        tree->deleted_count++;
        tree->plan_hash += mirror_hash(bytes_of_text(entry->name));
    } else if (errno != 0 && errno != ENOENT && errno != ENOTDIR) {
        return fail(tree, "read", entry->name);
    } else if (S_ISREG(info.st_mode) && is_last_of_name &&
               !mirror_manifest_find(&tree->stale, entry->name)) {
        failure_print(&tree->failure,
                      "kept %s/%s: its key is deleted, but another program has changed the file",
                      tree->path, entry->name);
        cli_error("mirror: %s", tree->failure.text);
    }
    return true;
}

static void plan_staged(struct mirror_tree *tree, const struct mirror_entry *file) {
    char path[PATH_MAX];
    mirror_manifest_insert(&tree->added, file);
    tree->plan_hash += mix_fnv(file->hash, bytes_of_text(file->name));
    (void)snprintf(path, sizeof path, "%s", file->name);
    for (char *slash; (slash = strrchr(path, '/'));) {
        *slash = '\0';
        if (!is_directory(tree, path))
            mirror_manifest_insert(&tree->added,
                                   &(struct mirror_entry){path, .hash = MIRROR_DIRECTORY});
    }
}

bool mirror_tree_plan(struct mirror_tree *tree) {
    const struct mirror_manifest *old = tree->is_partial ? &tree->touched : &tree->owned;
    for (size_t i = 0; i < old->count; i++) {
        const struct mirror_entry *entry = &old->entries[i];
        if (!plan_owned(tree, entry,
                        i + 1 == old->count || strcmp(entry->name, entry[1].name) != 0))
            return false;
    }
    for (size_t i = 0; i < tree->wanted.count; i++)
        if (tree->wanted.entries[i].staged != 0)
            plan_staged(tree, &tree->wanted.entries[i]);
    return true;
}

/* ---- Reloads --------------------------------------------------------------------------------- */

bool mirror_tree_was_loaded(const struct mirror_tree *tree, const char *command) {
    uint64_t hash = mirror_hash(bytes_of_text(command));
    struct stat info;
    return mirror_file_matches(tree->state, LOADED_NAME, mirror_hash(bytes_of(&hash, sizeof hash)),
                               &info);
}

void mirror_tree_set_loaded(struct mirror_tree *tree, const char *command) {
    uint64_t hash = mirror_hash(bytes_of_text(command));
    tree->is_loaded = true;
    /* After a failure, the next start only reloads once more. */
    (void)mirror_file_replace(tree->state, LOADED_NAME, bytes_of(&hash, sizeof hash));
}

void mirror_tree_require_reload(struct mirror_tree *tree) {
    tree->is_loaded = false;
    (void)unlinkat(tree->state, LOADED_NAME, 0);
}

static void announce_change(struct mirror_tree *tree) {
    if (!tree->has_changed && !tree->is_trial)
        mirror_tree_require_reload(tree);
    tree->has_changed = true;
}

/* ---- Applying -------------------------------------------------------------------------------- */

/* A directory that is not empty stays. */
static bool prune(struct mirror_tree *tree, const struct mirror_entry *entry, bool syncs) {
    if (entry->hash != MIRROR_DIRECTORY) {
        announce_change(tree);
        return mirror_remove(tree->root, entry->name, 0, syncs) ||
               fail(tree, "delete", entry->name);
    }
    if (!mirror_directory_remove(tree->root, tree->state, entry->name, syncs) &&
        is_directory(tree, entry->name))
        add(&tree->kept, entry);
    return true;
}

/* The reverse order empties a directory before it is deleted. The deletions are durable before the
 * manifest forgets their names, or a power cut could leave a file that nobody owns. */
static bool prune_all(struct mirror_tree *tree) {
    bool syncs_each = tree->stale.count <= MIRROR_SYNCS_MAX;
    for (size_t i = tree->stale.count; i-- > 0;)
        if (!prune(tree, &tree->stale.entries[i], syncs_each))
            return false;
    return syncs_each || syncfs(tree->root) == 0 || fail(tree, "delete files in", "");
}

/* Returns 0 or an errno, which is ENOTDIR if anything else occupies the path. */
static int move_into_place(struct mirror_tree *tree, const struct mirror_entry *file) {
    char staged[STAGED_NAME_BYTES];
    struct stat old;
    const char *leaf = basename(file->name);
    int parent = mirror_parent_create(tree->root, tree->state, file->name), error = ENOTDIR;
    if (parent < 0)
        return errno;
    staged_name(staged, file->staged);
    if (fstatat(parent, leaf, &old, AT_SYMLINK_NOFOLLOW) != 0 || S_ISREG(old.st_mode)) {
        announce_change(tree);
        bool is_ready =
            !file->is_new || mirror_attributes_restore(tree->state, parent, file->name, staged);
        error = is_ready && renameat(tree->state, staged, parent, leaf) == 0 ? 0 : errno;
        tree->written_count++;
    }
    (void)close(parent);
    return error;
}

static bool install(struct mirror_tree *tree, const struct mirror_entry *file) {
    bool is_twin = file > tree->wanted.entries && strcmp(file[-1].name, file->name) == 0;
    errno = is_twin ? ENOTDIR : file->staged != 0 ? move_into_place(tree, file) : 0;
    if (errno == 0)
        add(&tree->kept, file);
    else if (errno == ENOTDIR)
        skip_file(tree, bytes_of_text(file->name),
                  "its path conflicts with another file, directory or link");
    else
        return fail(tree, "replace", file->name);
    return true;
}

static bool save_manifest(struct mirror_tree *tree) {
    return (tree->is_partial
                ? mirror_manifest_append(&tree->added, tree->state, MIRROR_MANIFEST_NAME)
                : mirror_manifest_save(&tree->owned, tree->state, MIRROR_MANIFEST_NAME)) ||
           fail(tree, "write the manifest in", "");
}

static bool own_added(struct mirror_tree *tree) {
    for (size_t i = 0; i < tree->added.count; i++)
        if (tree->is_partial)
            mirror_manifest_insert(&tree->owned, &tree->added.entries[i]);
        else
            add(&tree->owned, &tree->added.entries[i]);
    if (!tree->is_partial)
        mirror_manifest_sort(&tree->owned);
    return tree->added.count == 0 || save_manifest(tree);
}

static bool prepare_rollback(struct mirror_tree *tree) {
    struct mirror_manifest journal = {0};
    for (size_t i = 0; i < tree->added.count; i++) {
        const struct mirror_entry *entry = &tree->added.entries[i];
        uint64_t kind = entry->is_new ? MIRROR_NEW_FILE : MIRROR_OLD_FILE;
        mirror_manifest_add(&journal, bytes_of_text(entry->name),
                            entry->hash == MIRROR_DIRECTORY ? MIRROR_DIRECTORY : kind);
    }
    for (size_t i = 0; i < tree->stale.count; i++)
        if (tree->stale.entries[i].hash != MIRROR_DIRECTORY)
            mirror_manifest_add(&journal, bytes_of_text(tree->stale.entries[i].name),
                                MIRROR_OLD_FILE);
    mirror_manifest_sort(&journal);
    bool is_ready =
        journal.count == 0 || mirror_rollback_prepare(tree->root, tree->state, &journal);
    mirror_manifest_clear(&journal);
    return is_ready || fail(tree, "save the last good files of", "");
}

static bool sync_staged(const struct mirror_tree *tree) {
    char staged[STAGED_NAME_BYTES];
    if (tree->staged_count > MIRROR_SYNCS_MAX)
        return syncfs(tree->state) == 0;
    for (size_t number = 1; number <= tree->staged_count; number++)
        if (!mirror_file_sync(tree->state, staged_name(staged, number)))
            return false;
    return true;
}

/* The reverse order lets a new a/b win over a. */
bool mirror_tree_apply(struct mirror_tree *tree, bool is_trial) {
    const struct mirror_entry *stale = tree->stale.entries;
    /* Before any rename, or a power cut could leave a file without its content. */
    if (!sync_staged(tree))
        return fail(tree, "write", tree->state_name);
    for (size_t i = 0; i < tree->stale.count; i++)
        if (stale[i].hash != MIRROR_DIRECTORY &&
            !mirror_attributes_save(tree->root, tree->state, stale[i].name, false))
            return fail(tree, "delete", stale[i].name);
    tree->is_trial = is_trial;
    bool is_whole = is_trial ? prepare_rollback(tree) : own_added(tree);
    is_whole = is_whole && prune_all(tree);
    for (size_t i = tree->wanted.count; is_whole && i-- > 0;)
        is_whole = install(tree, &tree->wanted.entries[i]);
    return is_whole;
}

/* ---- Ending ---------------------------------------------------------------------------------- */

static void move(struct mirror_manifest *to, struct mirror_manifest *from) {
    mirror_manifest_clear(to);
    mirror_manifest_sort(from);
    *to = *from;
    *from = (struct mirror_manifest){0};
}

bool mirror_tree_accept(struct mirror_tree *tree) {
    if (tree->has_changed)
        mirror_tree_require_reload(tree);
    if (tree->is_trial &&
        !(own_added(tree) && (mirror_rollback_end(tree->root, tree->state, true) ||
                              fail(tree, "write", tree->state_name))))
        return false;
    tree->is_trial = false;
    for (size_t i = 0; i < tree->added.count; i++)
        if (tree->added.entries[i].hash == MIRROR_DIRECTORY &&
            is_directory(tree, tree->added.entries[i].name))
            add(&tree->kept, &tree->added.entries[i]);
    if (!tree->is_partial) {
        move(&tree->owned, &tree->kept);
        move(&tree->reported, &tree->skipped);
        return save_manifest(tree);
    }
    /* On disk, the outdated entries stay until the next full update. */
    for (size_t i = 0; i < tree->touched.count; i++)
        mirror_manifest_remove(&tree->owned, &tree->touched.entries[i]);
    for (size_t i = 0; i < tree->kept.count; i++)
        mirror_manifest_insert(&tree->owned, &tree->kept.entries[i]);
    return true;
}

bool mirror_tree_end(struct mirror_tree *tree) {
    char staged[STAGED_NAME_BYTES];
    struct mirror_manifest *const lists[] = {&tree->touched, &tree->wanted, &tree->skipped,
                                             &tree->added,   &tree->stale,  &tree->kept};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        mirror_manifest_clear(lists[i]);
    for (; tree->staged_count > 0; tree->staged_count--) /* most of them have been moved */
        (void)unlinkat(tree->state, staged_name(staged, tree->staged_count), 0);
    tree->has_changed = false;
    tree->is_trial = tree->is_trial && !roll_back(tree);
    return !tree->is_trial;
}
