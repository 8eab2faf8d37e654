/* Checks a whole file on the disk, at a start, before LMDB opens it. */
#include "store/lmdb/ahead.h"
#include "store/lmdb/env.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Bytes that are read at once. The kernel reads ahead; a larger buffer only adds page faults. */
#define PIECE_BYTES (32 * KIB)

/* A failed read is tried again once a second. A bad sector fails each time. */
#define READ_RETRIES 3

/* Where the space begins that was reserved but never written. Reading it would only fill the page
 * cache with zeros. */
static size_t written_bytes(int fd, size_t file_bytes) {
    off_t end = 0;
    for (off_t data; end >= 0 && (data = lseek(fd, end, SEEK_DATA)) >= 0;)
        end = lseek(fd, data, SEEK_HOLE);
    return end >= 0 && errno == ENXIO ? (size_t)end : file_bytes;
}

static ssize_t read_patiently(int fd, void *memory, size_t wanted) {
    ssize_t len = read(fd, memory, wanted);
    for (int retries = 0; len < 0 && errno == EIO && retries < READ_RETRIES; retries++) {
        (void)sleep(1); /* an interrupted wait is fine */
        len = read(fd, memory, wanted);
    }
    return len;
}

/* Read the file from its beginning to its end first. That is faster than in the order of the trees,
 * and a read error is returned here, not raised as a signal. */
static enum status read_through(int fd, size_t file_bytes, bool holds_identity) {
    size_t left = written_bytes(fd, file_bytes);
    if (lseek(fd, 0, SEEK_SET) != 0)
        return STATUS_IO;
    uint8_t *memory = malloc(PIECE_BYTES);
    ssize_t len = 1;
    if (!memory)
        return STATUS_NO_MEMORY;
    while (left > 0 && (len > 0 || (len < 0 && errno == EINTR))) {
        len = read_patiently(fd, memory, least(left, PIECE_BYTES));
        left -= len > 0 ? (size_t)len : 0;
    }
    bool is_lost = (errno == EIO && !holds_identity) || errno == EBADMSG || errno == EUCLEAN;
    free(memory);
    if (len >= 0)
        return STATUS_OK;
    return is_lost ? STATUS_CORRUPT : STATUS_IO;
}

struct scan {
    struct store_ahead ahead;
    const struct store_env_options *options;
};

static enum status visit_record(void *context, struct bytes key, struct bytes record) {
    struct scan *scan = context;
    const struct store_env_options *options = scan->options;
    store__ahead_follow(&scan->ahead, key, record);
    return options->visit ? options->visit(options->context, key, record) : STATUS_OK;
}

/* The file may exceed the page cache. The kernel would then read around every scattered page. */
static enum status prove_map(int fd, struct bytes file, const struct store_env_options *options,
                             struct store_proof *ret_proof) {
    struct scan scan = {.options = options};
    struct store_pages pages;
    if (options->is_known || store__pages_open(file, &pages) != STATUS_OK)
        return store__pages_prove_free(file, ret_proof); /* which reports invalid meta pages */
    store__ahead_begin_in(&scan.ahead, fd, &pages, (struct bytes){0});
    return store__pages_prove(file, visit_record, &scan, ret_proof);
}

static enum status prove_open(struct store_directory *directory, const char *name, int fd,
                              size_t len, const struct store_env_options *options,
                              bool *ret_is_unwritten) {
    struct store_proof proof;
    enum status status =
        options->is_known ? STATUS_OK : read_through(fd, len, options->holds_identity);
    const char *advice = status == STATUS_IO && options->holds_identity
                             ? "; after a bad sector, use --rejoin if the others have a quorum"
                             : "";
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "%s/data.mdb: it cannot be read%s", name,
                                        advice);
    void *file = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0);
    if (file == MAP_FAILED)
        return errno == ENOMEM ? STATUS_NO_MEMORY : STATUS_IO;
    /* If records should be in an unwritten file, other checks notice. */
    *ret_is_unwritten =
        store__pages_is_unwritten(bytes_of(file, len), (size_t)sysconf(_SC_PAGESIZE));
    if (!*ret_is_unwritten)
        status = prove_map(fd, bytes_of(file, len), options, &proof);
    (void)munmap(file, len); /* same address and size as for mmap() */
    if (status == STATUS_CORRUPT || status == STATUS_UNSUPPORTED)
        return store__directory_problem(directory, status, "%s/data.mdb: %s", name, proof.problem);
    return status;
}

enum status store__env_prove(struct store_directory *directory, const char *name, const char *path,
                             const struct store_env_options *options) {
    struct stat info;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? STATUS_OK : STATUS_IO;
    enum status status = fstat(fd, &info) == 0 ? STATUS_OK : STATUS_IO;
    bool is_unwritten = false;
    if (status == STATUS_OK && info.st_size > 0)
        status = prove_open(directory, name, fd, (size_t)info.st_size, options, &is_unwritten);
    (void)close(fd); /* only read from */
    if (is_unwritten && unlink(path) != 0)
        return STATUS_IO;
    return status;
}

/* What the meta pages say. The file is not mapped any more on return. */
static bool read_metas(const char *path, struct store_pages *ret_pages) {
    struct stat info;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    size_t len = fstat(fd, &info) == 0 ? (size_t)info.st_size : 0;
    void *file = len > 0 ? mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0) : MAP_FAILED;
    (void)close(fd); /* only read from */
    if (file == MAP_FAILED)
        return false;
    bool is_valid = store__pages_open(bytes_of(file, len), ret_pages) == STATUS_OK;
    (void)munmap(file, len); /* same address and size as for mmap() */
    return is_valid;
}

bool store__env_is_known(const char *path, const struct store_sums *sums, uint64_t bytes_min) {
    struct store_pages pages;
    return read_metas(path, &pages) && pages.count * pages.page_bytes >= bytes_min &&
           store__sums_fit(sums, pages.transaction);
}

size_t store__file_page_bytes(const char *path) {
    struct store_pages pages;
    return read_metas(path, &pages) ? pages.page_bytes : (size_t)sysconf(_SC_PAGESIZE);
}
