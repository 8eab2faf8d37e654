#include "sim/names.h"

#include "base/check.h"
#include "sim/folders.h"
#include "sim/random.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct sim_name {
    char *path;
    bool is_folder;
    ino_t file;
    int fd; /* keeps the contents of a file that is removed or replaced */
};

static void link_of(int fd, char ret_link[static SIM_PATH_BYTES]) {
    (void)snprintf(ret_link, SIM_PATH_BYTES, "/proc/self/fd/%d", fd); /* it fits */
}

static bool is_below(const char *path, const char *folder) {
    size_t len = strlen(folder);
    return strncmp(path, folder, len) == 0 && path[len] == '/';
}

static bool is_entry_of(const char *path, const char *folder) {
    return is_below(path, folder) && !strchr(path + strlen(folder) + 1, '/');
}

/* ---- The durable names ----------------------------------------------------------------------- */

static bool is_durable(const struct sim_names *names, const char *path) {
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->durable[i].path, path) == 0)
            return true;
    return false;
}

static bool is_unchanged(const struct sim_name *name) {
    struct stat info;
    return lstat(name->path, &info) == 0 && (name->is_folder || info.st_ino == name->file);
}

static void add(void *context, const char *path) {
    struct sim_names *names = context;
    struct stat info;
    if (is_durable(names, path) || lstat(path, &info) != 0 || S_ISLNK(info.st_mode))
        return;
    const struct sim_name name = {.path = strdup(path),
                                  .is_folder = S_ISDIR(info.st_mode),
                                  .file = info.st_ino,
                                  .fd = open(path, O_PATH | O_CLOEXEC)};
    struct sim_name *grown = reallocarray(names->durable, names->count + 1, sizeof name);
    CHECK(name.path && name.fd >= 0 && grown);
    names->durable = grown;
    names->durable[names->count++] = name;
}

static void add_tree(void *names, const char *path) {
    add(names, path);
    sim_folder_each(path, add_tree, names);
}

static void drop_tree(struct sim_names *names, const char *path) {
    char *top = strdup(path); /* `path` may belong to a name that is dropped */
    size_t kept = 0;
    CHECK(top);
    for (size_t i = 0; i < names->count; i++) {
        const struct sim_name name = names->durable[i];
        if (strcmp(name.path, top) != 0 && !is_below(name.path, top)) {
            names->durable[kept++] = name;
            continue;
        }
        (void)close(name.fd); /* nothing was written to it */
        free(name.path);
    }
    names->count = kept;
    free(top);
}

void sim_names_open(struct sim_names *names, const char *root) {
    const char *last = strrchr(root, '/');
    char *parent = strndup(root, (size_t)(last - root));
    char *resolved = parent ? realpath(parent, NULL) : NULL; /* as /proc will show it */
    *names = (struct sim_names){0};
    CHECK(resolved && asprintf(&names->root, "%s%s", resolved, last) > 0);
    free(resolved);
    free(parent);
}

void sim_names_close(struct sim_names *names) {
    drop_tree(names, names->root);
    free(names->durable);
    free(names->root);
    *names = (struct sim_names){0};
}

/* ---- Syncs ----------------------------------------------------------------------------------- */

static const char *find_changed_entry(const struct sim_names *names, const char *folder) {
    for (size_t i = 0; i < names->count; i++)
        if (is_entry_of(names->durable[i].path, folder) && !is_unchanged(&names->durable[i]))
            return names->durable[i].path;
    return NULL;
}

void sim_names_sync(struct sim_names *names, int fd) {
    char link[SIM_PATH_BYTES], folder[SIM_PATH_BYTES] = "";
    const char *changed;
    link_of(fd, link);
    CHECK(readlink(link, folder, sizeof folder - 1) > 0);
    while ((changed = find_changed_entry(names, folder)) != NULL)
        drop_tree(names, changed);
    if (is_entry_of(names->root, folder))
        add(names, names->root); /* the other entries belong to other nodes */
    else if (strcmp(folder, names->root) == 0 || is_below(folder, names->root))
        sim_folder_each(folder, add, names);
}

void sim_names_sync_all(struct sim_names *names) {
    drop_tree(names, names->root);
    add_tree(names, names->root);
}

/* ---- Power loss ------------------------------------------------------------------------------ */

struct loss {
    const struct sim_names *names;
    bool loses_all;
    uint64_t salt;
};

/* The choice depends on neither the root's path nor the order of listings, so a seed replays. */
static bool is_undone(const struct loss *loss, const char *path) {
    uint64_t hash = loss->salt;
    for (const char *at = path + strlen(loss->names->root); *at != '\0'; at++)
        hash = sim_mix(hash, (uint8_t)*at);
    return loss->loses_all || hash % 2 == 0;
}

static void bring_back(const struct sim_name *name) {
    char link[SIM_PATH_BYTES];
    link_of(name->fd, link);
    sim_path_remove(name->path);
    if (name->is_folder)
        CHECK(mkdir(name->path, 0700) == 0);
    else
        sim_path_copy(link, name->path);
}

static void undo_changes(void *context, const char *path) {
    const struct loss *loss = context;
    if (!is_durable(loss->names, path) && is_undone(loss, path)) {
        sim_path_remove(path);
        return;
    }
    for (size_t i = 0; i < loss->names->count; i++) {
        const struct sim_name *name = &loss->names->durable[i];
        if (is_entry_of(name->path, path) && !is_unchanged(name) && is_undone(loss, name->path))
            bring_back(name);
    }
    sim_folder_each(path, undo_changes, context);
}

void sim_names_lose_power(struct sim_names *names, bool loses_all, uint64_t salt) {
    undo_changes(&(struct loss){names, loses_all, salt}, names->root);
    sim_names_sync_all(names);
}
