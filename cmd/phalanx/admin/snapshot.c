/* snapshot inspect and restore: a file read piece by piece, checked, and made into a directory. */
#include "phalanx/admin/snapshot.h"

#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/output/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* Read at a time: large enough that the reads cost nothing. */
#define PIECE_BYTES (256 * KIB)

#define TIME_BYTES ((size_t)32)

static const char *time_of(const struct store_stamp *stamp, char text[static TIME_BYTES]) {
    time_t unix_s = (time_t)stamp->taken_at_unix_s;
    struct tm parts;
    bool is_known =
        unix_s > 0 && gmtime_r(&unix_s, &parts) && strftime(text, TIME_BYTES, "%FT%TZ", &parts) > 0;
    return is_known ? text : "not recorded";
}

static void put_stamp(struct json *json, const struct store_stamp *stamp) {
    char text[TIME_BYTES];
    if (stamp->taken_at_unix_s == 0)
        return;
    json_text(json, "taken_at", time_of(stamp, text));
    json_bool(json, "confirmed_current", stamp->is_current);
    json_u64(json, "missing_entries", stamp->missing_entries);
}

static void print_stamp(const struct store_stamp *stamp) {
    char text[TIME_BYTES];
    printf("  taken     %s", time_of(stamp, text));
    if (stamp->taken_at_unix_s != 0 && !stamp->is_current)
        printf(", may be stale: it lacks at least %" PRIu64 " log entries", stamp->missing_entries);
    putchar('\n');
}

static void print_json(const char *path, const struct store_snapshot_info *info) {
    struct json json = {.w = cli_stdout()};
    json_open(&json, NULL, '{');
    json_text(&json, "file", path);
    json_u64(&json, "format", info->version);
    json_hex(&json, "cluster_id", info->cluster_id);
    json_u64(&json, "applied_index", info->meta.applied_index);
    json_u64(&json, "applied_term", info->meta.applied_term);
    json_i64(&json, "revision", info->meta.revision);
    json_u64(&json, "key_count", info->meta.key_count);
    json_u64(&json, "key_value_bytes", info->meta.key_value_bytes);
    json_u64(&json, "session_count", info->meta.session_count);
    json_u64(&json, "records", info->records);
    json_u64(&json, "bytes", info->bytes);
    json_hex(&json, "state_hash", info->hash);
    put_stamp(&json, &info->stamp);
    json_close(&json, '}');
    putchar('\n');
}

void cli_snapshot_print(const struct cli_flags *flags, const char *path,
                        const struct store_snapshot_info *info) {
    if (flags->is_json) {
        print_json(path, info);
        return;
    }
    printf("%s: sound, %" PRIu64 " bytes in format %" PRIu32 "\n", path, info->bytes,
           info->version);
    printf("  cluster   %016" PRIx64 "\n", info->cluster_id);
    printf("  applied   index %" PRIu64 " of term %" PRIu64 ", hash %016" PRIx64 "\n",
           (uint64_t)info->meta.applied_index, (uint64_t)info->meta.applied_term, info->hash);
    printf("  keys      %" PRIu64 " with %" PRIu64 " bytes, revision %" PRId64 ", %" PRIu64
           " sessions\n",
           info->meta.key_count, info->meta.key_value_bytes, info->meta.revision,
           info->meta.session_count);
    print_stamp(&info->stamp);
}

/* ---- Reading a file ------------------------------------------------------------------------ */

struct reading {
    const char *command;
    const char *path;
    int fd;
    struct store_restore *restore;
    struct cli_progress progress;
};

static bool fail_read(const struct reading *r) {
    cli_error("%s: %s: cannot read: %s", r->command, r->path, strerror(errno));
    return false;
}

static bool fail_status(const struct reading *r, enum status status) {
    const char *what =
        status == STATUS_CORRUPT ? "not a whole and sound snapshot" : status_text(status);
    cli_error("%s: %s: %s", r->command, r->path, what);
    return false;
}

static bool read_pieces(struct reading *r, uint8_t *piece) {
    for (;;) {
        ssize_t len = read(r->fd, piece, PIECE_BYTES);
        if (len < 0 && errno == EINTR)
            continue;
        if (len < 0)
            return fail_read(r);
        if (len == 0)
            return true;
        enum status status = store_restore_write(r->restore, bytes_of(piece, (size_t)len));
        if (status != STATUS_OK)
            return fail_status(r, status);
        cli_progress_add(&r->progress, 0, (uint64_t)len);
    }
}

static bool read_open(struct reading *r, struct store_snapshot_info *ret_info) {
    uint8_t *piece = malloc(PIECE_BYTES);
    CHECK(piece != NULL);
    cli_progress_init(&r->progress, r->command, NULL, false);
    bool is_read = read_pieces(r, piece);
    cli_progress_close(&r->progress);
    free(piece);
    if (!is_read)
        return false;
    enum status status = store_restore_finish(r->restore, ret_info);
    return status == STATUS_OK || fail_status(r, status);
}

/* The whole file through `restore`. */
static enum cli_exit read_file(const struct cli_invocation *invocation,
                               struct store_restore *restore) {
    struct reading r = {
        .command = invocation->command->name,
        .path = invocation->arguments[0],
        .restore = restore,
    };
    struct store_snapshot_info info;
    r.fd = open(r.path, O_RDONLY | O_CLOEXEC);
    if (r.fd < 0) {
        (void)fail_read(&r);
        return CLI_EXIT_ERROR;
    }
    bool is_read = read_open(&r, &info);
    close(r.fd);
    if (!is_read)
        return CLI_EXIT_ERROR;
    cli_snapshot_print(invocation->flags, r.path, &info);
    return CLI_EXIT_OK;
}

/* ---- Commands ------------------------------------------------------------------------------ */

enum cli_exit cli_run_snapshot_inspect(const struct cli_invocation *invocation) {
    struct store_restore *restore = NULL;
    enum status status = store_restore_new(NULL, NULL, &restore);
    if (status != STATUS_OK) {
        cli_error("snapshot inspect: %s", status_text(status));
        return CLI_EXIT_ERROR;
    }
    enum cli_exit end = read_file(invocation, restore);
    store_restore_free(restore);
    return end;
}

/* What was made, and what comes next. */
static void print_next(const struct cli_flags *flags) {
    const char *name = flags->node_id;
    printf("%s: made of it, the first node of a new cluster%s%s\n", flags->data_dir,
           name == NULL ? "" : ": ", name == NULL ? "" : name);
    printf("  start it  DATA_DIR=%s%s%s phalanx-server\n", flags->data_dir,
           name == NULL ? "" : " NODE_ID=", name == NULL ? "" : name);
    printf("  add more  start others on empty directories with this node's address in PEERS, then\n"
           "            `phalanx member add` and `phalanx member promote` each of them\n");
}

static enum cli_exit restore_into(const struct cli_invocation *invocation,
                                  struct store_directory *directory) {
    struct store_restore *restore = NULL;
    enum status status = store_restore_new(directory, invocation->flags->node_id, &restore);
    if (status != STATUS_OK) {
        cli_error("snapshot restore: %s: %s", invocation->flags->data_dir,
                  status == STATUS_BUSY ? "holds data already: name a new directory"
                                        : status_text(status));
        return CLI_EXIT_ERROR;
    }
    enum cli_exit end = read_file(invocation, restore);
    store_restore_free(restore);
    if (end == CLI_EXIT_OK && !invocation->flags->is_json)
        print_next(invocation->flags);
    return end;
}

enum cli_exit cli_run_snapshot_restore(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    if (flags->data_dir == NULL) {
        cli_error("snapshot restore: -data-dir DIR is missing: where to make the new directory");
        return CLI_EXIT_USAGE;
    }
    if (flags->node_id != NULL && strlen(flags->node_id) >= NAME_BYTES_MAX) {
        cli_error("snapshot restore: -node-id: at most %zu bytes", NAME_BYTES_MAX - 1);
        return CLI_EXIT_USAGE;
    }
    struct store_directory *directory = NULL;
    enum status status = store_directory_open(flags->data_dir, &directory);
    if (status != STATUS_OK) {
        cli_error("snapshot restore: %s: %s", flags->data_dir,
                  status == STATUS_BUSY ? "a server has it open" : strerror(errno));
        return CLI_EXIT_ERROR;
    }
    enum cli_exit end = restore_into(invocation, directory);
    store_directory_close(directory);
    return end;
}
