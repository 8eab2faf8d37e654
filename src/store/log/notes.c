/* Notes: small durable values of other rooms, stored with the log. */
#include "base/prefix.h"
#include "store/internal.h"

enum status store__log_note_put(struct store_writer *writer, const struct store_note *note) {
    uint8_t memory[STORE_LOG_NOTE_KEY_BYTES_MAX];
    struct bytes key = store__log_note_key(note->key, memory);
    uint8_t *record;
    if (note->value.len == 0) {
        enum status status = store__writer_delete(writer, key);
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    enum status status =
        store__writer_place(writer, key, STORE_LOG_HEAD_BYTES + note->value.len, &record);
    if (status == STATUS_OK)
        store__log_value_encode(note->value, key, record);
    return status;
}

static struct store_demand demand_of(const struct store_env *env, const struct store_note *notes,
                                     size_t count) {
    struct store_demand demand = {0};
    size_t leaf_bytes = 0;
    for (size_t i = 0; i < count; i++)
        demand.run_pages +=
            store__env_run_pages(env, 1 + notes[i].key.len,
                                 STORE_LOG_HEAD_BYTES + notes[i].value.len, &leaf_bytes);
    /* Each note may be in a leaf of its own, which is copied and may split. */
    demand.single_pages = 2 * count + store__env_leaf_pages(env, leaf_bytes);
    return demand;
}

static bool is_valid(const struct store_note *note) {
    return note->key.len > 0 && note->key.len <= STORE_NOTE_KEY_BYTES_MAX &&
           note->value.len <= STORE_NOTE_VALUE_BYTES_MAX;
}

enum status store_log_notes_write(struct store_log *log, const struct store_note *notes,
                                  size_t count) {
    struct store_writer writer;
    for (size_t i = 0; i < count; i++)
        if (!is_valid(&notes[i]))
            return STATUS_INVALID;
    if (store__log_has_failed(log))
        return STATUS_IO;
    struct store_demand demand = demand_of(log->env, notes, count);
    enum status status = store__writer_begin(log->env, &demand, true, &writer);
    if (status != STATUS_OK)
        return status;
    for (size_t i = 0; i < count && status == STATUS_OK; i++)
        status = store__log_note_put(&writer, &notes[i]);
    return store__writer_end(&writer, status);
}

enum status store_log_note_write(struct store_log *log, struct bytes key, struct bytes value) {
    struct store_note note = {.key = key, .value = value};
    return store_log_notes_write(log, &note, 1);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum status copy(struct bytes value, uint8_t *memory, size_t capacity, size_t *ret_len) {
    if (value.len > capacity)
        return STATUS_OVERLOAD;
    memcpy(memory, value.data, value.len);
    *ret_len = value.len;
    return STATUS_OK;
}

enum status store_log_note_read(struct store_log *log, struct bytes key, uint8_t *memory,
                                size_t capacity, size_t *ret_len) {
    uint8_t key_memory[STORE_LOG_NOTE_KEY_BYTES_MAX];
    struct bytes record, value;
    struct store_reader reader;
    struct bytes full = store__log_note_key(key, key_memory);
    enum status status = store__reader_open(log->env, &reader);
    if (status != STATUS_OK)
        return status;
    status = store__reader_get(&reader, full, &record);
    if (status == STATUS_OK)
        status = store__log_value_decode(full, record, &value);
    if (status == STATUS_OK)
        status = copy(value, memory, capacity, ret_len);
    store__reader_close(&reader);
    return status;
}

static enum status visit_all(struct store_reader *reader, struct bytes prefix,
                             store_note_visit *visit, void *context) {
    struct bytes key, record, name, value;
    enum status status = store__reader_seek(reader, prefix, &key, &record);
    while (status == STATUS_OK && has_prefix(key, prefix)) {
        status = store__log_value_decode(key, record, &value);
        if (status == STATUS_OK && !store__log_name_of_note(key, &name))
            status = STATUS_CORRUPT;
        if (status == STATUS_OK)
            status = visit(context, name, value);
        if (status != STATUS_OK)
            return status;
        status = store__reader_next(reader, &key, &record);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status store_log_notes_each(struct store_log *log, struct bytes prefix,
                                 store_note_visit *visit, void *context) {
    uint8_t memory[STORE_LOG_NOTE_KEY_BYTES_MAX];
    struct store_reader reader;
    enum status status = store__reader_open(log->env, &reader);
    if (status != STATUS_OK)
        return status;
    status = visit_all(&reader, store__log_note_key(prefix, memory), visit, context);
    store__reader_close(&reader);
    return status;
}
