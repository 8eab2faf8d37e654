#include "store/internal.h"

static enum status read_meta(struct store_reader *reader, enum store_log_meta meta,
                             struct bytes *ret_record) {
    uint8_t memory[STORE_LOG_META_KEY_BYTES];
    enum status status = store__reader_get(reader, store__log_meta_key(meta, memory), ret_record);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

enum status store__log_head_read(struct store_reader *reader, struct store_log_head *ret_head) {
    struct bytes record;
    enum status status = read_meta(reader, STORE_LOG_IDENTITY, &record);
    if (status == STATUS_OK)
        status = store__log_identity_decode(record, &ret_head->identity);
    if (status == STATUS_OK)
        status = read_meta(reader, STORE_LOG_HARD, &record);
    if (status == STATUS_OK)
        status = store__log_hard_decode(record, &ret_head->hard);
    if (status == STATUS_OK)
        status = read_meta(reader, STORE_LOG_CUT, &record);
    if (status == STATUS_OK)
        status = store__log_cut_decode(record, &ret_head->cut);
    if (status == STATUS_OK)
        status = read_meta(reader, STORE_LOG_STATE, &record);
    if (status == STATUS_OK)
        status = store__log_state_decode(record, &ret_head->state_generation);
    if (status == STATUS_OK)
        status = read_meta(reader, STORE_LOG_SEGMENTS, &record);
    if (status == STATUS_OK)
        status = store__log_segments_decode(record, &ret_head->segments);
    if (status == STATUS_OK)
        status = read_meta(reader, STORE_LOG_BOOTSTRAP, &record);
    if (status == STATUS_OK)
        status = store__log_bootstrap_decode(record, &ret_head->bootstrap);
    return status;
}

static enum status put_meta(struct store_writer *writer, enum store_log_meta meta,
                            struct bytes record) {
    uint8_t memory[STORE_LOG_META_KEY_BYTES];
    return store__writer_put(writer, store__log_meta_key(meta, memory), record);
}

enum status store__log_head_put(struct store_writer *writer, const struct store_log_head *head) {
    uint8_t memory[STORE_LOG_META_BYTES_MAX];
    enum status status =
        put_meta(writer, STORE_LOG_HARD, store__log_hard_record(&head->hard, memory));
    if (status == STATUS_OK)
        status = put_meta(writer, STORE_LOG_IDENTITY,
                          store__log_identity_record(&head->identity, memory));
    if (status == STATUS_OK)
        status = put_meta(writer, STORE_LOG_CUT, store__log_cut_record(&head->cut, memory));
    if (status == STATUS_OK)
        status = put_meta(writer, STORE_LOG_STATE,
                          store__log_state_record(head->state_generation, memory));
    if (status == STATUS_OK)
        status = put_meta(writer, STORE_LOG_SEGMENTS,
                          store__log_segments_record(&head->segments, memory));
    if (status == STATUS_OK)
        status = put_meta(writer, STORE_LOG_BOOTSTRAP,
                          store__log_bootstrap_record(&head->bootstrap, memory));
    return status;
}

enum status store__log_head_save(struct store_log *log, const struct store_log_head *head) {
    struct store_demand demand = {0};
    struct store_writer writer;
    if (store__log_has_failed(log))
        return STATUS_IO;
    enum status status = store__writer_begin(log->env, &demand, true, &writer);
    if (status == STATUS_OK)
        status = store__writer_end(&writer, store__log_head_put(&writer, head));
    if (status == STATUS_OK)
        log->head = *head;
    return status;
}

static enum status fill(struct store_env *env, const struct store_log_head *head,
                        const struct store_note *notes, size_t note_count) {
    struct store_demand demand = {.single_pages = 1};
    struct store_writer writer;
    enum status status = store__writer_begin(env, &demand, true, &writer);
    if (status != STATUS_OK)
        return status;
    status = store__log_head_put(&writer, head);
    for (size_t i = 0; i < note_count && status == STATUS_OK; i++)
        status = store__log_note_put(&writer, &notes[i]);
    return store__writer_end(&writer, status);
}

enum status store__log_create(struct store_directory *directory, const char *name,
                              const struct store_log_head *head, const struct store_note *notes,
                              size_t note_count) {
    struct store_env_options options = {0};
    struct store_log_head complete = *head;
    char folder[PATH_MAX];
    struct store_env *env;
    enum status status = store__directory_join(directory, name, folder);
    if (status == STATUS_OK)
        status = store__env_open(directory, name, &options, &env);
    if (status != STATUS_OK)
        return status;
    status = store__log_segments_create(folder, head->identity.id, 0, &complete.segments);
    if (status == STATUS_OK)
        status = fill(env, &complete, notes, note_count);
    store__env_close(env);
    return status;
}
