#include "store/state/build.h"

#include <stdlib.h>

struct store_install {
    struct store_directory *directory;
    uint64_t generation;
    struct store_build build;
    bool is_finished;
};

/* Once the log names the new state, that state must open, also on a full disk. */
static enum status create_journal(const char *folder) {
    struct store_journal journal;
    enum status status = store__journal_open(folder, 0, &journal);
    if (status == STATUS_OK)
        store__journal_close(&journal);
    return status;
}

enum status store_install_new(struct store_directory *directory, uint64_t generation,
                              struct store_install **ret_install) {
    CHECK(generation > 0);
    char name[STORE_STATE_NAME_BYTES];
    char path[PATH_MAX];
    store__state_name(generation, name);
    struct store_install *install = calloc(1, sizeof *install);
    if (!install)
        return STATUS_NO_MEMORY;
    install->directory = directory;
    install->generation = generation;
    enum status status = store__state_prepare(directory, generation);
    if (status == STATUS_OK)
        status = store__build_init(&install->build, directory, name);
    if (status == STATUS_OK)
        status = store__directory_join(directory, name, path);
    if (status == STATUS_OK)
        status = store__draft_keep_sums(install->build.draft, path);
    if (status == STATUS_OK)
        status = create_journal(path);
    if (status == STATUS_OK)
        *ret_install = install;
    else
        store_install_free(install);
    return status;
}

enum status store_install_write(struct store_install *install, struct bytes chunk) {
    return store__stream_write(install->build.stream, chunk);
}

enum status store_install_finish(struct store_install *install,
                                 struct store_snapshot_info *ret_info) {
    const struct store_snapshot_info *info = store__stream_info(install->build.stream);
    struct kv_machine *converted = store__draft_machine(install->build.draft);
    enum status status = store__stream_finish(install->build.stream);
    if (status == STATUS_OK)
        status = store__draft_finish(install->build.draft,
                                     converted ? kv_machine_meta(converted) : &info->meta);
    if (status != STATUS_OK)
        return status;
    install->is_finished = true;
    *ret_info = *info;
    store__build_close(&install->build);
    return STATUS_OK;
}

void store_install_free(struct store_install *install) {
    if (!install)
        return;
    store__build_close(&install->build);
    if (!install->is_finished) /* if this fails, the next start or attempt removes it */
        (void)store__state_remove(install->directory, install->generation);
    free(install);
}
