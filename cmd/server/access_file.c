#include "server/access_file.h"

#include "auth/access.h"
#include "base/mix.h"
#include "base/wire.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/mapped_file.h"
#include "os/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME "access"
#define NEW_NAME "access.new"

constexpr uint8_t FORMAT = 1;
constexpr size_t HASH_BYTES = sizeof(uint64_t);
constexpr size_t HEAD_BYTES = HASH_BYTES + sizeof FORMAT + sizeof(uint64_t) + 1;

/* How soon a new row is saved, and how soon a later read of a known one. */
constexpr uint64_t NEW_MS = 1000;
constexpr uint64_t LATER_MS = 60'000;

struct access_file {
    struct worker worker;
    const struct auth *auth;
    int directory;        /* stays this node's, even if another directory takes its path */
    uint64_t start_nonce; /* names this process */
    bool is_kept;         /* the file exists, or authentication was enabled */
};

/* ---- Loading --------------------------------------------------------------------------------- */

/* Every release counts its starts in the log. So the nonce also reveals a run of a release without
 * this file, and a data directory that was restored or set aside. */
static bool is_previous_start(struct store_log *log, const struct kv_identity *identity,
                              uint64_t nonce) {
    uint64_t previous;
    return store_log_start_nonce(log, identity->start_counter - 1, &previous) == STATUS_OK &&
           previous == nonce;
}

/* Returns whether the file exists. */
static bool load(const char *data_dir, struct store_log *log, const struct kv_identity *identity) {
    char path[PATH_MAX];
    struct mapped_file file = {};
    (void)snprintf(path, sizeof path, "%s/" NAME, data_dir);
    const enum status status = mapped_file_open(path, &file);
    const bool is_read = status == STATUS_OK && mapped_file_load(&file);
    struct wire_reader r = wire_reader_of(is_read ? file.bytes : (struct bytes){});
    const uint64_t hash = wire_get_u64(&r);
    r.has_failed |= hash != mix_fnv(MIX_FNV_BASIS, bytes_of(r.data, r.len));
    r.has_failed |= wire_get_u8(&r) != FORMAT;
    const uint64_t nonce = wire_get_u64(&r);
    enum auth_access_source source = wire_get_u8(&r) ? AUTH_ACCESS_CLOSED : AUTH_ACCESS_CRASHED;
    if (r.has_failed || !is_previous_start(log, identity, nonce))
        source = AUTH_ACCESS_OUTDATED;
    if (r.has_failed && status != STATUS_NOT_FOUND)
        log_warn("cannot read the file access in the data directory, so the record of reads starts "
                 "again");
    auth_access_load(wire_get(&r, r.len), source);
    mapped_file_close(&file);
    return status != STATUS_NOT_FOUND;
}

/* ---- Saving ---------------------------------------------------------------------------------- */

/* The directory is not synced: after a power cut, an older file shows as a crash or as a gap. */
static bool replace(int directory, struct bytes content) {
    const int fd =
        openat(directory, NEW_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return false;
    errno = ENOSPC; /* a short write sets none */
    const bool is_replaced = write(fd, content.data, content.len) == (ssize_t)content.len &&
                             fdatasync(fd) == 0 &&
                             renameat(directory, NEW_NAME, directory, NAME) == 0;
    const int error = errno;
    (void)close(fd); /* it was synced, or is dropped */
    if (!is_replaced)
        (void)unlinkat(directory, NEW_NAME, 0); /* it only takes space */
    errno = error;
    return is_replaced;
}

static bool save(const struct access_file *file, bool is_closed) {
    size_t len;
    uint8_t *data = auth_access_encode(HEAD_BYTES, &len);
    struct wire_writer w = wire_writer_of(data + HASH_BYTES, HEAD_BYTES - HASH_BYTES);
    wire_put_u8(&w, FORMAT);
    wire_put_u64(&w, file->start_nonce);
    wire_put_u8(&w, is_closed);
    w = wire_writer_of(data, HASH_BYTES);
    wire_put_u64(&w, mix_fnv(MIX_FNV_BASIS, bytes_of(data + HASH_BYTES, len - HASH_BYTES)));
    const bool is_saved = replace(file->directory, bytes_of(data, len));
    if (!is_saved)
        log_every(LATER_MS, LOG_LEVEL_WARN, "cannot write the file access in the data directory",
                  log_errno("error", errno));
    free(data);
    return is_saved;
}

static void *run(void *context) {
    struct access_file *file = context;
    uint64_t due_at_ms = UINT64_MAX;
    do {
        const enum auth_access_news news = auth_access_take_news();
        const uint64_t now_ms = clock_ms();
        if (news != AUTH_ACCESS_SAME)
            due_at_ms = least(due_at_ms, news == AUTH_ACCESS_NEW ? now_ms : now_ms + LATER_MS);
        file->is_kept |= auth_is_enabled(file->auth);
        if (file->is_kept && now_ms >= due_at_ms && save(file, false))
            due_at_ms = UINT64_MAX;
    } while (worker_sleep(&file->worker, NEW_MS));
    return nullptr;
}

struct access_file *access_file_new(const char *data_dir, struct store_log *log,
                                    const struct kv_identity *identity, const struct auth *auth) {
    struct access_file *file = calloc(1, sizeof *file);
    CHECK(file != nullptr);
    file->auth = auth;
    file->directory = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC); /* saves report -1 */
    file->start_nonce = identity->start_nonce;
    file->is_kept = load(data_dir, log, identity);
    worker_start(&file->worker, "access file", run, file);
    return file;
}

void access_file_free(struct access_file *file) {
    if (file == nullptr)
        return;
    worker_stop(&file->worker);
    if (file->is_kept || auth_is_enabled(file->auth))
        (void)save(file, true); /* after a failure, the next start reports the missing reads */
    if (file->directory >= 0)
        (void)close(file->directory); /* nothing was written to it */
    free(file);
}
