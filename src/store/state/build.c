#include "store/state/build.h"

enum status store__build_start(struct store_build *build,
                               const struct store_snapshot_info *origin) {
    if (store__draft_machine(build->draft))
        return STATUS_OK;
    struct kv_meta meta =
        origin->version == STORE_STREAM_VERSION_1 ? kv_import_meta(&origin->meta) : origin->meta;
    if (build->first_table > KV_TABLE_META) /* a paused entry is dropped too, and applied anew */
        meta.is_partial = false;
    return store__draft_start(build->draft, &meta);
}

/* Records of version 1.0 go through the machine, which gives the keys a history. */
enum status store__build_record(struct store_build *build, const struct store_snapshot_info *origin,
                                struct bytes key, struct bytes record) {
    if (key.data[0] < build->first_table)
        return STATUS_OK;
    if (origin->version != STORE_STREAM_VERSION_1)
        return store__draft_append(build->draft, key, record);
    enum status status = store__build_start(build, origin);
    if (status == STATUS_OK)
        status = kv_machine_import(store__draft_machine(build->draft), key, record);
    return status == STATUS_OK ? store__draft_make_room(build->draft) : status;
}

static enum status take_record(void *context, struct bytes key, struct bytes record) {
    struct store_build *build = context;
    return store__build_record(build, store__stream_info(build->stream), key, record);
}

enum status store__build_init(struct store_build *build, struct store_directory *directory,
                              const char *name) {
    *build = (struct store_build){0};
    enum status status = store__stream_new(directory ? take_record : NULL, build, &build->stream);
    return status == STATUS_OK && directory ? store__draft_new(directory, name, &build->draft)
                                            : status;
}

void store__build_close(struct store_build *build) {
    store__draft_free(build->draft);
    store__stream_free(build->stream);
    *build = (struct store_build){0};
}
