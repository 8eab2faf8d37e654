/* Sets aside the data of a directory. A crash at any step leaves either the old node, or a
 * directory that refuses to start, or a blank node:
 *
 *     1  create aside-N.part/ and sync; from here on no start uses the directory
 *     2  move log/ and every state into it, one by one, and sync
 *     3  rename aside-N.part to aside-N and sync; the directory is blank */
#include "store/internal.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FOLDER_MODE 0750
#define PREFIX "aside-"
#define UNFINISHED ".part"

/* The folders of earlier calls in the directory. */
struct asides {
    uint64_t newest;     /* number; 0: none */
    uint64_t unfinished; /* number; 0: none */
};

/* The names of the folder, before and after step 3. */
struct aside {
    struct store_directory *directory;
    char name[STORE_ASIDE_NAME_BYTES];
    char part[STORE_ASIDE_NAME_BYTES];
    char part_path[PATH_MAX];
};

static void name_of(uint64_t number, const char *ending, char ret_name[STORE_ASIDE_NAME_BYTES]) {
    (void)snprintf(ret_name, STORE_ASIDE_NAME_BYTES, PREFIX "%" PRIu64 "%s", number, ending);
}

static enum status failed(struct store_directory *directory, const char *what, const char *name) {
    bool is_full = errno == ENOSPC || errno == EDQUOT;
    return store__directory_problem(directory, is_full ? STATUS_DISK_FULL : STATUS_IO,
                                    "setting aside: cannot %s %s: %s", what, name, strerror(errno));
}

/* ---- What is there ------------------------------------------------------------------------- */

static bool is_name_of(uint64_t number, const char *ending, const char *name) {
    char made[STORE_ASIDE_NAME_BYTES];
    name_of(number, ending, made);
    return strcmp(name, made) == 0;
}

/* Accepts only names that name_of() makes. */
static void note(struct asides *asides, const char *name) {
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0)
        return;
    uint64_t number = strtoull(name + strlen(PREFIX), NULL, 10);
    bool is_unfinished = is_name_of(number, UNFINISHED, name);
    if (!is_unfinished && !is_name_of(number, "", name))
        return;
    if (is_unfinished)
        asides->unfinished = number;
    if (number > asides->newest)
        asides->newest = number;
}

static enum status find_asides(struct store_directory *directory, struct asides *ret_asides) {
    DIR *listing = opendir(store__directory_root(directory));
    struct dirent *entry;
    *ret_asides = (struct asides){0};
    if (!listing)
        return failed(directory, "list", store_directory_path(directory));
    errno = 0;
    while ((entry = readdir(listing)) != NULL)
        note(ret_asides, entry->d_name);
    enum status status =
        errno == 0 ? STATUS_OK : failed(directory, "list", store_directory_path(directory));
    (void)closedir(listing); /* only read from */
    return status;
}

static bool has_log(const struct store_directory *directory) {
    char path[PATH_MAX];
    return store__directory_join(directory, "log", path) == STATUS_OK && store__path_exists(path);
}

static enum status find_state(struct store_directory *directory, bool *ret_is_found,
                              char ret_name[STORE_STATE_NAME_BYTES]) {
    uint64_t generation = 0;
    enum status status = store__state_any(directory, ret_is_found, &generation);
    store__state_name(generation, ret_name);
    return status == STATUS_OK ? status
                               : failed(directory, "list", store_directory_path(directory));
}

enum status store__aside_check(struct store_directory *directory) {
    struct asides asides;
    enum status status = find_asides(directory, &asides);
    if (status == STATUS_OK && asides.unfinished != 0)
        return store__directory_problem(
            directory, STATUS_BUSY,
            "setting aside the directory's contents was interrupted, and part of them is in " PREFIX
            "%" PRIu64 UNFINISHED ": start with --rejoin again",
            asides.unfinished);
    return status;
}

/* ---- The steps ----------------------------------------------------------------------------- */

static enum status sync_directory(struct store_directory *directory) {
    enum status status = store__directory_sync(store__directory_root(directory));
    return status == STATUS_OK ? status
                               : failed(directory, "sync", store_directory_path(directory));
}

static enum status aside_init(struct store_directory *directory, uint64_t number,
                              struct aside *ret_aside) {
    ret_aside->directory = directory;
    name_of(number, "", ret_aside->name);
    name_of(number, UNFINISHED, ret_aside->part);
    return store__directory_join(directory, ret_aside->part, ret_aside->part_path);
}

/* Step 1. If the folder exists, an earlier attempt was interrupted, perhaps before its sync. */
static enum status make_part(const struct aside *aside) {
    if (mkdir(aside->part_path, FOLDER_MODE) != 0 && errno != EEXIST)
        return failed(aside->directory, "make", aside->part);
    return sync_directory(aside->directory);
}

static enum status move(struct store_directory *directory, const char *from, const char *to) {
    char old_path[PATH_MAX];
    char new_path[PATH_MAX];
    enum status status = store__directory_join(directory, from, old_path);
    if (status == STATUS_OK)
        status = store__directory_join(directory, to, new_path);
    if (status == STATUS_OK && rename(old_path, new_path) != 0)
        return failed(directory, "move", from);
    return status;
}

static enum status move_in(const struct aside *aside, const char *name) {
    char to[STORE_ASIDE_NAME_BYTES + STORE_STATE_NAME_BYTES];
    (void)snprintf(to, sizeof to, "%s/%s", aside->part, name);
    return move(aside->directory, name, to);
}

static enum status move_states(const struct aside *aside) {
    char name[STORE_STATE_NAME_BYTES];
    bool is_found = true;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && is_found) {
        status = find_state(aside->directory, &is_found, name);
        if (status == STATUS_OK && is_found)
            status = move_in(aside, name);
    }
    return status;
}

/* Step 2: sync the new folder before the old one. */
static enum status move_all(const struct aside *aside) {
    enum status status = has_log(aside->directory) ? move_in(aside, "log") : STATUS_OK;
    if (status == STATUS_OK)
        status = move_states(aside);
    if (status != STATUS_OK)
        return status;
    if (store__directory_sync(aside->part_path) != STATUS_OK)
        return failed(aside->directory, "sync", aside->part);
    return sync_directory(aside->directory);
}

/* Step 3. */
static enum status finish(const struct aside *aside) {
    enum status status = move(aside->directory, aside->part, aside->name);
    return status == STATUS_OK ? sync_directory(aside->directory) : status;
}

static enum status set_aside(struct store_directory *directory, uint64_t number,
                             char ret_name[STORE_ASIDE_NAME_BYTES]) {
    struct aside aside;
    enum status status = aside_init(directory, number, &aside);
    if (status == STATUS_OK)
        status = make_part(&aside);
    if (status == STATUS_OK)
        status = move_all(&aside);
    if (status == STATUS_OK)
        status = finish(&aside);
    if (status == STATUS_OK)
        memcpy(ret_name, aside.name, sizeof aside.name);
    return status;
}

enum status store_directory_set_aside(struct store_directory *directory,
                                      char ret_name[STORE_ASIDE_NAME_BYTES]) {
    char state[STORE_STATE_NAME_BYTES];
    struct asides asides;
    bool has_state;
    enum status status = find_asides(directory, &asides);
    if (status == STATUS_OK)
        status = find_state(directory, &has_state, state);
    if (status != STATUS_OK)
        return status;
    if (asides.unfinished != 0)
        return set_aside(directory, asides.unfinished, ret_name);
    if (has_state || has_log(directory))
        return set_aside(directory, asides.newest + 1, ret_name);
    ret_name[0] = '\0';
    return STATUS_OK;
}
