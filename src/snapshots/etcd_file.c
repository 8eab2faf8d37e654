/* Sends a snapshot as etcd's own clients expect it: a file of bbolt, which etcdutl restores. */
#include "etcd_data/bolt/writer.h"
#include "etcd_data/checksum.h"
#include "etcd_data/etcd_record.h"
#include "snapshots/internal.h"

#include <stdlib.h>

#define CHUNK_BYTES (256 * KIB)

struct file {
    struct bolt_writer *writer;
    size_t bucket_count; /* of kv_etcd_buckets: those that have begun */
    struct arena arena;
    struct rpc_stream *stream;
    struct etcd_checksum checksum;
    size_t len;
    uint8_t chunk[CHUNK_BYTES];
};

/* ---- To the client --------------------------------------------------------------------------- */

static enum status send_chunk(struct file *file) {
    size_t len = file->len;
    file->len = 0;
    etcd_checksum_add(&file->checksum, bytes_of(file->chunk, len));
    return len > 0 ? rpc_stream_write(file->stream, bytes_of(file->chunk, len)) : STATUS_OK;
}

static enum status write_bytes(void *context, struct bytes bytes) {
    struct file *file = context;
    enum status status = STATUS_OK;
    while (bytes.len > 0 && status == STATUS_OK) {
        size_t len = least(bytes.len, CHUNK_BYTES - file->len);
        memcpy(file->chunk + file->len, bytes.data, len);
        file->len += len;
        bytes = bytes_of(bytes.data + len, bytes.len - len);
        if (file->len == CHUNK_BYTES)
            status = send_chunk(file);
    }
    return status;
}

/* ---- The records ----------------------------------------------------------------------------- */

static enum status next_bucket(struct file *file) {
    CHECK(file->bucket_count < KV_ETCD_BUCKETS);
    return bolt_writer_bucket(file->writer, kv_etcd_buckets[file->bucket_count++]);
}

static bool is_in(const struct file *file, const char *bucket) {
    return file->bucket_count > 0 && strcmp(kv_etcd_buckets[file->bucket_count - 1], bucket) == 0;
}

/* Buckets without a record are there, too. */
static enum status put(void *context, const char *bucket, struct bytes key, struct bytes value) {
    struct file *file = context;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && !is_in(file, bucket))
        status = next_bucket(file);
    return status == STATUS_OK ? bolt_writer_put(file->writer, key, value) : status;
}

/* The first time nothing is written, so only this notices that the client is gone. */
static enum status put_record(void *context, struct bytes key, struct bytes record) {
    struct file *file = context;
    if (rpc_stream_is_over(file->stream))
        return STATUS_ABORTED;
    enum status status = kv_etcd_record(key, record, &file->arena, put, file);
    arena_clear(&file->arena);
    return status;
}

static enum status write_file(struct file *file, struct store_snapshot *snapshot,
                              const struct bolt_plan *plan, struct bolt_plan *ret_plan) {
    file->bucket_count = 0;
    enum status status = bolt_writer_new(plan, write_bytes, file, &file->writer);
    if (status != STATUS_OK)
        return status;
    status = store_snapshot_each(snapshot, put_record, file);
    if (status == STATUS_OK)
        status = kv_etcd_meta(store_snapshot_meta(snapshot), put, file);
    if (status == STATUS_OK)
        status = bolt_writer_finish(file->writer, ret_plan);
    bolt_writer_free(file->writer);
    return status == STATUS_OK ? send_chunk(file) : status;
}

enum status snapshots__send_etcd(struct store_state *state, struct rpc_stream *stream) {
    struct store_snapshot *snapshot;
    struct bolt_plan plan;
    struct file *file = calloc(1, sizeof *file);
    if (!file)
        return STATUS_NO_MEMORY;
    file->stream = stream;
    etcd_checksum_init(&file->checksum);
    enum status status = store_snapshot_open(state, store_state_growth_bytes(state), &snapshot);
    if (status == STATUS_OK) {
        status = write_file(file, snapshot, NULL, &plan);
        if (status == STATUS_OK)
            status = write_file(file, snapshot, &plan, &plan);
        store_snapshot_close(snapshot);
    }
    etcd_checksum_finish(&file->checksum, file->chunk);
    if (status == STATUS_OK) /* etcd's clients expect it as the last message */
        status = rpc_stream_write(stream, bytes_of(file->chunk, SHA256_BYTES));
    arena_close(&file->arena);
    free(file);
    return status;
}
