#include "store/state/copy.h"

#include "store/lmdb/ahead.h"

/* LMDB keeps the pages that a transaction changes on the heap. */
#define TRANSACTION_BYTES (2 * MIB)

/* The share of a leaf of the key index that stays free. */
#define SPARE_DIVISOR 16

/* ---- Transactions -------------------------------------------------------------------------- */

static enum status commit(struct store_copy *copy, enum status status) {
    if (copy->written_bytes == 0)
        return status;
    copy->written_bytes = 0;
    status = store__writer_end(&copy->writer, status);
    return status == STATUS_OK ? store__guard_follow(copy->target->guard) : status;
}

/* Makes sure that a transaction is open, with disk space for `bytes`. */
static enum status admit(struct store_copy *copy, size_t bytes) {
    struct store_env *env = copy->target->env;
    bool is_full = copy->written_bytes + bytes > TRANSACTION_BYTES;
    enum status status = is_full ? commit(copy, STATUS_OK) : STATUS_OK;
    if (status == STATUS_OK && copy->written_bytes == 0) {
        const struct store_demand demand = {
            .single_pages = store__env_leaf_pages(env, TRANSACTION_BYTES),
            .run_pages = bytes / env->page_bytes,
        };
        status = store__writer_begin(env, &demand, true, &copy->writer);
    }
    copy->written_bytes += status == STATUS_OK ? bytes : 0;
    return status;
}

/* ---- Records that are not copied yet ------------------------------------------------------- */

static struct bytes next_key(const struct store_copy *copy) {
    static const uint8_t first[] = {KV_TABLE_META + 1};
    return copy->next_len > 0 ? bytes_of(copy->next, copy->next_len)
                              : bytes_of(first, sizeof first);
}

size_t store__copy_spare_bytes(const struct store_env *env, struct bytes key) {
    return key.len > 0 && key.data[0] == KV_TABLE_KEY ? env->page_bytes / SPARE_DIVISOR : 0;
}

/* A larger placeholder starts a new leaf if the record would take spare bytes. */
static enum status place_last(struct store_writer *writer, struct bytes key, size_t len,
                              uint8_t **ret_record) {
    size_t spare = store__copy_spare_bytes(writer->env, key);
    if (spare == 0 || STORE_NODE_HEAD_BYTES + key.len + len + spare > writer->env->node_bytes_max)
        return store__writer_append(writer, key, len, ret_record);
    enum status status = store__writer_append(writer, key, len + spare, ret_record);
    return status == STATUS_OK ? store__writer_place(writer, key, len, ret_record) : status;
}

static enum status append(struct store_copy *copy, struct bytes key, struct bytes record) {
    struct bytes body;
    uint8_t *place = NULL;
    if (key.len >= sizeof copy->next)
        return STATUS_CORRUPT;
    enum status status = kv__record_open(key, record, &body);
    if (status == STATUS_OK)
        status = admit(copy, key.len + record.len);
    if (status == STATUS_OK)
        status = place_last(&copy->writer, key, record.len, &place);
    if (status != STATUS_OK)
        return status;
    memcpy(place, record.data, record.len);
    copy->records++;
    copy->hash += kv__record_hash(record);
    memcpy(copy->next, key.data, key.len);
    copy->next[key.len] = 0;
    copy->next_len = key.len + 1;
    return STATUS_OK;
}

enum status store__copy_extend(struct store_copy *copy, struct store_reader *source,
                               size_t bytes_max, bool *ret_is_complete) {
    struct bytes key;
    struct bytes record;
    struct store_ahead ahead;
    size_t bytes = 0;
    if (copy->status != STATUS_OK)
        return copy->status;
    store__ahead_begin(&ahead, source, next_key(copy));
    enum status status = store__reader_seek(source, next_key(copy), &key, &record);
    while (status == STATUS_OK && bytes < bytes_max) {
        bytes += key.len + record.len;
        store__ahead_follow(&ahead, key, record);
        status = append(copy, key, record);
        if (status == STATUS_OK)
            status = store__reader_next(source, &key, &record);
    }
    *ret_is_complete = status == STATUS_NOT_FOUND;
    copy->status = commit(copy, *ret_is_complete ? STATUS_OK : status);
    return copy->status;
}

/* ---- Records that change after they were copied -------------------------------------------- */

static enum status replace(void *context, struct bytes key, struct bytes record) {
    struct store_copy *copy = context;
    struct bytes old = {0};
    if (bytes_compare(key, next_key(copy)) >= 0)
        return STATUS_OK;
    enum status status = admit(copy, copy->target->env->page_bytes + record.len);
    if (status == STATUS_OK)
        status = store__writer_get(&copy->writer, key, &old);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    if (old.data) {
        copy->records--;
        copy->hash -= kv__record_hash(old);
    }
    if (!record.data)
        return old.data ? store__writer_delete(&copy->writer, key) : STATUS_OK;
    copy->records++;
    copy->hash += kv__record_hash(record);
    return store__writer_put(&copy->writer, key, record);
}

void store__copy_follow(struct store_copy *copy, const struct kv_flush *flush) {
    if (copy->status == STATUS_OK)
        copy->status = commit(copy, kv_memtable_each(flush->memtable, replace, copy));
}

enum status store__copy_finish(struct store_copy *copy, struct store_reader *source) {
    uint8_t memory[STORE_META_RECORD_BYTES];
    struct kv_meta meta;
    enum status status = store__state_meta_read(source, &meta);
    if (status == STATUS_NOT_FOUND) /* nothing was ever flushed */
        return copy->records == 0 ? STATUS_OK : STATUS_CORRUPT;
    if (status != STATUS_OK)
        return status;
    if (meta.record_count != copy->records || meta.hash != copy->hash)
        return STATUS_CORRUPT;
    status = admit(copy, sizeof memory);
    if (status == STATUS_OK)
        status = store__writer_put(&copy->writer, store__state_meta_key(),
                                   store__state_meta_record(&meta, memory));
    return commit(copy, status);
}
