#include "store/lmdb/sums.h"

#include "base/wire.h"
#include "kv/record.h"
#include "os/file_attributes.h"
#include "store/read_at.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NAME "sums.journal"
#define NEW_NAME "sums.new.journal"

#define MAGIC "phlxsum2"
#define MAGIC_BYTES ((size_t)8)
#define HEAD_BYTES (MAGIC_BYTES + STORE_BOOT_BYTES + 4)
#define FILE_MODE 0640

/* What a flush of the default size changes, so that it is one write. */
#define CHANGES_MAX ((size_t)8192)

/* So that a short journal is not written anew after every few commits. */
#define SPARE_BYTES ((uint64_t)256 * KIB)

struct change {
    uint32_t page;
    uint32_t sum;
};

/* As it is in the file. Only this machine reads it, so the numbers are in its byte order. */
struct store_sums_record {
    uint32_t crc; /* of what follows */
    uint32_t count;
    uint64_t transaction; /* 0: the next record belongs to the same commit */
    struct change changes[CHANGES_MAX];
};

#define RECORD_HEAD_BYTES offsetof(struct store_sums_record, changes)

/* ---- The file ------------------------------------------------------------------------------ */

static void close_files(struct store_sums *sums) {
    (void)close(sums->fd); /* nobody relies on it */
    (void)close(sums->folder);
    free(sums->record);
    sums->fd = -1;
    sums->transaction = 0;
}

/* Without the file, nothing is lost but time. */
static void give_up(struct store_sums *sums) {
    (void)unlinkat(sums->folder, NAME, 0);
    (void)unlinkat(sums->folder, NEW_NAME, 0);
    close_files(sums);
}

static void write_at(struct store_sums *sums, const void *memory, size_t len, uint64_t offset) {
    ssize_t written;
    do
        written = pwrite(sums->fd, memory, len, (off_t)offset);
    while (written < 0 && errno == EINTR);
    if (written != (ssize_t)len)
        give_up(sums);
}

/* ---- The head ------------------------------------------------------------------------------ */

static const char any_boot[STORE_BOOT_BYTES];

static bool read_boot(char ret_boot[STORE_BOOT_BYTES]) {
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    bool is_read = fd >= 0 && store__read_at(fd, 0, ret_boot, STORE_BOOT_BYTES) == STATUS_OK;
    if (fd >= 0)
        (void)close(fd); /* only read from */
    return is_read;
}

static void write_head(struct store_sums *sums, const char boot[STORE_BOOT_BYTES]) {
    uint8_t memory[HEAD_BYTES];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put(&w, MAGIC, MAGIC_BYTES);
    wire_put(&w, boot, STORE_BOOT_BYTES);
    wire_put_u32(&w, kv__crc32c(0, bytes_of(memory, w.len)));
    write_at(sums, memory, sizeof memory, 0);
}

/* Whether the records count on this boot. */
static bool read_head(const struct store_sums *sums) {
    uint8_t memory[HEAD_BYTES];
    if (store__read_at(sums->fd, 0, memory, sizeof memory) != STATUS_OK)
        return false;
    struct wire_reader r = wire_reader_of(bytes_of(memory, sizeof memory));
    struct bytes magic = wire_get(&r, MAGIC_BYTES);
    struct bytes boot = wire_get(&r, STORE_BOOT_BYTES);
    return bytes_equal(magic, bytes_of(MAGIC, MAGIC_BYTES)) &&
           wire_get_u32(&r) == kv__crc32c(0, bytes_of(memory, HEAD_BYTES - 4)) &&
           (bytes_equal(boot, bytes_of(sums->boot, STORE_BOOT_BYTES)) ||
            bytes_equal(boot, bytes_of(any_boot, STORE_BOOT_BYTES)));
}

/* ---- Records ------------------------------------------------------------------------------- */

static size_t record_bytes(const struct store_sums_record *record) {
    return RECORD_HEAD_BYTES + record->count * sizeof *record->changes;
}

static uint32_t crc_of(const struct store_sums_record *record) {
    const uint8_t *data = (const uint8_t *)record;
    return kv__crc32c(0, bytes_of(data + sizeof record->crc,
                                  record_bytes(record) - sizeof record->crc));
}

static void write_record(struct store_sums *sums, uint64_t transaction) {
    struct store_sums_record *record = sums->record;
    size_t len = record_bytes(record);
    record->transaction = transaction;
    record->crc = crc_of(record);
    write_at(sums, record, len, sums->len);
    if (sums->fd < 0)
        return;
    sums->len += len;
    record->count = 0;
}

static void add_change(struct store_sums *sums, uint64_t page, uint32_t sum) {
    struct store_sums_record *record = sums->record;
    if (sums->fd < 0)
        return;
    record->changes[record->count++] = (struct change){.page = (uint32_t)page, .sum = sum};
    if (record->count == CHANGES_MAX)
        write_record(sums, 0);
}

/* Reads the record at `*offset` and moves on to the next one. False: none is there, or it is torn
 * or damaged. */
static bool read_record(const struct store_sums *sums, uint64_t *offset) {
    struct store_sums_record *record = sums->record;
    if (store__read_at(sums->fd, *offset, record, RECORD_HEAD_BYTES) != STATUS_OK ||
        record->count > CHANGES_MAX ||
        store__read_at(sums->fd, *offset + RECORD_HEAD_BYTES, record->changes,
                       record->count * sizeof *record->changes) != STATUS_OK ||
        record->crc != crc_of(record))
        return false;
    *offset += record_bytes(record);
    return true;
}

/* What follows the last complete commit does not count. */
static void find_last_commit(struct store_sums *sums) {
    uint64_t offset = HEAD_BYTES;
    while (read_record(sums, &offset))
        if (sums->record->transaction > 0) {
            sums->transaction = sums->record->transaction;
            sums->len = offset;
        }
    sums->record->count = 0;
}

/* ---- Opening and closing ------------------------------------------------------------------- */

static bool open_files(const char *folder, struct store_sums *sums) {
    sums->folder = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (sums->folder < 0)
        return false;
    sums->fd = openat(sums->folder, NAME, O_RDWR | O_CREAT | O_CLOEXEC, FILE_MODE);
    if (sums->fd < 0)
        (void)close(sums->folder);
    return sums->fd >= 0;
}

/* From now on the file counts on this boot only, and the disk has to know that before more is
 * written to it. */
static void claim(struct store_sums *sums) {
    write_head(sums, sums->boot);
    if (sums->fd >= 0 && fdatasync(sums->fd) != 0)
        give_up(sums);
}

void store__sums_open(const char *folder, struct store_sums *ret_sums) {
    struct store_sums sums = {.fd = -1, .len = HEAD_BYTES};
    sums.record = calloc(1, sizeof *sums.record);
    if (!sums.record || !read_boot(sums.boot) || !open_files(folder, &sums)) {
        free(sums.record);
        *ret_sums = (struct store_sums){.fd = -1};
        return;
    }
    (void)unlinkat(sums.folder, NEW_NAME, 0); /* a kill may have left it */
    if (read_head(&sums))
        find_last_commit(&sums);
    if (ftruncate(sums.fd, (off_t)sums.len) == 0)
        claim(&sums);
    else
        give_up(&sums);
    *ret_sums = sums;
}

void store__sums_close(struct store_sums *sums) {
    if (sums->fd < 0)
        return;
    /* The kernel reports a failed write once, and may have dropped what it could not write. */
    if (fdatasync(sums->fd) != 0)
        give_up(sums);
    else
        write_head(sums, any_boot);
    if (sums->fd >= 0)
        close_files(sums);
}

enum status store__sums_remove(struct store_sums *sums, int folder) {
    if (sums->fd >= 0)
        close_files(sums);
    bool is_removed = unlinkat(folder, NAME, 0) == 0 || errno == ENOENT;
    return is_removed && (fsync(folder) == 0 || errno == EINVAL) ? STATUS_OK : STATUS_IO;
}

void store__sums_move(struct store_sums *sums, int folder) {
    if (sums->fd >= 0 && (renameat(sums->folder, NAME, folder, NAME) != 0 ||
                          dup3(folder, sums->folder, O_CLOEXEC) < 0))
        give_up(sums);
}

bool store__sums_fit(const struct store_sums *sums, uint64_t transaction) {
    return sums->transaction > 0 &&
           (sums->transaction == transaction || sums->transaction + 1 == transaction);
}

void store__sums_clear(struct store_sums *sums) {
    if (sums->fd < 0)
        return;
    sums->transaction = 0;
    sums->len = HEAD_BYTES;
    if (ftruncate(sums->fd, (off_t)sums->len) != 0)
        give_up(sums);
}

/* ---- The checksums ------------------------------------------------------------------------- */

static void set_value(struct store_sums *sums, uint64_t page, uint32_t sum) {
    __atomic_store_n(&sums->values[page], sum, __ATOMIC_RELAXED); /* pinned lookups read it */
    if (sum != 0 && page >= sums->used_pages)
        sums->used_pages = page + 1;
}

static bool take_record(struct store_sums *sums) {
    const struct store_sums_record *record = sums->record;
    for (size_t i = 0; i < record->count; i++) {
        if (record->changes[i].page >= sums->page_count)
            return false;
        set_value(sums, record->changes[i].page, record->changes[i].sum);
    }
    return true;
}

enum status store__sums_load(struct store_sums *sums, uint32_t *values, size_t page_count) {
    uint64_t offset = HEAD_BYTES;
    sums->values = values;
    sums->page_count = page_count;
    if (sums->fd < 0)
        return STATUS_OK;
    while (offset < sums->len)
        if (!read_record(sums, &offset) || !take_record(sums))
            return STATUS_CORRUPT;
    sums->record->count = 0;
    return STATUS_OK;
}

void store__sums_set(struct store_sums *sums, uint64_t page, uint32_t sum) {
    CHECK(page < sums->page_count);
    set_value(sums, page, sum);
    add_change(sums, page, sum);
}

/* The old file keeps its name until the new one is complete, so a kill leaves one of them. */
static void write_anew(struct store_sums *sums) {
    int fd = openat(sums->folder, NEW_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd < 0) {
        give_up(sums);
        return;
    }
    (void)close(sums->fd); /* only its name is needed */
    sums->fd = fd;
    sums->len = HEAD_BYTES;
    write_head(sums, sums->boot);
    for (size_t page = 0; page < sums->used_pages; page++)
        if (sums->values[page] != 0)
            add_change(sums, page, sums->values[page]);
    if (sums->fd >= 0)
        write_record(sums, sums->transaction);
    if (sums->fd >= 0 && (!file_attributes_keep(sums->fd, sums->folder, NAME) ||
                          renameat(sums->folder, NEW_NAME, sums->folder, NAME) != 0))
        give_up(sums);
}

void store__sums_end(struct store_sums *sums, uint64_t transaction) {
    if (sums->fd < 0)
        return;
    sums->transaction = transaction;
    write_record(sums, transaction);
    if (sums->fd >= 0 && sums->len > SPARE_BYTES + 2 * sums->used_pages * sizeof(struct change))
        write_anew(sums);
}
