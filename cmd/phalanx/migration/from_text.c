#include "phalanx/migration/from_text.h"

#include "os/text_file.h"
#include "phalanx/migration/items.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

struct import {
    const struct cli_flags *flags;
    const char *name; /* name of the input, for messages */
    int fd;
    uint64_t skipped_count;
    bool is_unfinished; /* a request failed, and the writes may have forced a compaction */
};

/* One pass, from the current offset on. `copy` and `load` are as in struct cli_items. */
static enum cli_exit read_input(struct import *import, FILE *copy, struct cli_load *load) {
    struct cli_items items = {import->flags, import->name, text_file_open(import->fd), .copy = copy,
                              .load = load};
    enum cli_exit end = cli_items_read(&items);
    import->skipped_count = items.skipped_count;
    (void)fclose(items.in); /* it was only read */
    return end;
}

static void print_counts(const struct import *import, uint64_t count) {
    uint64_t skipped = import->skipped_count;
    if (import->flags->is_json) {
        struct json json = cli_json_begin();
        json_u64(&json, "imported", count);
        if (skipped > 0)
            json_u64(&json, "skipped", skipped);
        cli_json_end(&json);
        return;
    }
    printf("%" PRIu64 " keys\n", count);
    if (skipped > 0 && import->flags->leased_keys == CLI_LEASED_KEYS_SKIP)
        printf("skipped %" PRIu64 " keys with a lease\n", skipped);
    else if (skipped > 0)
        printf("skipped %" PRIu64 " keys whose lease had ended; `-leased-keys permanent` imports "
               "them\n",
               skipped);
}

static enum cli_exit write_items(void *context, struct cli_caller *caller) {
    struct import *import = context;
    struct cli_progress progress;
    cli_progress_init(&progress, "import", "keys", false);
    struct cli_batch *batch = cli_batch_new(caller, "import", &progress);
    struct cli_load *load = cli_load_new(batch);
    enum cli_exit end = read_input(import, NULL, load);
    if (end == CLI_EXIT_OK)
        end = cli_batch_send(batch);
    cli_progress_close(&progress);
    if (end == CLI_EXIT_OK)
        print_counts(import, batch->sent);
    enum rpc_code code = cli_caller_code(caller);
    import->is_unfinished =
        end != CLI_EXIT_OK && code != RPC_OK && code != RPC_INVALID_ARGUMENT &&
        (batch->sent > 0 || code == RPC_RESOURCE_EXHAUSTED || end == CLI_EXIT_UNKNOWN);
    import->is_unfinished |= batch->has_changed_cluster;
    cli_load_free(load);
    cli_batch_free(batch);
    return end;
}

static enum cli_exit write_from(struct import *import, off_t start) {
    if (lseek(import->fd, start, SEEK_SET) == start)
        return cli_caller_run(import->flags, write_items, import);
    cli_error("import: cannot read %s again: %s", import->name, strerror(errno));
    return CLI_EXIT_ERROR;
}

/* The first pass saves the input for the second. The input may be an export of history that the
 * writes force a full store to compact, and then the spool is the only copy. */
static enum cli_exit import_pipe(struct import *import, FILE *spool) {
    if (read_input(import, spool, NULL) != CLI_EXIT_OK || !cli_spool_rewind(spool, "import") ||
        !cli_spool_keep(spool, "import", NULL))
        return CLI_EXIT_ERROR;
    import->fd = fileno(spool);
    enum cli_exit end = write_from(import, 0);
    if (import->is_unfinished)
        cli_error("import: not finished: the input is saved; to continue, import %s",
                  cli_spool_path());
    return end;
}

enum cli_exit cli_import_text(const struct cli_invocation *invocation) {
    struct import import = {.flags = invocation->flags, .name = "stdin", .fd = STDIN_FILENO};
    if (invocation->argument_count > 0 && strcmp(invocation->arguments[0], "-") != 0) {
        import.name = invocation->arguments[0];
        import.fd = open(import.name, O_RDONLY | O_CLOEXEC);
    }
    if (import.fd < 0) {
        cli_error("import: %s: %s", import.name, strerror(errno));
        return CLI_EXIT_ERROR;
    }
    const int fd = import.fd;
    enum cli_exit end = CLI_EXIT_ERROR;
    FILE *spool = NULL;
    off_t start = isatty(fd) ? -1 : lseek(fd, 0, SEEK_CUR);
    if (start >= 0 && read_input(&import, NULL, NULL) == CLI_EXIT_OK)
        end = write_from(&import, start);
    else if (start < 0 && (spool = cli_spool_create("import")) != NULL)
        end = import_pipe(&import, spool);
    cli_spool_close(spool, !import.is_unfinished);
    if (fd != STDIN_FILENO)
        close(fd);
    return end;
}

/* Databases and snapshots begin with runs of zeros. */
bool cli_import_is_text(const char *path) {
    static const uint8_t zeros[3];
    struct stat info;
    uint8_t head[64];
    if (strcmp(path, "-") == 0 || (stat(path, &info) == 0 && S_ISFIFO(info.st_mode)))
        return true;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, head, sizeof head);
    close(fd);
    return len >= 0 && !memmem(head, (size_t)len, zeros, sizeof zeros);
}
