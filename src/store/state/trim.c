/* Makes space for a new state beside one that is about to be set aside. The old state keeps all its
 * records, and a server that opens it again allocates its reserves anew. */
#include "base/excess.h"
#include "store/internal.h"
#include "store/state/fragmentation.h"

#include <stdio.h>
#include <sys/stat.h>

struct old_state {
    struct store_state *state; /* only its environment and its journal are open */
    bool needs_journal;        /* a crash has interrupted a flush */
};

static enum status open_files(struct store_directory *directory, const char *name,
                              struct old_state *old) {
    const struct store_env_options options = {0};
    struct store_reader reader;
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, name, path);
    if (status == STATUS_OK)
        status = store__env_open(directory, name, &options, &old->state->env);
    if (status == STATUS_OK)
        status = store__journal_open(path, 0, &old->state->journal);
    if (status == STATUS_OK)
        status = store__reader_open(old->state->env, &reader);
    if (status != STATUS_OK)
        return status;
    status = store__state_is_mixed(&reader, &old->needs_journal);
    store__reader_close(&reader);
    return status;
}

static bool is_space_short(const struct store_directory *directory, const char *name) {
    char file[STORE_STATE_NAME_BYTES + sizeof "/data.mdb"];
    char path[PATH_MAX];
    struct stat info;
    uint64_t free_bytes, total_bytes;
    (void)snprintf(file, sizeof file, "%s/data.mdb", name);
    return store__directory_join(directory, file, path) == STATUS_OK && stat(path, &info) == 0 &&
           store_directory_space(directory, &free_bytes, &total_bytes) &&
           free_bytes < 2 * (uint64_t)info.st_size;
}

/* Opening reads the whole file, so it is skipped on a disk with plenty of space. The caller closes
 * the state in any case. */
static bool open_if_short(struct store_directory *directory, struct old_state *old) {
    char name[STORE_STATE_NAME_BYTES];
    uint64_t generation;
    bool is_found;
    if (store__state_any(directory, &is_found, &generation) != STATUS_OK || !is_found)
        return false;
    store__state_name(generation, name);
    if (is_space_short(directory, name))
        old->state = store__state_new();
    return old->state && open_files(directory, name, old) == STATUS_OK;
}

uint64_t store_directory_missing_bytes(struct store_directory *directory, uint64_t reserve_bytes) {
    struct old_state old = {0};
    uint64_t missing = 0;
    if (open_if_short(directory, &old)) {
        uint64_t used = store__env_live_bytes(old.state->env);
        uint64_t copy = excess(used, store__fragmented_bytes(old.state));
        missing = excess(used + copy + reserve_bytes, store__env_disk_bytes(old.state->env));
    }
    store_state_close(old.state);
    return missing;
}

void store_directory_trim(struct store_directory *directory) {
    struct old_state old = {0};
    if (open_if_short(directory, &old) && store__env_lend_space(old.state->env, 0) == STATUS_OK &&
        !old.needs_journal)
        store__journal_trim(&old.state->journal);
    store_state_close(old.state);
}
