#include "kv/origin.h"

#include "kv/key_index.h"

enum part { PART_NEWEST = 0xfc, PART_OPEN = 0xfd, PART_USER = 0xfe, PART_PAGE = 0xff };

/* A record of this size fills exactly one LMDB page. */
#define PAGE_BYTES_MAX (4 * KIB - 16 - KV_SEAL_BYTES)

/* A user name is stored again after this many revisions, so compaction needs no refcounts. */
#define USER_REVISIONS INT64_C(65536)
_Static_assert(USER_REVISIONS < KV_ORIGIN_USER_ID_MAX, "a free ID is always found");

/* Old origins are removed this many revisions at a time, as a search per command slows puts. */
#define SWEEP_STRIDE 256

/* The most records of a part that one command removes. The next compaction removes the rest. */
#define SWEEP_RECORDS_MAX 4096

/* ---- Keys ---------------------------------------------------------------------------------- */

#define PREFIX_BYTES ((size_t)2)

/* A shorter kv_internal_key, because clearing the full one takes longer than writing a block. */
struct key {
    uint8_t data[PREFIX_BYTES + sizeof(uint64_t) + sizeof(uint32_t)];
    size_t len;
};

static struct bytes bytes_of_key(const struct key *key) {
    return bytes_of(key->data, key->len);
}

static struct bytes newest_key(void) {
    static const uint8_t key[] = {KV_TABLE_CONFIGURATION, PART_NEWEST};
    return bytes_of(key, sizeof key);
}

static struct bytes open_key(void) {
    static const uint8_t key[] = {KV_TABLE_CONFIGURATION, PART_OPEN};
    return bytes_of(key, sizeof key);
}

static struct key key_of(enum part part, int64_t revision) {
    uint64_t big_endian = htobe64((uint64_t)revision);
    struct key key = {{KV_TABLE_CONFIGURATION, (uint8_t)part}, PREFIX_BYTES + sizeof big_endian};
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

/* Empty for no record. */
static struct bytes body_of(struct bytes record) {
    return record.data ? bytes_of(record.data + KV_SEAL_BYTES, record.len - KV_SEAL_BYTES) : record;
}

/* A missing record has data NULL. */
static enum status get(struct kv_machine *m, struct bytes key, struct bytes *ret_record) {
    *ret_record = (struct bytes){0};
    enum status status = kv__view_get(&m->view, key, ret_record);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum status put(struct kv_machine *m, struct bytes key, struct bytes old,
                       struct bytes body) {
    return kv__machine_put(m, key, old, body, (struct bytes){0});
}

/* The ID is a hash of the name, or the next free number after it. A known name is copied to the
 * memtable, which changes no state and spares the next writes a search on the disk. */
static enum status store_user(struct kv_machine *m, struct bytes name, uint32_t *ret_id) {
    for (uint32_t id = kv__crc32c(0, name);;) {
        struct bytes record;
        id = id % KV_ORIGIN_USER_ID_MAX + 1;
        struct key key = user_key(m->meta.revision, id);
        enum status status = get(m, bytes_of_key(&key), &record);
        if (status != STATUS_OK)
            return status;
        if (record.data && !bytes_equal(body_of(record), name))
            continue;
        *ret_id = id;
        bool is_in_memtable = record.data && kv__memtable_find(m->view.active, bytes_of_key(&key));
        return is_in_memtable ? STATUS_OK : put(m, bytes_of_key(&key), record, name);
    }
}

static int64_t last_revision_of(struct bytes page) {
    struct bytes block = {0};
    for (struct wire_reader r = wire_reader_of(page); r.len > 0 && !r.has_failed;)
        block = wire_get_bytes(&r);
    return kv__origin_block_revision(block);
}

static enum status store_full_block(struct kv_machine *m, struct bytes block) {
    uint8_t memory[PAGE_BYTES_MAX];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    struct bytes record;
    enum status status = get(m, open_key(), &record);
    struct bytes page = body_of(record);
    wire_put(&w, page.data, page.len);
    wire_put_bytes(&w, block);
    if (status == STATUS_OK && w.has_failed) {
        struct key key = key_of(PART_PAGE, last_revision_of(page));
        status = put(m, bytes_of_key(&key), (struct bytes){0}, page);
        w = wire_writer_of(memory, sizeof memory);
        wire_put_bytes(&w, block);
    }
    return status == STATUS_OK ? put(m, open_key(), record, bytes_of(memory, w.len)) : status;
}

static enum status store(struct kv_machine *m, const struct kv_origin *origin) {
    struct kv_stored_origin stored = {.revision = m->meta.revision,
                                      .at_ms = origin->at_ms,
                                      .cause = origin->cause,
                                      .address = origin->address};
    struct bytes record;
    struct kv_origin_block block;
    bool is_split = false;
    enum status status = get(m, newest_key(), &record);
    if (status == STATUS_OK && origin->user.len > 0)
        status = store_user(m, origin->user, &stored.user_id);
    if (status == STATUS_OK)
        status =
            kv__origin_block_add(body_of(record), stored, m->meta.logged_ms, &block, &is_split);
    if (status == STATUS_OK && is_split)
        status = store_full_block(m, body_of(record));
    return status == STATUS_OK ? put(m, newest_key(), record, bytes_of(block.data, block.len))
                               : status;
}

/* Removes the records that end at a revision from `from`, included, to `to`, excluded. */
static enum status remove_between(struct kv_machine *m, enum part part, int64_t from, int64_t to) {
    struct key first = key_of(part, from);
    struct key end = key_of(part, to);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_in_table(&cursor, &m->view, bytes_of_key(&first));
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
    enum status status = remove_between(m, PART_PAGE, from, to);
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

/* Visits the origins from revision `first` to `last`, the oldest first. */
struct walk {
    int64_t first;
    int64_t last;
    kv_origin_visit *visit;
    void *context;
    bool is_done;
};

static enum status walk_block(struct walk *walk, struct bytes block) {
    struct kv_stored_origin origins[KV_ORIGIN_BLOCK_BYTES_MAX];
    size_t count = 0;
    int64_t newest = kv__origin_block_revision(block);
    if (newest < walk->first)
        return STATUS_OK;
    enum status status = kv__origin_block_decode(block, origins, &count);
    while (status == STATUS_OK && count-- > 0)
        if (origins[count].revision >= walk->first && origins[count].revision <= walk->last)
            walk->visit(walk->context, &origins[count]);
    walk->is_done = newest >= walk->last;
    return status;
}

static enum status walk_page(struct walk *walk, struct bytes page) {
    struct wire_reader r = wire_reader_of(page);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && r.len > 0 && !walk->is_done) {
        struct bytes block = wire_get_bytes(&r);
        status = r.has_failed ? STATUS_CORRUPT : walk_block(walk, block);
    }
    return status;
}

static enum status walk_full_pages(struct kv_machine *m, struct walk *walk) {
    struct key first = key_of(PART_PAGE, walk->first);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_in_table(&cursor, &m->view, bytes_of_key(&first));
    while (status == STATUS_OK && !walk->is_done) {
        status = walk_page(walk, body_of(cursor.record));
        if (status == STATUS_OK && !walk->is_done)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status walk_all(struct kv_machine *m, struct walk walk) {
    struct bytes page = {0};
    struct bytes block = {0};
    enum status status = walk_full_pages(m, &walk);
    if (status == STATUS_OK && !walk.is_done)
        status = get(m, open_key(), &page);
    if (status == STATUS_OK)
        status = walk_page(&walk, body_of(page));
    if (status == STATUS_OK && !walk.is_done)
        status = get(m, newest_key(), &block);
    return status == STATUS_OK && block.data ? walk_block(&walk, body_of(block)) : status;
}

enum status kv__origin_each(struct kv_machine *m, kv_origin_visit *visit, void *context) {
    return walk_all(m, (struct walk){.first = m->meta.compact_revision,
                                     .last = INT64_MAX,
                                     .visit = visit,
                                     .context = context});
}

static void copy_origin(void *context, const struct kv_stored_origin *origin) {
    *(struct kv_stored_origin *)context = *origin;
}

enum status kv_machine_origin(struct kv_machine *m, int64_t revision,
                              struct kv_origin *ret_origin) {
    struct kv_stored_origin stored = {0};
    struct bytes user = {0};
    enum status status = STATUS_OK;
    if (revision > 0 && revision >= m->meta.compact_revision)
        status = walk_all(m, (struct walk){.first = revision,
                                           .last = revision,
                                           .visit = copy_origin,
                                           .context = &stored});
    if (status == STATUS_OK && stored.user_id != 0) {
        struct key key = user_key(revision, stored.user_id);
        status = kv__view_get(&m->view, bytes_of_key(&key), &user);
    }
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    *ret_origin = (struct kv_origin){.at_ms = stored.at_ms,
                                     .cause = stored.cause,
                                     .user = body_of(user),
                                     .address = stored.address};
    return STATUS_OK;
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
