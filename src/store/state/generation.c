/* The folders of the states. One state is current, and the log says which. */
#include "store/internal.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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

enum status store__state_remove(const struct store_directory *directory, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    char path[PATH_MAX];
    store__state_name(generation, name);
    enum status status = store__directory_join(directory, name, path);
    return status == STATUS_OK ? store__store_remove(path) : status;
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
 * that the listing missed. */
enum status store__state_remove_others(struct store_directory *directory, uint64_t generation,
                                       bool *ret_has_removed) {
    DIR *listing = opendir(store__directory_root(directory));
    uint64_t other;
    bool has_removed = false;
    enum status status = STATUS_OK;
    if (!listing)
        return STATUS_IO;
    while (status == STATUS_OK && next_state(listing, &other))
        if (other != generation) {
            status = store__state_remove(directory, other);
            has_removed = true;
        }
    (void)closedir(listing); /* only read from */
    if (status == STATUS_OK && has_removed)
        status = store__directory_sync(store__directory_root(directory));
    *ret_has_removed = has_removed;
    return status;
}
