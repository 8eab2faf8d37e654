/* A stream that the CLI of version 1.0 accepts: format 1, with the complete stream of today's
 * format wrapped in it (stream.h). */
#include "kv/load.h"
#include "store/snapshot/save.h"

#include <stdlib.h>

struct wrapping {
    struct store_snapshot *snapshot;
    struct store_stream_content complete;
    struct kv_machine *machine;
    kv_record_visit *visit;
    void *context;
    enum kv_table table; /* the table that is being copied */
    uint64_t part_count;
    uint8_t record[KV_RECORD_1_BYTES_MAX];
};

/* ---- The records of format 1 --------------------------------------------------------------- */

static enum status emit(struct wrapping *w, struct bytes key, struct bytes body) {
    memcpy(w->record + KV_SEAL_BYTES, body.data, body.len);
    kv__record_seal(key, w->record, KV_SEAL_BYTES + body.len);
    return w->visit(w->context, key, bytes_of(w->record, KV_SEAL_BYTES + body.len));
}

static enum status emit_part(void *context, struct bytes chunk) {
    struct wrapping *w = context;
    uint64_t number = htobe64(w->part_count++);
    uint8_t key[1 + sizeof number] = {KV_TABLE_CONFIGURATION};
    memcpy(key + 1, &number, sizeof number);
    return emit(w, bytes_of(key, sizeof key), chunk);
}

/* STATUS_NOT_FOUND: the table has ended. */
static enum status copy_record(void *context, struct bytes key, struct bytes record) {
    struct wrapping *w = context;
    if (key.data[0] > w->table)
        return STATUS_NOT_FOUND;
    return key.data[0] == w->table && !store__is_wrapper(key) ? w->visit(w->context, key, record)
                                                              : STATUS_OK;
}

static enum status copy_table(struct wrapping *w, enum kv_table table) {
    w->table = table;
    enum status status = store_snapshot_each(w->snapshot, copy_record, w);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status emit_keys(struct wrapping *w) {
    struct kv_item item = {0};
    enum status status = kv_load_next_item(w->machine, &item);
    while (status == STATUS_OK) {
        status = kv__item_emit_1(&item, w->record, w->visit, w->context);
        if (status == STATUS_OK)
            status = kv_load_next_item(w->machine, &item);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status each_record(void *source, kv_record_visit *visit, void *context) {
    static const uint8_t mark[] = {KV_TABLE_SESSION};
    struct wrapping *w = source;
    uint64_t cluster_id = htole64(w->complete.cluster_id);
    w->visit = visit;
    w->context = context;
    w->part_count = 0;
    enum status status =
        emit(w, bytes_of(mark, sizeof mark), bytes_of(&cluster_id, sizeof cluster_id));
    if (status == STATUS_OK)
        status = copy_table(w, KV_TABLE_SESSION);
    if (status == STATUS_OK)
        status = emit_keys(w);
    if (status == STATUS_OK)
        status = copy_table(w, KV_TABLE_CONFIGURATION);
    return status == STATUS_OK ? store__stream_save(&w->complete, emit_part, w) : status;
}

/* ---- The stream ---------------------------------------------------------------------------- */

/* A pass over the records before the stream begins. */
struct survey {
    struct kv_meta *meta;
    kv_sink *sink;
    void *context;
    size_t silent_bytes;
};

/* Empty chunks keep the client from timing out meanwhile. */
static enum status keep_alive(struct survey *survey, struct bytes record) {
    survey->silent_bytes += record.len;
    if (survey->silent_bytes < MIB)
        return STATUS_OK;
    survey->silent_bytes = 0;
    return survey->sink(survey->context, bytes_of("", 0));
}

static enum status check_record(void *survey, struct bytes key, struct bytes record) {
    return kv__record_fits_1(key, record) ? keep_alive(survey, record) : STATUS_UNSUPPORTED;
}

static enum status count_record(void *context, struct bytes key, struct bytes record) {
    struct survey *survey = context;
    (void)key;
    survey->meta->record_count++;
    survey->meta->hash += kv__record_hash(record);
    return keep_alive(survey, record);
}

/* The header has the count and the hash, so the records are made twice. */
static enum status save(struct wrapping *w, kv_sink *sink, void *context) {
    struct store_stream_content wrapper = {STORE_STREAM_VERSION_1, w->complete.cluster_id,
                                           w->complete.meta, w, each_record};
    struct survey survey = {.meta = &wrapper.meta, .sink = sink, .context = context};
    const struct kv_machine_config config = {.base = store__snapshot_base(w->snapshot),
                                             .meta = wrapper.meta,
                                             .memtable_bytes = MIB};
    enum status status = store_snapshot_each(w->snapshot, check_record, &survey);
    if (status == STATUS_UNSUPPORTED)
        return store__stream_save(&w->complete, sink, context);
    wrapper.meta.record_count = wrapper.meta.hash = 0;
    if (status == STATUS_OK)
        status = kv_machine_new(&config, &w->machine);
    if (status == STATUS_OK)
        status = each_record(w, count_record, &survey);
    return status == STATUS_OK ? store__stream_save(&wrapper, sink, context) : status;
}

enum status store_snapshot_save_1(struct store_state *state, uint64_t cluster_id,
                                  uint64_t growth_bytes_max, kv_sink *sink, void *context) {
    struct wrapping *w = calloc(1, sizeof *w);
    if (!w)
        return STATUS_NO_MEMORY;
    enum status status = store_snapshot_open(state, growth_bytes_max, &w->snapshot);
    if (status == STATUS_OK) {
        w->complete = store__snapshot_content(w->snapshot, cluster_id);
        status = save(w, sink, context);
        kv_machine_free(w->machine);
        store_snapshot_close(w->snapshot);
    }
    free(w);
    return status;
}
