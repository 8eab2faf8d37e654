#include "sim/store.h"

#include "sim/folders.h"
#include "store/restart.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define CLUSTER_ID 1

/* What the server's default leaves for votes and single entries matters less than its being
 * there. */
#define RESERVE_BYTES (256 * KIB)

/* Memory, where the machine has enough of it in a folder. A container's /dev/shm has only 64 MB. */
static const char *memory_folder(void) {
    struct statvfs shm;
    bool is_usable = access("/dev/shm", W_OK) == 0 && statvfs("/dev/shm", &shm) == 0 &&
                     (uint64_t)shm.f_blocks * shm.f_frsize >= 512 * MIB;
    return is_usable ? "/dev/shm" : "/tmp";
}

/* ---- Life ------------------------------------------------------------------------------------ */

static void path_of(size_t number, char *path, size_t capacity) {
    CHECK(snprintf(path, capacity, "%s/phalanx-sim.%d.%zu", memory_folder(), (int)getpid(),
                   number) < (int)capacity);
}

void sim_stores_remove(size_t end) {
    char path[SIM_PATH_BYTES];
    sim_files_use(NULL); /* the run may have ended in the middle of a call */
    for (size_t number = 0; number < end; number++) {
        path_of(number, path, sizeof path);
        sim_path_remove(path);
    }
}

/* What a process left that was killed, or stopped by a debugger. */
static void remove_left_over(void) {
    DIR *listing = opendir(memory_folder());
    const struct dirent *entry;
    char path[SIM_PATH_BYTES];
    int pid;
    while (listing && (entry = readdir(listing)) != NULL) {
        bool is_ours = sscanf(entry->d_name, "phalanx-sim.%d.", &pid) == 1;
        if (!is_ours || kill(pid, 0) == 0 || errno != ESRCH)
            continue;
        CHECK(snprintf(path, sizeof path, "%s/%s", memory_folder(), entry->d_name) <
              SIM_PATH_BYTES);
        sim_path_remove(path);
    }
    if (listing)
        (void)closedir(listing);
}

void sim_store_new(struct sim_store *store, size_t number, uint64_t seed) {
    static bool is_tidy;
    if (!is_tidy)
        remove_left_over();
    is_tidy = true;
    *store = (struct sim_store){0};
    path_of(number, store->path, sizeof store->path);
    sim_path_remove(store->path);
    sim_files_open(&store->files, store->path, seed);
}

void sim_store_free(struct sim_store *store) {
    sim_store_close(store);
    sim_files_close(&store->files);
    sim_path_remove(store->path);
}

enum status sim_store_open(struct sim_store *store, raft_id id,
                           struct store_log_summary *ret_summary) {
    struct store_log_options options = {.default_name = "node", .reserve_bytes = RESERVE_BYTES};
    CHECK(!store->log);
    sim_files_use(&store->files);
    enum status status = store_directory_open(store->path, &store->directory);
    if (status == STATUS_OK)
        status = store_log_open(store->directory, &options, &store->log, ret_summary);
    if (status == STATUS_OK)
        status = store_log_start(store->log);
    sim_files_use(NULL);
    ret_summary->identity.id = id;
    return status;
}

void sim_store_close(struct sim_store *store) {
    sim_files_use(&store->files);
    store_state_close(store->state);
    store_log_close(store->log);
    store_directory_close(store->directory);
    sim_files_use(NULL);
    store->state = NULL;
    store->log = NULL;
    store->directory = NULL;
}

const char *sim_store_problem(const struct sim_store *store) {
    return store->directory ? store_directory_problem(store->directory) : "no directory";
}

void sim_store_copy(struct sim_store *copy, size_t number, const struct sim_store *store) {
    CHECK(!store->log);
    sim_store_new(copy, number, sim_mix(store->files.random.state, number));
    sim_path_copy(store->path, copy->path);
    sim_names_sync_all(&copy->files.names);
}

/* All that was written is taken for synced: a list's head must not move. */
void sim_store_moved(struct sim_store *store) {
    CHECK(!store->log);
    TAILQ_INIT(&store->files.unsynced);
}

/* ---- The store's own functions --------------------------------------------------------------- */

enum status sim_store_write(struct sim_store *store, const struct kv_log_batch *const *batches,
                            size_t count) {
    sim_files_use(&store->files);
    enum status status = store_log_write(store->log, batches, count);
    sim_files_use(NULL);
    return status;
}

void sim_store_publish_commit(struct sim_store *store) {
    sim_files_use(&store->files);
    store_log_commit_publish(store->log);
    sim_files_use(NULL);
}

enum status sim_store_found(struct sim_store *store,
                            const struct raft_configuration *configuration) {
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    size_t len = raft_configuration_encode(configuration, payload, sizeof payload);
    sim_files_use(&store->files);
    enum status status = store_log_found(store->log, CLUSTER_ID, bytes_of(payload, len));
    sim_files_use(NULL);
    return status;
}

enum status sim_store_join(struct sim_store *store) {
    sim_files_use(&store->files);
    enum status status = store_log_join(store->log, CLUSTER_ID);
    sim_files_use(NULL);
    return status;
}

enum status sim_store_cut(struct sim_store *store, raft_index through, raft_index *ret_first) {
    sim_files_use(&store->files);
    enum status status = store_log_cut(store->log, through, ret_first);
    sim_files_use(NULL);
    return status;
}

enum status sim_store_install(struct sim_store *store, const struct store_log_install *install,
                              struct store_log_installed *ret_installed) {
    sim_files_use(&store->files);
    enum status status = store_log_install(store->log, install, ret_installed);
    sim_files_use(NULL);
    return status;
}

enum status sim_store_declare(struct sim_store *store, const struct kv_identity *identity,
                              uint64_t timeout_ms, uint64_t *ret_declared_ms) {
    sim_files_use(&store->files);
    enum status status = restart_declare(store->log, identity, timeout_ms, ret_declared_ms);
    sim_files_use(NULL);
    return status;
}

/* ---- The state ------------------------------------------------------------------------------- */

/* Slices of one page: most flushes take several transactions, behind a journal. Each slice then has
 * one record. Where a longer one ends depends on where LMDB's pages lie in memory, so that a replay
 * would not be the same. */
enum status sim_store_open_state(struct sim_store *store, uint64_t generation,
                                 struct kv_meta *ret_meta) {
    struct store_state_options options = {.slice_bytes = 4 * KIB};
    sim_files_use(&store->files);
    store_state_close(store->state);
    store->state = NULL;
    enum status status =
        store_state_open(store->directory, generation, &options, &store->state, ret_meta);
    sim_files_use(NULL);
    return status;
}

enum status sim_store_flush(struct sim_store *store, const struct kv_flush *flush,
                            bool *ret_is_done) {
    sim_files_use(&store->files);
    enum status status = store_state_flush(store->state, flush, ret_is_done);
    sim_files_use(NULL);
    return status;
}

bool sim_store_is_sound(struct sim_store *store) {
    struct store_scrub scrub = {0};
    enum status status = STATUS_OK;
    while (scrub.walks == 0 && status == STATUS_OK)
        status = store_state_scrub(store->state, &scrub, 1000);
    return status == STATUS_OK && scrub.mismatches == 0;
}

void sim_store_forget_state(struct sim_store *store) {
    char path[SIM_PATH_BYTES];
    CHECK(!store->log && snprintf(path, sizeof path, "%s/state", store->path) < SIM_PATH_BYTES);
    sim_path_remove(path);
}

/* ---- Snapshots ------------------------------------------------------------------------------- */

static enum status take_chunk(void *context, struct bytes chunk) {
    struct sim_saved *stream = context;
    uint8_t *data = realloc(stream->data, stream->len + chunk.len);
    CHECK(data);
    memcpy(data + stream->len, chunk.data, chunk.len);
    stream->data = data;
    stream->len += chunk.len;
    return STATUS_OK;
}

enum status sim_store_save(struct sim_store *store, struct sim_saved *stream) {
    *stream = (struct sim_saved){0};
    return store_snapshot_save(store->state, CLUSTER_ID, 0, take_chunk, stream);
}

enum status sim_store_build(struct sim_store *store, uint64_t generation,
                            const struct sim_saved *stream) {
    struct store_install *install;
    struct store_snapshot_info info;
    sim_files_use(&store->files);
    enum status status = store_install_new(store->directory, generation, &install);
    if (status == STATUS_OK) {
        status = store_install_write(install, bytes_of(stream->data, stream->len));
        if (status == STATUS_OK)
            status = store_install_finish(install, &info);
        store_install_free(install);
    }
    sim_files_use(NULL);
    return status;
}

/* ---- Damage ---------------------------------------------------------------------------------- */

/* The newest segment: names of one length, which count up. */
static void take_newest(void *newest, const char *path) {
    const char *end = strstr(path, ".seg");
    if (end && strcmp(path, newest) > 0)
        memcpy(newest, path, strlen(path) + 1);
}

/* Behind the last byte that is not zero, rounded up. */
static uint64_t end_of_bytes(int fd) {
    static uint8_t page[4096], zeros[4096];
    struct stat info;
    CHECK(fstat(fd, &info) == 0);
    off_t end = info.st_size;
    while (end > (off_t)sizeof page) {
        ssize_t len = pread(fd, page, sizeof page, end - (off_t)sizeof page);
        if (len != (ssize_t)sizeof page || memcmp(page, zeros, sizeof page) != 0)
            break;
        end -= (off_t)sizeof page;
    }
    return (uint64_t)end;
}

void sim_store_rot(struct sim_store *store, uint64_t pick) {
    char log[SIM_PATH_BYTES], newest[SIM_PATH_BYTES] = "";
    uint8_t byte;
    CHECK(snprintf(log, sizeof log, "%s/log", store->path) < SIM_PATH_BYTES);
    sim_folder_each(log, take_newest, newest);
    int fd = open(newest, O_RDWR | O_CLOEXEC);
    CHECK(fd >= 0);
    off_t at = (off_t)((pick >> 3) % end_of_bytes(fd));
    CHECK(pread(fd, &byte, 1, at) == 1);
    byte ^= (uint8_t)(1 << pick % 8);
    CHECK(pwrite(fd, &byte, 1, at) == 1);
    (void)close(fd);
}
