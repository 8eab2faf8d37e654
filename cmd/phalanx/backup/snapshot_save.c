/* snapshot save: a server's state into a file that appears only when it is whole. */
#include "os/file_attributes.h"
#include "phalanx/backup/snapshot.h"
#include "phalanx/backup/snapshot_source.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/output/progress.h"
#include "phalanx/shared/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

struct save {
    const struct cli_flags *flags;
    const char *path;
    struct cli_new_file file; /* closed with `is_stdout` */
    int fd;
    bool is_stdout;
    struct cli_snapshot_source source;
    uint64_t taken_at_unix_s;
    bool is_replacing;           /* `path` holds an older snapshot */
    struct store_restore *check; /* reads along, to know that the stream is sound */
    struct cli_progress progress;
    enum status failed; /* why the sink stopped; STATUS_OK: it did not */
    int error;          /* errno, when that was STATUS_IO */
};

/* ---- The file ------------------------------------------------------------------------------ */

static bool save_fail(const char *what, const char *path, int error) {
    cli_error("snapshot save: %s: %s: %s", path, what, strerror(error));
    return false;
}

/* An older snapshot may be replaced, as a backup that runs every night does, and a file without
 * contents. */
static bool is_replaceable(const char *path) {
    char head[sizeof STORE_STREAM_MAGIC - 1];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, head, sizeof head);
    close(fd);
    return len == 0 || (len == sizeof head && memcmp(head, STORE_STREAM_MAGIC, sizeof head) == 0);
}

static bool check_old(struct save *save) {
    struct stat old;
    if (stat(save->path, &old) != 0)
        return true;
    if (!S_ISREG(old.st_mode)) {
        cli_error("snapshot save: %s: must be a regular file, not a device", save->path);
        return false;
    }
    if (!is_replaceable(save->path)) {
        cli_error(
            "snapshot save: %s: already exists and is not a snapshot: choose another file name",
            save->path);
        return false;
    }
    save->is_replacing = old.st_size > 0;
    return true;
}

static bool open_stdout(struct save *save) {
    save->is_stdout = true;
    save->fd = STDOUT_FILENO;
    save->path = "stdout";
    if (!isatty(STDOUT_FILENO))
        return true;
    cli_error("snapshot save: stdout is a terminal: redirect it, or name a file");
    return false;
}

static bool save_open(struct save *save) {
    if (strcmp(save->path, "-") == 0)
        return open_stdout(save);
    if (!check_old(save))
        return false;
    if (!cli_new_file_open(&save->file, save->path, 0640))
        return save_fail("cannot create", save->path, errno);
    cli_new_file_remove_on_signal(&save->file);
    save->fd = fileno(save->file.stream);
    return file_attributes_keep(save->fd, AT_FDCWD, save->path) ||
           save_fail("cannot keep its access rights", save->path, errno);
}

static bool write_fully(int fd, struct bytes bytes) {
    while (bytes.len > 0) {
        ssize_t written = write(fd, bytes.data, bytes.len);
        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0)
            return false;
        bytes = bytes_of(bytes.data + written, bytes.len - (size_t)written);
    }
    return true;
}

static bool save_publish(struct save *save) {
    return cli_new_file_publish(&save->file, save->path) ||
           save_fail("cannot write", save->path, errno);
}

/* ---- The stream ---------------------------------------------------------------------------- */

static enum status take_chunk(void *context, struct bytes chunk) {
    struct save *save = context;
    save->failed = store_restore_write(save->check, chunk);
    if (save->failed == STATUS_OK && !write_fully(save->fd, chunk)) {
        save->failed = STATUS_IO;
        save->error = errno;
    }
    cli_progress_add(&save->progress, 0, chunk.len);
    return save->failed;
}

static void attempt_snapshot(void *context, struct rpc_client *client, uint64_t timeout_ms,
                             struct rpc_outcome *ret_outcome) {
    struct save *save = context;
    rpc_client_snapshot(client, timeout_ms, take_chunk, save, ret_outcome);
    if (save->failed != STATUS_OK)
        ret_outcome->code = RPC_OK; /* not the server's fault: another would not help */
}

/* The sink stopped the transfer. */
static enum cli_exit fail_sink(const struct save *save) {
    if (save->failed == STATUS_IO && save->error != 0)
        (void)save_fail("cannot write", save->path, save->error);
    else
        cli_error("snapshot save: the stream is corrupt (%s); no file was created: try again, or "
                  "use another server with -addr",
                  status_text(save->failed));
    return CLI_EXIT_ERROR;
}

static enum cli_exit download(const struct cli_caller *first, struct cli_flags flags,
                              struct save *save) {
    flags.addresses = save->source.address;
    struct cli_caller *caller = cli_caller_new_beside(first, &flags);
    if (caller == NULL)
        return CLI_EXIT_USAGE;
    cli_caller_pin(caller, save->source.route);
    save->taken_at_unix_s = (uint64_t)time(NULL);
    cli_progress_init(&save->progress, "snapshot save", NULL, false);
    /* Once pieces have arrived, another attempt would begin anew after them. */
    enum cli_exit end = cli_caller_read(caller, "snapshot save", false, attempt_snapshot, save);
    cli_progress_close(&save->progress);
    cli_caller_free(caller);
    return save->failed == STATUS_OK ? end : fail_sink(save);
}

static enum cli_exit receive(void *context, struct cli_caller *caller) {
    struct save *save = context;
    enum cli_exit end = cli_snapshot_choose(save->flags, caller, &save->source);
    return end == CLI_EXIT_OK ? download(caller, *save->flags, save) : end;
}

static bool append_stamp(struct save *save, struct store_snapshot_info *info) {
    const struct cli_snapshot_source *source = &save->source;
    uint8_t tail[STORE_STAMP_BYTES_MAX];
    info->stamp = (struct store_stamp){.taken_at_unix_s = save->taken_at_unix_s,
                                       .is_current = source->is_current};
    if (!source->is_current && source->last_index > info->meta.applied_index)
        info->stamp.missing_entries = source->last_index - info->meta.applied_index;
    size_t len = store_stamp_encode(&info->stamp, info->bytes, tail);
    info->bytes += len;
    return write_fully(save->fd, bytes_of(tail, len)) ||
           save_fail("cannot write", save->path, errno);
}

static enum cli_exit finish(const struct cli_invocation *invocation, struct save *save) {
    struct store_snapshot_info info;
    save->failed = store_restore_finish(save->check, &info);
    if (save->failed != STATUS_OK)
        return fail_sink(save);
    if (!append_stamp(save, &info) || !(save->is_stdout || save_publish(save)))
        return CLI_EXIT_ERROR;
    if (!info.stamp.is_current)
        cli_error("snapshot save: warning: the snapshot may be stale: no quorum confirmed that %s "
                  "is current, and it lacks at least %" PRIu64
                  " log entries. If the majority is lost, `phalanx recover DIR...` keeps the "
                  "survivors' whole logs",
                  save->source.address, info.stamp.missing_entries);
    if (save->is_stdout)
        return CLI_EXIT_OK;
    cli_snapshot_print(invocation->flags, save->path, &info);
    if (save->is_replacing && !invocation->flags->is_json)
        printf("  replaced  the older snapshot of that name\n");
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_snapshot_save(const struct cli_invocation *invocation) {
    static struct save save; /* its path is too much for a stack, and there is only one */
    save = (struct save){.flags = invocation->flags, .path = invocation->arguments[0], .fd = -1};
    enum status status = store_restore_new(NULL, NULL, &save.check);
    if (status != STATUS_OK) {
        cli_error("snapshot save: %s", status_text(status));
        return CLI_EXIT_ERROR;
    }
    enum cli_exit end =
        save_open(&save) ? cli_caller_run(save.flags, receive, &save) : CLI_EXIT_ERROR;
    if (end == CLI_EXIT_OK)
        end = finish(invocation, &save);
    cli_new_file_close(&save.file);
    store_restore_free(save.check);
    return end;
}
