#include "store/state/draft.h"

#include <stdlib.h>

/* Each flush rewrites most pages of the key index, so fewer flushes are faster. */
#define MEMTABLE_BYTES (48 * MIB)

/* LMDB keeps the pages that a transaction changes on the heap. A record that is not appended may
 * change a page of its own, so it counts as at least SCATTERED_BYTES. */
#define TRANSACTION_BYTES (8 * MIB)
#define SCATTERED_BYTES (2 * KIB)

struct store_draft {
    struct store_env *env;
    struct store_guard *guard; /* NULL: no page checksums are saved */
    struct store_writer writer;
    size_t written_bytes; /* in the open transaction; 0: there is none */
    struct kv_machine *machine;
    struct store_reader view; /* the machine's base */
};

enum status store__draft_new(struct store_directory *directory, const char *name,
                             struct store_draft **ret_draft) {
    const struct store_env_options options = {.is_draft = true};
    struct store_draft *draft = calloc(1, sizeof *draft);
    if (!draft)
        return STATUS_NO_MEMORY;
    enum status status = store__env_open(directory, name, &options, &draft->env);
    if (status == STATUS_OK)
        *ret_draft = draft;
    else
        free(draft);
    return status;
}

enum status store__draft_keep_sums(struct store_draft *draft, const char *path) {
    struct store_sums sums;
    store__sums_open(path, &sums);
    return store__guard_new(draft->env, &sums, false, &draft->guard);
}

/* ---- Transactions -------------------------------------------------------------------------- */

static enum status end_transaction(struct store_draft *draft, enum status so_far) {
    if (draft->written_bytes == 0)
        return so_far;
    draft->written_bytes = 0;
    enum status status = store__writer_end(&draft->writer, so_far);
    if (status != STATUS_OK || !draft->guard)
        return status;
    status = store__guard_follow(draft->guard);
    store__env_drop_pages(draft->env);
    return status;
}

/* Make sure that a transaction is open and has room for `bytes`. */
static enum status reserve(struct store_draft *draft, size_t bytes) {
    enum status status = STATUS_OK;
    if (draft->written_bytes + bytes > TRANSACTION_BYTES)
        status = end_transaction(draft, STATUS_OK);
    if (status == STATUS_OK && draft->written_bytes == 0) {
        const struct store_demand demand = {
            .single_pages = store__env_leaf_pages(draft->env, TRANSACTION_BYTES + bytes)};
        status = store__writer_begin(draft->env, &demand, true, &draft->writer);
    }
    if (status == STATUS_OK)
        draft->written_bytes += bytes;
    return status;
}

enum status store__draft_append(struct store_draft *draft, struct bytes key, struct bytes record) {
    uint8_t *place;
    enum status status = reserve(draft, key.len + record.len);
    if (status == STATUS_OK)
        status = store__writer_append(&draft->writer, key, record.len, &place);
    if (status == STATUS_OK)
        memcpy(place, record.data, record.len);
    return status;
}

static enum status write_record(void *context, struct bytes key, struct bytes record) {
    struct store_draft *draft = context;
    enum status status = reserve(draft, SCATTERED_BYTES + record.len);
    if (status != STATUS_OK)
        return status;
    if (record.data)
        return store__writer_put(&draft->writer, key, record);
    status = store__writer_delete(&draft->writer, key);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- The machine --------------------------------------------------------------------------- */

static enum status view_get(void *context, struct bytes key, struct bytes *ret_record) {
    struct store_draft *draft = context;
    return store__reader_get(&draft->view, key, ret_record);
}

static enum status view_seek(void *context, struct bytes key, struct bytes *ret_key,
                             struct bytes *ret_record) {
    struct store_draft *draft = context;
    return store__reader_seek(&draft->view, key, ret_key, ret_record);
}

static enum status view_open(void *context) {
    struct store_draft *draft = context;
    enum status status = end_transaction(draft, STATUS_OK);
    return status == STATUS_OK ? store__reader_open(draft->env, &draft->view) : status;
}

enum status store__draft_start(struct store_draft *draft, const struct kv_meta *meta) {
    static const struct kv_base_ops ops = {.get = view_get, .seek = view_seek, .renew = view_open};
    const struct kv_machine_config config = {.base = {.ops = &ops, .context = draft},
                                             .meta = *meta,
                                             .memtable_bytes = MEMTABLE_BYTES,
                                             .step_work = KV_STEP_WORK};
    CHECK(!draft->machine);
    enum status status = view_open(draft);
    return status == STATUS_OK ? kv_machine_new(&config, &draft->machine) : status;
}

struct kv_machine *store__draft_machine(const struct store_draft *draft) {
    return draft->machine;
}

enum status store__draft_flush(struct store_draft *draft) {
    const struct kv_flush *flush = kv_machine_freeze(draft->machine);
    if (!flush)
        return STATUS_NO_MEMORY;
    store__reader_close(&draft->view); /* it would keep replaced pages from being reused */
    enum status status = kv_memtable_each(flush->memtable, write_record, draft);
    return status == STATUS_OK
               ? kv_machine_flushed(draft->machine, flush->generation, flush->number)
               : status;
}

enum status store__draft_make_room(struct store_draft *draft) {
    return kv_machine_has_room(draft->machine) ? STATUS_OK : store__draft_flush(draft);
}

/* ---- The end ------------------------------------------------------------------------------- */

uint64_t store__draft_used_bytes(struct store_draft *draft) {
    store__env_count_pages(draft->env);
    return atomic_load(&draft->env->live_pages) * draft->env->page_bytes;
}

enum status store__draft_finish(struct store_draft *draft, const struct kv_meta *meta) {
    uint8_t memory[STORE_META_RECORD_BYTES];
    enum status status = draft->machine ? store__draft_flush(draft) : STATUS_OK;
    if (status == STATUS_OK)
        status =
            write_record(draft, store__state_meta_key(), store__state_meta_record(meta, memory));
    status = end_transaction(draft, status);
    return status == STATUS_OK ? store__env_settle(draft->env) : status;
}

void store__draft_free(struct store_draft *draft) {
    if (!draft)
        return;
    (void)end_transaction(draft, STATUS_ABORTED); /* aborting cannot fail */
    kv_machine_free(draft->machine);
    if (draft->view.txn)
        store__reader_close(&draft->view);
    store__guard_free(draft->guard);
    store__env_close(draft->env);
    free(draft);
}
