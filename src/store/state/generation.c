/* The folders of the states. One state is current, and the log says which. */
#include "os/logger.h"
#include "store/internal.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The prefix of a state's folder that could not be removed. */
#define LEFTOVER "leftover-"

void store__state_name(uint64_t generation, char ret_name[STORE_STATE_NAME_BYTES]) {
    if (generation == 0)
        (void)snprintf(ret_name, STORE_STATE_NAME_BYTES, "state");
    else
        (void)snprintf(ret_name, STORE_STATE_NAME_BYTES, "state.%" PRIu64, generation);
}

/* Accepts only names that store__state_name() makes. */
static bool is_state(const char *name, uint64_t *ret_generation) {
    char made[STORE_STATE_NAME_BYTES];
    *ret_generation = 0;
    if (strncmp(name, "state.", 6) == 0)
        *ret_generation = strtoull(name + 6, NULL, 10);
    store__state_name(*ret_generation, made);
    return strcmp(name, made) == 0;
}

/* The next generation in the directory. False: there are no more; errno is not 0 if reading
 * failed. */
static bool next_state(DIR *listing, uint64_t *ret_generation) {
    struct dirent *entry;
    errno = 0;
    while ((entry = readdir(listing)) != NULL)
        if (is_state(entry->d_name, ret_generation))
            return true;
    return false;
}

/* A folder without a file was never a state: a start that was killed left it. */
static bool has_data(const struct store_directory *directory, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    char file[STORE_STATE_NAME_BYTES + sizeof "/data.mdb"];
    char path[PATH_MAX];
    store__state_name(generation, name);
    (void)snprintf(file, sizeof file, "%s/data.mdb", name);
    return store__directory_join(directory, file, path) == STATUS_OK && store__path_exists(path);
}

enum status store__state_any(const struct store_directory *directory, bool *ret_is_found,
                             uint64_t *ret_generation) {
    DIR *listing = opendir(store__directory_root(directory));
    if (!listing)
        return STATUS_IO;
    *ret_is_found = next_state(listing, ret_generation);
    enum status status = errno == 0 || *ret_is_found ? STATUS_OK : STATUS_IO;
    (void)closedir(listing); /* only read from */
    return status;
}

enum status store__state_exists(const struct store_directory *directory, bool *ret_exists) {
    DIR *listing = opendir(store__directory_root(directory));
    uint64_t generation;
    bool is_found = false;
    if (!listing)
        return STATUS_IO;
    while (!is_found && next_state(listing, &generation))
        is_found = has_data(directory, generation);
    enum status status = errno == 0 || is_found ? STATUS_OK : STATUS_IO;
    (void)closedir(listing); /* only read from */
    *ret_exists = is_found;
    return status;
}

/* NFS and FUSE keep a deleted file under a hidden name while it is open, so its folder cannot be
 * removed yet. The folder is renamed then, because its name would count as a state. */
enum status store__state_remove(const struct store_directory *directory, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    char path[PATH_MAX];
    store__state_name(generation, name);
    enum status status = store__directory_join(directory, name, path);
    if (status != STATUS_OK || store__store_remove(path) == STATUS_OK)
        return status;
    log_warn("cannot remove an unused state yet; the next start or snapshot tries again",
             log_text("folder", name), log_text("reason", strerror(errno)));
    char new_name[sizeof LEFTOVER + STORE_STATE_NAME_BYTES];
    char new_path[PATH_MAX];
    (void)snprintf(new_name, sizeof new_name, LEFTOVER "%s", name);
    status = store__directory_join(directory, new_name, new_path);
    return status == STATUS_OK && rename(path, new_path) != 0 ? STATUS_IO : status;
}

static void remove_leftovers(const struct store_directory *directory, DIR *listing) {
    char path[PATH_MAX];
    uint64_t generation;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (strncmp(entry->d_name, LEFTOVER, strlen(LEFTOVER)) == 0 &&
            is_state(entry->d_name + strlen(LEFTOVER), &generation) &&
            store__directory_join(directory, entry->d_name, path) == STATUS_OK &&
            store__store_remove(path) != STATUS_OK)
            log_warn("cannot remove an unused state; delete this folder to free its space",
                     log_text("folder", entry->d_name), log_text("reason", strerror(errno)));
}

enum status store__state_prepare(const struct store_directory *directory, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    char path[PATH_MAX];
    store__state_name(generation - 1, name);
    enum status status = store__directory_join(directory, name, path);
    if (status == STATUS_OK && store__path_is_missing(path)) {
        status = store__store_make(path);
        if (status == STATUS_OK)
            status = store__parent_sync(path);
    }
    return status == STATUS_OK ? store__state_remove(directory, generation) : status;
}

/* Of two later states, the second may be unfinished. */
enum status store__state_current(const struct store_directory *directory, uint64_t named,
                                 uint64_t *ret_generation) {
    DIR *listing = opendir(store__directory_root(directory));
    uint64_t current = UINT64_MAX;
    uint64_t found;
    if (!listing)
        return STATUS_IO;
    while (next_state(listing, &found))
        if (found == named || (found > named && has_data(directory, found)))
            current = least(current, found);
    enum status status = errno == 0 ? STATUS_OK : STATUS_IO;
    (void)closedir(listing); /* only read from */
    *ret_generation = current == UINT64_MAX ? named : current;
    return status;
}

/* Removing folders while listing them is safe: each was just seen, and the next start removes any
 * that the listing missed. A state that stays only takes space, as it does after a crash. */
enum status store__state_remove_others(struct store_directory *directory, uint64_t generation,
                                       bool *ret_has_removed) {
    DIR *listing = opendir(store__directory_root(directory));
    uint64_t other;
    bool has_removed = false;
    enum status status = STATUS_OK;
    if (!listing)
        return STATUS_IO;
    remove_leftovers(directory, listing);
    rewinddir(listing);
    while (next_state(listing, &other))
        if (other != generation)
            has_removed |= store__state_remove(directory, other) == STATUS_OK;
    (void)closedir(listing); /* only read from */
    if (has_removed)
        status = store__directory_sync(store__directory_root(directory));
    *ret_has_removed = has_removed;
    return status;
}
