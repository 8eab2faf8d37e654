#include "store/lmdb/env.h"

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_MODE 0640

/* LMDB's two meta pages, whatever the page size, with a margin for how the kernel groups pages. */
#define META_CACHE_BYTES ((off_t)MIB)

/* After a kill the page cache may show bytes that the disk does not have, so sync the file before
 * using anything in it. After a failed write the cache may even show such bytes as clean: Linux
 * reports a failed writeback once, and then drops the dirty flag. LMDB syncs the pages of a commit
 * before it writes the meta page, so only the meta pages can be wrong. Read those from the disk. */
static enum status settle_file(const char *path) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? STATUS_OK : STATUS_IO;
    enum status status = fsync(fd) == 0 ? STATUS_OK : STATUS_IO;
    /* This is advice. If the kernel ignores it, nothing gets worse. */
    (void)posix_fadvise(fd, 0, META_CACHE_BYTES, POSIX_FADV_DONTNEED);
    (void)close(fd); /* only read from */
    return status;
}

static int try_open(struct store_env *env, const char *path, unsigned flags, size_t map_bytes) {
    int result = mdb_env_create(&env->mdb);
    if (result == 0)
        store__store_watch(env->mdb);
    if (result == 0)
        result = mdb_env_set_mapsize(env->mdb, map_bytes);
    if (result == 0)
        result = mdb_env_open(env->mdb, path, flags, FILE_MODE);
    if (result != 0) {
        mdb_env_close(env->mdb);
        env->mdb = NULL;
    }
    return result;
}

/* A limit on address space shows as ENOMEM (RLIMIT_AS) or EINVAL (valgrind). */
static bool is_too_large(int result) {
    return result == ENOMEM || result == EINVAL;
}

/* Under `ulimit -v`, a defragmentation or a snapshot needs a second map, and the heap the rest. */
static size_t allowed_map_bytes(const struct store_env_options *options) {
    struct rlimit limit;
    if (options->is_small)
        return STORE_MAP_BYTES_MIN;
    CHECK(getrlimit(RLIMIT_AS, &limit) == 0);
    return least(STORE_MAP_BYTES_MAX, limit.rlim_cur / 4 / MIB * MIB);
}

/* However large the file is, the map has space behind it for the flushes that free space. */
static int open_map(struct store_env *env, const char *path, const char *file,
                    const struct store_env_options *options) {
    unsigned flags =
        MDB_NOTLS | (options->is_random ? MDB_NORDAHEAD : 0) | (options->is_draft ? MDB_NOSYNC : 0);
    struct stat info;
    size_t needed = (stat(file, &info) == 0 ? (size_t)info.st_size / MIB * MIB : 0) +
                    STORE_MAP_BYTES_MIN + options->reserve_bytes;
    for (env->map_bytes = allowed_map_bytes(options);; env->map_bytes /= 2) {
        int result = try_open(env, path, flags, env->map_bytes > needed ? env->map_bytes : needed);
        if (!is_too_large(result) || env->map_bytes <= needed)
            return result;
    }
}

static int open_database(struct store_env *env) {
    MDB_txn *txn;
    int result = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn);
    if (result != 0)
        return result;
    result = mdb_dbi_open(txn, NULL, 0, &env->dbi);
    mdb_txn_abort(txn);
    return result;
}

void store__env_count_pages(struct store_env *env) {
    MDB_envinfo info;
    MDB_stat stat;
    CHECK(mdb_env_info(env->mdb, &info) == 0);
    CHECK(mdb_env_stat(env->mdb, &stat) == 0);
    atomic_store(&env->used_pages, (uint64_t)info.me_last_pgno + 1);
    atomic_store(&env->record_pages, (uint64_t)(stat.ms_leaf_pages + stat.ms_overflow_pages));
    atomic_store(&env->live_pages, atomic_load(&env->record_pages) + stat.ms_branch_pages + 2);
}

static void measure_pages(struct store_env *env) {
    MDB_stat stat;
    CHECK(mdb_env_stat(env->mdb, &stat) == 0);
    env->page_bytes = stat.ms_psize;
    /* As LMDB computes it: a page has space for two nodes, each with its header and its slot. */
    env->node_bytes_max = ((env->page_bytes - 16) / 2 & ~(size_t)1) - 2;
    store__env_count_pages(env);
}

/* If the file ended before its last page, a later read would end the process by a signal. */
static enum status check_length(const struct store_env *env, int fd,
                                struct store_directory *directory, const char *name,
                                uint64_t *ret_bytes) {
    struct stat info;
    if (fstat(fd, &info) != 0)
        return STATUS_IO;
    uint64_t used = atomic_load(&env->used_pages) * env->page_bytes;
    if ((uint64_t)info.st_size < used)
        return store__directory_problem(directory, STATUS_CORRUPT,
                                        "%s/data.mdb: %llu bytes are missing at its end", name,
                                        (unsigned long long)(used - (uint64_t)info.st_size));
    *ret_bytes = (uint64_t)info.st_size;
    return STATUS_OK;
}

/* Keep the blocks that the file has, and add the reserve if the disk has space. The node starts on
 * a full disk too: it can still read, and write what is essential. Only store__reserve_extend()
 * checks the free space first; a failed allocation on ext4 would keep all of it. */
static enum status open_reserve(struct store_env *env, int fd, uint64_t file_bytes) {
    uint64_t used = atomic_load(&env->used_pages) * env->page_bytes;
    enum status status = store__reserve_open(&env->reserve, fd, 0, file_bytes);
    if (status == STATUS_DISK_FULL)
        status = store__reserve_open(&env->reserve, fd, 0, used);
    if (status == STATUS_DISK_FULL) {
        env->has_holes = true; /* it is a sparse copy, or a crash came while its space was lent */
        env->reserve.can_allocate = false;
    }
    if (status == STATUS_OK)
        status = store__reserve_extend(&env->reserve, used + env->reserve_bytes, used);
    return status == STATUS_DISK_FULL ? STATUS_OK : status;
}

/* LMDB would let several processes write. Refuse to open the file if another process has it open,
 * by whatever path. */
static enum status lock_data(int fd, struct store_directory *directory, const char *name) {
    if (store__lock(fd) != STATUS_BUSY)
        return STATUS_OK;
    return store__directory_problem(directory, STATUS_UNAVAILABLE,
                                    "%s/data.mdb: another process has it open", name);
}

static enum status finish_open(struct store_env *env, struct store_directory *directory,
                               const char *name, const char *path) {
    int fd;
    uint64_t file_bytes = 0;
    if (mdb_env_get_fd(env->mdb, &fd) != 0)
        return STATUS_IO;
    enum status status = lock_data(fd, directory, name);
    if (status == STATUS_OK)
        status = check_length(env, fd, directory, name, &file_bytes);
    if (status == STATUS_OK)
        status = open_reserve(env, fd, file_bytes);
    if (status == STATUS_OK && fsync(fd) != 0)
        status = STATUS_IO;
    if (status == STATUS_OK)
        status = store__directory_sync(path);
    if (status == STATUS_OK)
        status = store__parent_sync(path);
    return status;
}

/* LMDB keeps its table of readers and a mutex in this file. No other process reads the environment,
 * so the file needs no name. So nothing is left of an earlier process, and nobody can damage the
 * file. */
static enum status remove_lock(const char *file) {
    return unlink(file) == 0 || errno == ENOENT ? STATUS_OK : STATUS_IO;
}

/* The file is written through a map, so on a full disk the first write would be a SIGBUS. So LMDB
 * is led to a file in memory, where the system has one and the file system has links. Returns its
 * descriptor, to be closed once LMDB has opened it, or -1: LMDB makes a file on the disk. */
static int lead_lock_to_memory(const char *file) {
    char memory[32];
    int fd = memfd_create("lock.mdb", MFD_CLOEXEC);
    if (fd < 0)
        return -1;
    (void)snprintf(memory, sizeof memory, "/proc/self/fd/%d", fd);
    if (symlink(memory, file) == 0 && store__path_exists(file))
        return fd;
    (void)unlink(file); /* without /proc it leads nowhere */
    (void)close(fd);    /* nothing was written to it */
    return -1;
}

static int open_map_and_lock(struct store_env *env, const char *path, const char *file,
                             const char *lock_file, const struct store_env_options *options) {
    int lock = lead_lock_to_memory(lock_file);
    int result = open_map(env, path, file, options);
    if (lock >= 0)
        (void)close(lock); /* LMDB has its own */
    return result;
}

/* A full XFS has no space even for a link. LMDB then gets a temporary folder with both names. */
static int open_elsewhere(struct store_env *env, const char *file,
                          const struct store_env_options *options) {
    char folder[] = "/dev/shm/phalanx-XXXXXX";
    char link[sizeof folder + sizeof "/data.mdb"], lock_file[sizeof link];
    if (file[0] != '/' || !mkdtemp(folder))
        return ENOSPC;
    (void)snprintf(link, sizeof link, "%s/data.mdb", folder);
    (void)snprintf(lock_file, sizeof lock_file, "%s/lock.mdb", folder);
    int result = symlink(file, link) == 0 ? open_map_and_lock(env, folder, file, lock_file, options)
                                          : ENOSPC;
    enum status removed = store__store_remove(folder);
    (void)removed; /* else two links stay until the next boot */
    return result;
}

static enum status open_path(struct store_env *env, struct store_directory *directory,
                             const char *name, const char *path,
                             const struct store_env_options *options) {
    char file[PATH_MAX];
    char lock_file[PATH_MAX];
    int len = snprintf(file, sizeof file, "%s/data.mdb", path);
    int lock_len = snprintf(lock_file, sizeof lock_file, "%s/lock.mdb", path);
    if (len < 0 || (size_t)len >= sizeof file || lock_len != len)
        return STATUS_INVALID;
    enum status status = store__library_check(directory, store__file_page_bytes(file));
    if (status == STATUS_OK)
        status = store__store_make(path);
    if (status == STATUS_OK)
        status = settle_file(file);
    if (status == STATUS_OK)
        status = store__env_prove(directory, name, file, options);
    if (status == STATUS_OK)
        status = remove_lock(lock_file);
    if (status != STATUS_OK)
        return status;
    int result = open_map_and_lock(env, path, file, lock_file, options);
    if (result == ENOSPC || result == EDQUOT)
        result = open_elsewhere(env, file, options);
    if (result == 0)
        result = open_database(env);
    if (result != 0)
        return store__directory_problem(directory, store__env_status(result),
                                        "%s/data.mdb: %s (%s)", name, mdb_strerror(result),
                                        mdb_version(NULL, NULL, NULL));
    measure_pages(env);
    (void)remove_lock(lock_file); /* the next opening tries again */
    return finish_open(env, directory, name, path);
}

enum status store__env_open(struct store_directory *directory, const char *name,
                            const struct store_env_options *options, struct store_env **ret_env) {
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, name, path);
    if (status != STATUS_OK)
        return status;
    struct store_env *env = calloc(1, sizeof *env);
    if (!env)
        return STATUS_NO_MEMORY;
    env->reserve_bytes = options->reserve_bytes;
    env->is_draft = options->is_draft;
    (void)store__directory_problem(directory, STATUS_OK, "%s", "");
    errno = 0;
    status = open_path(env, directory, name, path, options);
    if (status == STATUS_OK) {
        *ret_env = env;
        return STATUS_OK;
    }
    if (*store_directory_problem(directory) == '\0')
        (void)store__directory_problem(directory, status, "%s: %s", name,
                                       errno ? strerror(errno) : status_text(status));
    store__env_close(env);
    return status;
}

enum status store__env_settle(struct store_env *env) {
    return store__env_status(mdb_env_sync(env->mdb, 1));
}

enum status store__env_end_draft(struct store_env *env) {
    CHECK(mdb_env_set_flags(env->mdb, MDB_NOSYNC, 0) == 0);
    env->is_draft = false;
    return store__env_settle(env);
}

void store__env_close(struct store_env *env) {
    if (!env)
        return;
    if (env->mdb)
        mdb_env_close(env->mdb);
    free(env);
}

uint64_t store__env_file_bytes(const struct store_env *env) {
    struct stat info;
    int fd;
    if (mdb_env_get_fd(env->mdb, &fd) != 0 || fstat(fd, &info) != 0)
        return 0;
    return (uint64_t)info.st_blocks * 512;
}

uint64_t store__env_free_bytes(const struct store_env *env) {
    int fd;
    return mdb_env_get_fd(env->mdb, &fd) == 0 ? store__disk_free_bytes(fd) : 0;
}

size_t store__env_file_len(const struct store_env *env) {
    struct stat info;
    int fd;
    return mdb_env_get_fd(env->mdb, &fd) == 0 && fstat(fd, &info) == 0 ? (size_t)info.st_size : 0;
}

size_t store__env_map_bytes(const struct store_env *env) {
    MDB_envinfo info;
    CHECK(mdb_env_info(env->mdb, &info) == 0);
    return info.me_mapsize;
}

/* LMDB does not say where its map is. But a leaf page begins with its own number, so any small
 * record leads to page 0. */
uint8_t *store__env_map(struct store_reader *reader) {
    struct bytes key, record;
    size_t number;
    if (store__reader_seek(reader, (struct bytes){0}, &key, &record) != STATUS_OK)
        return NULL;
    const uint8_t *page = key.data - (uintptr_t)key.data % reader->env->page_bytes;
    memcpy(&number, page, sizeof number);
    return (uint8_t *)(uintptr_t)page - number * reader->env->page_bytes;
}

void store__env_expect(const struct store_env *env, uint64_t page, uint64_t count) {
    (void)posix_fadvise(env->reserve.fd, (off_t)(page * env->page_bytes),
                        (off_t)(count * env->page_bytes), POSIX_FADV_WILLNEED); /* advice */
}

void store__env_drop_pages(struct store_env *env) {
    struct store_reader reader;
    if (store__reader_open(env, &reader) != STATUS_OK)
        return;
    uint8_t *map = store__env_map(&reader);
    size_t bytes = (size_t)atomic_load(&env->used_pages) * env->page_bytes;
    if (map)
        (void)madvise(map, bytes, MADV_DONTNEED); /* advice */
    store__reader_close(&reader);
}
