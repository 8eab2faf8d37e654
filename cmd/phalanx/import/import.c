#include "phalanx/import/import.h"

#include "etcd_data/etcd_file.h"
#include "phalanx/import/copy.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

struct import {
    const struct cli_invocation *invocation;
    struct cli_etcd_file file;
    size_t next; /* item */
};

/* ---- The file -------------------------------------------------------------------------------- */

/* False: errno says why. An empty file has no bytes. */
static bool map_file(const char *path, struct bytes *ret_bytes) {
    struct stat found;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_mapped = fstat(fd, &found) == 0;
    size_t len = is_mapped ? (size_t)found.st_size : 0;
    void *data = NULL;
    if (len > 0) {
        data = mmap(NULL, len, PROT_READ, MAP_PRIVATE, fd, 0);
        is_mapped = data != MAP_FAILED;
    }
    int problem = errno;
    close(fd);
    errno = problem;
    *ret_bytes = bytes_of(data, len);
    return is_mapped;
}

static enum cli_exit rewind_file(void *context) {
    ((struct import *)context)->next = 0;
    return CLI_EXIT_OK;
}

static enum cli_exit next_in_file(void *context, const struct kv_item **ret_item) {
    struct import *import = context;
    bool has_next = import->next < import->file.item_count;
    *ret_item = has_next ? &import->file.items[import->next++] : NULL;
    return CLI_EXIT_OK;
}

static void print(const struct import *import, struct cli_copy *copy) {
    const struct cli_etcd_file *file = &import->file;
    char left_behind[160];
    int len = snprintf(left_behind, sizeof left_behind,
                       "%zu older versions; the keys' revisions, as each has a new one",
                       file->version_count - file->item_count);
    if (file->user_count + file->role_count > 0)
        (void)snprintf(left_behind + len, sizeof left_behind - (size_t)len,
                       "; %zu users and %zu roles", file->user_count, file->role_count);
    cli_copy_print(copy, import->invocation->flags->is_json, file->revision, left_behind);
}

/* ---- The import ------------------------------------------------------------------------------ */

static enum cli_exit hold_leases(struct cli_copy *copy, const struct cli_etcd_file *file) {
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < file->lease_count && end == CLI_EXIT_OK; i++) {
        end = cli_leases_hold(&copy->leases, file->leases[i].id, file->leases[i].ttl_s);
        if (end == CLI_EXIT_OK)
            end = cli_leases_renew(&copy->leases);
    }
    return end;
}

static enum cli_exit copy_file(struct import *import, struct cli_copy *copy) {
    const struct cli_copy_source source = {import, rewind_file, next_in_file};
    enum cli_exit end = cli_copy_check(copy, &source);
    if (end == CLI_EXIT_OK)
        end = hold_leases(copy, &import->file);
    if (end == CLI_EXIT_OK)
        end = cli_copy_run(copy, &source);
    if (end == CLI_EXIT_OK)
        end = cli_leases_renew(&copy->leases);
    if (end != CLI_EXIT_OK || !copy->leases.has_lost)
        return end;
    cli_error("import: a lease ended meanwhile, and its keys with it: run it again");
    return CLI_EXIT_ERROR;
}

static enum cli_exit import_file(void *context, struct cli_caller *caller) {
    struct import *import = context;
    struct cli_copy copy;
    enum cli_exit end = cli_copy_init(&copy, import->invocation->flags, caller, "import");
    if (end == CLI_EXIT_OK)
        end = copy_file(import, &copy);
    if (end == CLI_EXIT_OK)
        print(import, &copy);
    cli_copy_close(&copy);
    return end;
}

enum cli_exit cli_import_etcd_file(const struct cli_invocation *invocation) {
    const char *path = invocation->arguments[0];
    struct import import = {.invocation = invocation};
    struct bytes bytes;
    const char *problem = NULL;
    if (!map_file(path, &bytes)) {
        cli_error("import: %s: %s", path, strerror(errno));
        return CLI_EXIT_ERROR;
    }
    enum cli_exit end = CLI_EXIT_ERROR;
    if (cli_etcd_file_read(bytes, &import.file, &problem) == STATUS_OK) {
        end = cli_caller_run(invocation->flags, import_file, &import);
        cli_etcd_file_free(&import.file);
    } else {
        cli_error("import: %s %s", path, problem);
    }
    if (bytes.len > 0)
        (void)munmap((void *)bytes.data, bytes.len);
    return end;
}
