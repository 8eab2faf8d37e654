#include "kv/origin.h"

#include "kv/key_index.h"

enum part { PART_NEWEST = 0xfd, PART_USER = 0xfe, PART_BLOCK = 0xff };

/* A name is stored again after this many revisions, so compaction needs no reference counts. */
#define USER_REVISIONS INT64_C(65536)
_Static_assert(USER_REVISIONS < KV_ORIGIN_USER_ID_MAX, "a free ID is always found");

/* Origins follow the sweep in strides, as a search in each command would slow puts. */
#define SWEEP_STRIDE 64

/* The most records of a part that one command removes. The next compaction removes the rest. */
#define SWEEP_RECORDS_MAX 4096

/* ---- Keys ---------------------------------------------------------------------------------- */

#define PREFIX_BYTES ((size_t)2)

/* Not a struct kv_internal_key, which takes longer to clear than a block takes to write. */
struct key {
    uint8_t data[PREFIX_BYTES + sizeof(uint64_t) + sizeof(uint32_t)];
    size_t len;
};

static struct bytes bytes_of_key(const struct key *key) {
    return bytes_of(key->data, key->len);
}

static struct bytes newest_key(void) {
    static const uint8_t key[] = {KV_TABLE_SETTING, PART_NEWEST};
    return bytes_of(key, sizeof key);
}

static struct key key_of(enum part part, int64_t revision) {
    uint64_t big_endian = htobe64((uint64_t)revision);
    struct key key = {{KV_TABLE_SETTING, (uint8_t)part}, PREFIX_BYTES + sizeof big_endian};
    memcpy(key.data + PREFIX_BYTES, &big_endian, sizeof big_endian);
    return key;
}

static struct key user_key(int64_t revision, uint32_t id) {
    uint32_t big_endian = htobe32(id);
    struct key key = key_of(PART_USER, revision | (USER_REVISIONS - 1));
    memcpy(key.data + key.len, &big_endian, sizeof big_endian);
    key.len += sizeof big_endian;
    return key;
}

static struct bytes body_of(struct bytes record) {
    struct wire_reader r = kv__machine_body(record);
    return bytes_of(r.data, r.len);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum status put_new(struct kv_machine *m, struct key key, struct bytes body) {
    return kv__machine_put(m, bytes_of_key(&key), (struct bytes){0}, body, (struct bytes){0});
}

/* The ID is a hash of the name, or the next free number after it. */
static enum status store_user(struct kv_machine *m, struct bytes name, uint32_t *ret_id) {
    for (uint32_t id = kv__crc32c(0, name);;) {
        struct bytes record;
        id = id % KV_ORIGIN_USER_ID_MAX + 1;
        struct key key = user_key(m->meta.revision, id);
        enum status status = kv__view_get(&m->view, bytes_of_key(&key), &record);
        if (status == STATUS_OK && !bytes_equal(body_of(record), name))
            continue;
        *ret_id = id;
        return status == STATUS_NOT_FOUND ? put_new(m, key, name) : status;
    }
}

static enum status store(struct kv_machine *m, const struct kv_origin *origin) {
    struct kv_stored_origin stored = {.revision = m->meta.revision,
                                      .at_ms = origin->at_ms,
                                      .cause = origin->cause,
                                      .address = origin->address};
    struct bytes record = {0};
    struct kv_origin_block block;
    bool is_split = false;
    enum status status =
        origin->user.len > 0 ? store_user(m, origin->user, &stored.user_id) : STATUS_OK;
    if (status == STATUS_OK)
        status = kv__view_get(&m->view, newest_key(), &record);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    struct bytes old = record.data ? body_of(record) : record;
    status = kv__origin_block_add(old, stored, m->meta.logged_ms, &block, &is_split);
    if (status == STATUS_OK && is_split)
        status = put_new(m, key_of(PART_BLOCK, kv__origin_block_revision(old)), old);
    if (status != STATUS_OK)
        return status;
    return kv__machine_put(m, newest_key(), record, bytes_of(block.data, block.len),
                           (struct bytes){0});
}

/* Removes the records that end at a revision from `from`, included, to `to`, excluded. */
static enum status remove_between(struct kv_machine *m, enum part part, int64_t from, int64_t to) {
    struct key first = key_of(part, from);
    struct key end = key_of(part, to);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, bytes_of_key(&first));
    for (size_t i = 0; status == STATUS_OK && i < SWEEP_RECORDS_MAX; i++) {
        if (bytes_compare(cursor.key, bytes_of_key(&end)) >= 0)
            break;
        status = kv__machine_remove(m, cursor.key, cursor.record);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static int64_t swept_until(const struct kv_meta *meta) {
    return meta->sweep_revision != 0 ? meta->sweep_revision - meta->sweep_revision % SWEEP_STRIDE
                                     : meta->compact_revision;
}

static enum status follow_sweep(struct kv_machine *m, const struct kv_meta *before) {
    int64_t from = m->meta.compact_revision > before->compact_revision ? 0 : swept_until(before);
    int64_t to = swept_until(&m->meta);
    if (to <= from)
        return STATUS_OK;
    enum status status = remove_between(m, PART_BLOCK, from, to);
    return status == STATUS_OK ? remove_between(m, PART_USER, from, to) : status;
}

enum status kv__origin_apply(struct kv_machine *m, const struct kv_request *request,
                             const struct kv_meta *before) {
    enum status status = STATUS_OK;
    if (m->meta.revision > before->revision) {
        const struct kv_origin origin = kv__request_origin(request);
        status = store(m, &origin);
    }
    return status == STATUS_OK ? follow_sweep(m, before) : status;
}

/* ---- Reading ------------------------------------------------------------------------------- */

struct decoded {
    struct kv_stored_origin origins[KV_ORIGIN_BLOCK_BYTES_MAX]; /* the newest first */
    size_t count;
};

static enum status decode(struct bytes record, struct decoded *ret_block) {
    return kv__origin_block_decode(body_of(record), ret_block->origins, &ret_block->count);
}

/* The only block that can have the revision. */
static enum status find_block(struct kv_machine *m, int64_t revision, struct decoded *ret_block) {
    struct key key = key_of(PART_BLOCK, revision);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, bytes_of_key(&key));
    if (status == STATUS_NOT_FOUND)
        status = kv__view_get(&m->view, newest_key(), &cursor.record);
    return status == STATUS_OK ? decode(cursor.record, ret_block) : status;
}

static enum status load(struct kv_machine *m, const struct kv_stored_origin *stored,
                        struct kv_origin *ret_origin) {
    struct kv_origin origin = {.at_ms = stored->at_ms,
                               .cause = stored->cause,
                               .address = stored->address};
    if (stored->user_id != 0) {
        struct key key = user_key(stored->revision, stored->user_id);
        struct bytes record;
        enum status status = kv__view_get(&m->view, bytes_of_key(&key), &record);
        if (status != STATUS_OK)
            return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
        origin.user = body_of(record);
    }
    *ret_origin = origin;
    return STATUS_OK;
}

enum status kv_machine_origin(struct kv_machine *m, int64_t revision,
                              struct kv_origin *ret_origin) {
    struct decoded block;
    bool is_kept = revision > 0 && revision >= m->meta.compact_revision;
    enum status status = is_kept ? find_block(m, revision, &block) : STATUS_NOT_FOUND;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    for (size_t i = 0; status == STATUS_OK && i < block.count; i++)
        if (block.origins[i].revision == revision)
            return load(m, &block.origins[i], ret_origin);
    *ret_origin = (struct kv_origin){0};
    return STATUS_OK;
}

static enum status visit_block(struct kv_machine *m, struct bytes record, kv_origin_visit *visit,
                               void *context) {
    struct decoded block;
    enum status status = decode(record, &block);
    if (status != STATUS_OK)
        return status;
    for (size_t i = block.count; i-- > 0;)
        if (block.origins[i].revision >= m->meta.compact_revision)
            visit(context, &block.origins[i]);
    return STATUS_OK;
}

enum status kv__origin_each(struct kv_machine *m, kv_origin_visit *visit, void *context) {
    struct key first = key_of(PART_BLOCK, m->meta.compact_revision);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, bytes_of_key(&first));
    while (status == STATUS_OK) {
        status = visit_block(m, cursor.record, visit, context);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    if (status == STATUS_NOT_FOUND)
        status = kv__view_get(&m->view, newest_key(), &cursor.record);
    if (status == STATUS_OK)
        status = visit_block(m, cursor.record, visit, context);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The permission to read a key must not reveal who writes other keys. */
static enum status read_change(struct kv_machine *m, const struct kv_key_change *change,
                               struct kv_origin *ret_origin) {
    struct kv_slot slot;
    struct kv_version version = {0};
    enum status status = kv__key_find(m, KV_TABLE_KEY, change->key, &slot);
    if (status == STATUS_OK && !slot.is_found)
        status = kv__key_find(m, KV_TABLE_DELETED, change->key, &slot);
    if (status == STATUS_OK && slot.is_found)
        status = kv__version_until(m, slot.entry.place, change->revision, &version);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    bool is_change = version.place.revision == change->revision;
    return kv_machine_origin(m, is_change ? change->revision : 0, ret_origin);
}

enum status kv__origins_read(struct kv_machine *m, const struct kv_request *request,
                             struct kv_response *response) {
    struct kv_origin *origins =
        arena_take(&m->results, (request->change_count + 1) * sizeof *origins);
    enum status status = origins ? STATUS_OK : STATUS_NO_MEMORY;
    for (size_t i = 0; i < request->change_count && status == STATUS_OK; i++)
        status = read_change(m, &request->changes[i], &origins[i]);
    response->origins = origins;
    response->origin_count = status == STATUS_OK ? request->change_count : 0;
    return status;
}

const char *kv_cause_text(enum kv_cause cause) {
    static const char *const texts[] = {[KV_CAUSE_REQUEST] = "request",
                                        [KV_CAUSE_LEASE_REVOKED] = "lease-revoked",
                                        [KV_CAUSE_LEASE_EXPIRED] = "lease-expired"};
    return texts[cause];
}
