#include "store/state/flush_journal.h"

#include "store/directory.h"
#include "store/read_at.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC "phlxflsh"
#define MAGIC_BYTES ((size_t)8)
#define VERSION 1
#define HEAD_BYTES (MAGIC_BYTES + 4 + 8 + 4 + KV_META_BYTES + 4)
#define META_BYTES_1 ((size_t)88)
#define RECORD_HEAD_BYTES ((size_t)6)
#define DELETED UINT32_MAX
#define FILE_MODE 0640

/* Bytes that are written to the file at once. */
#define CHUNK_BYTES (256 * KIB)

/* ---- The file ------------------------------------------------------------------------------ */

/* Keep the blocks that the file has, also on a full disk. A sparse copy gets the rest later. */
static enum status open_reserve(struct store_journal *journal) {
    struct stat info;
    if (fstat(journal->fd, &info) != 0)
        return STATUS_IO;
    uint64_t bytes = (uint64_t)info.st_size;
    enum status status = store__reserve_open(&journal->reserve, journal->fd, 0,
                                             bytes > HEAD_BYTES ? bytes : HEAD_BYTES);
    return status == STATUS_DISK_FULL && bytes >= HEAD_BYTES ? STATUS_OK : status;
}

enum status store__journal_open(const char *folder, uint64_t reserve_bytes,
                                struct store_journal *ret_journal) {
    char path[PATH_MAX];
    int len = snprintf(path, sizeof path, "%s/flush.journal", folder);
    if (len < 0 || (size_t)len >= sizeof path)
        return STATUS_INVALID;
    struct store_journal journal = {.reserve_bytes = reserve_bytes};
    journal.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, FILE_MODE);
    if (journal.fd < 0)
        return store__disk_status();
    enum status status = open_reserve(&journal);
    if (status == STATUS_OK)
        status = store__directory_sync(folder);
    if (status != STATUS_OK) {
        (void)close(journal.fd); /* nothing was written to it */
        return status;
    }
    *ret_journal = journal;
    (void)store__journal_has_room(ret_journal); /* without space, a flush finds out */
    return STATUS_OK;
}

void store__journal_close(struct store_journal *journal) {
    if (journal->fd > 0)
        (void)close(journal->fd); /* every journal was synced */
    journal->fd = 0;
}

void store__journal_trim(struct store_journal *journal) {
    (void)!ftruncate(journal->fd, HEAD_BYTES); /* after a failure it only keeps its space */
}

bool store__journal_has_room(struct store_journal *journal) {
    return store__reserve_extend(&journal->reserve, journal->reserve_bytes, HEAD_BYTES) ==
           STATUS_OK;
}

/* ---- Writing ------------------------------------------------------------------------------- */

struct output {
    int fd;
    uint64_t offset; /* of the next write */
    uint32_t crc;    /* of what was written so far */
    size_t len;
    uint8_t memory[CHUNK_BYTES];
};

/* The space was allocated before. But a copy-on-write file system (btrfs) may need new blocks even
 * to overwrite existing ones, so a full disk may show here too, first as a short write. */
static enum status write_all(int fd, struct bytes bytes, uint64_t offset) {
    while (bytes.len > 0) {
        ssize_t written = pwrite(fd, bytes.data, bytes.len, (off_t)offset);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return written == 0 ? STATUS_IO : store__disk_status();
        bytes = bytes_of(bytes.data + written, bytes.len - (size_t)written);
        offset += (uint64_t)written;
    }
    return STATUS_OK;
}

static enum status drain(struct output *o) {
    enum status status = write_all(o->fd, bytes_of(o->memory, o->len), o->offset);
    o->offset += o->len;
    o->len = 0;
    return status;
}

static enum status put(struct output *o, struct bytes bytes) {
    enum status status = STATUS_OK;
    o->crc = kv__crc32c(o->crc, bytes);
    while (bytes.len > 0 && status == STATUS_OK) {
        size_t room = sizeof o->memory - o->len;
        size_t len = bytes.len < room ? bytes.len : room;
        memcpy(o->memory + o->len, bytes.data, len);
        o->len += len;
        bytes = bytes_of(bytes.data + len, bytes.len - len);
        if (o->len == sizeof o->memory)
            status = drain(o);
    }
    return status;
}

static enum status put_record(void *context, struct bytes key, struct bytes record) {
    struct output *o = context;
    uint8_t head[RECORD_HEAD_BYTES];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u8(&w, (uint8_t)(key.len & 0xff));
    wire_put_u8(&w, (uint8_t)(key.len >> 8));
    wire_put_u32(&w, record.data ? (uint32_t)record.len : DELETED);
    enum status status = put(o, bytes_of(head, w.len));
    if (status == STATUS_OK)
        status = put(o, key);
    if (status == STATUS_OK && record.len > 0)
        status = put(o, record);
    return status;
}

static enum status put_head(const struct store_journal *journal, const struct kv_flush *flush,
                            uint64_t body_bytes, uint32_t body_crc) {
    uint8_t head[HEAD_BYTES];
    uint8_t meta[KV_META_BYTES];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    kv__meta_encode(&flush->meta, meta);
    wire_put(&w, MAGIC, MAGIC_BYTES);
    wire_put_u32(&w, VERSION);
    wire_put_u64(&w, body_bytes);
    wire_put_u32(&w, body_crc);
    wire_put(&w, meta, sizeof meta);
    wire_put_u32(&w, kv__crc32c(0, bytes_of(head, w.len)));
    CHECK(w.len == HEAD_BYTES);
    return write_all(journal->fd, bytes_of(head, w.len), 0);
}

static enum status count_record(void *context, struct bytes key, struct bytes record) {
    uint64_t *bytes = context;
    *bytes += RECORD_HEAD_BYTES + key.len + record.len;
    return STATUS_OK;
}

static enum status write_body(const struct store_journal *journal,
                              const struct store_flush_part *part, uint32_t *ret_crc) {
    struct output *o = malloc(sizeof *o);
    if (!o)
        return STATUS_NO_MEMORY;
    o->fd = journal->fd;
    o->offset = HEAD_BYTES;
    o->crc = 0;
    o->len = 0;
    enum status status = store__part_each(part, put_record, o);
    if (status == STATUS_OK)
        status = drain(o);
    *ret_crc = o->crc;
    free(o);
    return status;
}

enum status store__journal_write(struct store_journal *journal, const struct kv_flush *flush,
                                 const struct store_flush_part *part) {
    uint64_t bytes = 0;
    uint32_t crc = 0;
    enum status status = store__part_each(part, count_record, &bytes);
    if (status == STATUS_OK)
        status = store__reserve_extend(&journal->reserve, HEAD_BYTES + bytes, HEAD_BYTES);
    if (status == STATUS_OK)
        status = write_body(journal, part, &crc);
    if (status == STATUS_OK)
        status = put_head(journal, flush, bytes, crc);
    if (status == STATUS_OK && fdatasync(journal->fd) != 0)
        status = store__disk_status(); /* the next attempt writes the whole journal again */
    return status;
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct head {
    uint64_t body_bytes;
    uint32_t body_crc;
    struct kv_meta meta;
};

static size_t meta_bytes(const struct store_journal *journal) {
    return journal->is_version_1 ? META_BYTES_1 : KV_META_BYTES;
}

static size_t head_bytes(const struct store_journal *journal) {
    return HEAD_BYTES - KV_META_BYTES + meta_bytes(journal);
}

static enum status decode_head(const struct store_journal *journal, struct bytes bytes,
                               struct head *ret_head) {
    struct wire_reader r = wire_reader_of(bytes);
    struct bytes magic = wire_get(&r, MAGIC_BYTES);
    uint32_t version = wire_get_u32(&r);
    struct head head = {.body_bytes = wire_get_u64(&r)};
    head.body_crc = wire_get_u32(&r);
    struct bytes meta = wire_get(&r, meta_bytes(journal));
    uint32_t crc = wire_get_u32(&r);
    if (memcmp(magic.data, MAGIC, MAGIC_BYTES) != 0)
        return magic.data[0] == 0 ? STATUS_NOT_FOUND : STATUS_CORRUPT;
    if (crc != kv__crc32c(0, bytes_of(bytes.data, bytes.len - 4)))
        return STATUS_CORRUPT;
    if (version != VERSION)
        return STATUS_UNSUPPORTED;
    enum status status = journal->is_version_1 ? kv__meta_decode_1(meta, &head.meta)
                                               : kv__meta_decode(meta, &head.meta);
    if (status == STATUS_OK)
        *ret_head = head;
    return status;
}

static enum status read_head(const struct store_journal *journal, struct head *ret_head) {
    uint8_t bytes[HEAD_BYTES];
    struct stat info;
    enum status status = store__read_at(journal->fd, 0, bytes, head_bytes(journal));
    if (status == STATUS_OK)
        status = decode_head(journal, bytes_of(bytes, head_bytes(journal)), ret_head);
    if (status != STATUS_OK)
        return status;
    if (fstat(journal->fd, &info) != 0)
        return STATUS_IO;
    return ret_head->body_bytes <= (uint64_t)info.st_size - head_bytes(journal) ? STATUS_OK
                                                                                : STATUS_CORRUPT;
}

enum status store__journal_read(const struct store_journal *journal, struct kv_meta *ret_meta,
                                uint8_t **ret_body, size_t *ret_len) {
    struct head head = {0};
    enum status status = read_head(journal, &head);
    if (status != STATUS_OK)
        return status;
    size_t len = (size_t)head.body_bytes;
    uint8_t *body = malloc(len > 0 ? len : 1);
    if (!body)
        return STATUS_NO_MEMORY;
    status = store__read_at(journal->fd, head_bytes(journal), body, len);
    if (status == STATUS_OK && kv__crc32c(0, bytes_of(body, len)) != head.body_crc)
        status = STATUS_CORRUPT;
    if (status != STATUS_OK) {
        free(body);
        return status;
    }
    *ret_meta = head.meta;
    *ret_body = body;
    *ret_len = len;
    return STATUS_OK;
}

enum status store__journal_next(struct wire_reader *body, struct bytes *ret_key,
                                struct bytes *ret_record) {
    if (body->len == 0)
        return STATUS_NOT_FOUND;
    size_t key_len = wire_get_u8(body);
    key_len |= (size_t)wire_get_u8(body) << 8;
    uint32_t record_len = wire_get_u32(body);
    struct bytes key = wire_get(body, key_len);
    struct bytes record = {0};
    if (record_len != DELETED)
        record = wire_get(body, record_len);
    if (body->has_failed || key.len == 0)
        return STATUS_CORRUPT;
    *ret_key = key;
    *ret_record = record;
    return STATUS_OK;
}
