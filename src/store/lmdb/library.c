/* Tells failures of the LMDB library from corruption of the data. Only corruption is repaired. */
#include "os/logger.h"
#include "store/lmdb/env.h"

#include <errno.h>
#include <lmdb.h>
#include <sys/mman.h>
#include <sys/stat.h>

/* Development versions of LMDB 1.0, which has another page layout, count from 0.9.90. */
#define OTHER_FORMAT_VERSION MDB_VERINT(0, 9, 90)

/* Earlier versions can fail to split a larger page (OpenLDAP ITS#9806). */
#define LARGE_PAGES_VERSION MDB_VERINT(0, 9, 30)
#define SMALL_PAGE_BYTES 4096

static _Thread_local uint64_t complaints;

static enum status report(int result, enum status status) {
    log_error("the LMDB library failed", log_text("error", mdb_strerror(result)),
              log_text("library", mdb_version(NULL, NULL, NULL)));
    return status;
}

enum status store__env_status(int result) {
    switch (result) {
    case MDB_SUCCESS: return STATUS_OK;
    case MDB_NOTFOUND: return STATUS_NOT_FOUND;
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
    case MDB_MAP_FULL: return STATUS_DISK_FULL;
    case ENOMEM: return STATUS_NO_MEMORY;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND: complaints++; return report(result, STATUS_CORRUPT);
    case MDB_INVALID: /* concerns the meta pages, which were checked before LMDB saw them */
    case MDB_INCOMPATIBLE:
    case MDB_VERSION_MISMATCH: return report(result, STATUS_UNSUPPORTED);
    default: return result < 0 ? report(result, STATUS_IO) : STATUS_IO;
    }
}

enum status store__library_check(struct store_directory *directory, size_t page_bytes) {
    int major = 0;
    int minor = 0;
    int patch = 0;
    const char *version = mdb_version(&major, &minor, &patch);
    if (MDB_VERINT(major, minor, patch) < LARGE_PAGES_VERSION && page_bytes > SMALL_PAGE_BYTES)
        return store__directory_problem(
            directory, STATUS_UNSUPPORTED,
            "the library LMDB %d.%d.%d is unsafe with a page size of %zu bytes: install LMDB "
            "0.9.30 or a later 0.9, or use the release archive",
            major, minor, patch, page_bytes);
    if (MDB_VERINT(major, minor, patch) < OTHER_FORMAT_VERSION)
        return STATUS_OK;
    return store__directory_problem(directory, STATUS_UNSUPPORTED,
                                    "the library %s has another file format: install LMDB 0.9",
                                    version);
}

static bool has_valid_pages(int fd) {
    struct stat info;
    struct store_proof proof;
    if (fstat(fd, &info) != 0)
        return false;
    size_t len = (size_t)info.st_size;
    void *file = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0);
    if (file == MAP_FAILED)
        return false;
    enum status status = store__pages_prove(bytes_of(file, len), NULL, NULL, &proof);
    (void)munmap(file, len); /* same address and size as for mmap() */
    return status == STATUS_OK;
}

/* A file that LMDB has not opened yet has just been checked. */
bool store__library_is_at_fault(struct MDB_env *mdb) {
    int fd = -1;
    if (mdb_env_get_fd(mdb, &fd) == 0 && fd >= 0 && !has_valid_pages(fd))
        return false;
    log_error("the LMDB library fails on a file whose pages are valid",
              log_text("library", mdb_version(NULL, NULL, NULL)));
    return true;
}

uint64_t store__library_complaints(void) {
    return complaints;
}

enum status store__library_verdict(struct store_directory *directory, enum status status,
                                   uint64_t complaints_before) {
    if (status != STATUS_CORRUPT || complaints == complaints_before)
        return status;
    return store__directory_problem(
        directory, STATUS_IO, "the library %s fails on a file whose pages and checksums are valid",
        mdb_version(NULL, NULL, NULL));
}
