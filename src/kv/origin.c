#include "kv/origin.h"

#include "kv/key_index.h"
#include "kv/origin_records.h"

_Static_assert(KV_ORIGIN_USER_REVISIONS < KV_ORIGIN_USER_ID_MAX, "a free ID is always found");

/* ---- Keys ---------------------------------------------------------------------------------- */

static struct bytes newest_key(void) {
    static const uint8_t key[] = {KV_TABLE_CONFIGURATION, KV_ORIGIN_NEWEST};
    return bytes_of(key, sizeof key);
}

static struct bytes open_key(void) {
    static const uint8_t key[] = {KV_TABLE_CONFIGURATION, KV_ORIGIN_OPEN};
    return bytes_of(key, sizeof key);
}

static struct kv_origin_key user_key(enum kv_origin_part part, int64_t revision, uint32_t id) {
    uint32_t big_endian = htobe32(id);
    struct kv_origin_key key = kv__origin_key(part, revision | (KV_ORIGIN_USER_REVISIONS - 1));
    memcpy(key.data + key.len, &big_endian, sizeof big_endian);
    key.len += sizeof big_endian;
    return key;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* The ID is a hash of the name, or the next free number after it. A known name is copied to the
 * memtable, which changes no state and spares the next writes a search on the disk. */
static enum status store_user(struct kv_machine *m, struct bytes name, uint32_t *ret_id) {
    for (uint32_t id = kv__crc32c(0, name);;) {
        struct bytes record;
        id = id % KV_ORIGIN_USER_ID_MAX + 1;
        struct kv_origin_key key = user_key(KV_ORIGIN_USER, m->meta.revision, id);
        enum status status = kv__origin_get(m, kv__origin_key_bytes(&key), &record);
        if (status != STATUS_OK)
            return status;
        if (record.data && !bytes_equal(kv__origin_body(record), name))
            continue;
        *ret_id = id;
        bool is_in_memtable =
            record.data && kv__memtable_find(m->view.active, kv__origin_key_bytes(&key));
        return is_in_memtable ? STATUS_OK
                              : kv__origin_put(m, kv__origin_key_bytes(&key), record, name);
    }
}

static int64_t last_revision_of(struct bytes page) {
    struct bytes block = {0};
    for (struct wire_reader r = wire_reader_of(page); r.len > 0 && !r.has_failed;)
        block = wire_get_bytes(&r);
    return kv__origin_block_revision(block);
}

static enum status store_full_block(struct kv_machine *m, struct bytes block) {
    uint8_t memory[KV_ORIGIN_PAGE_BYTES_MAX];
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    struct bytes record;
    enum status status = kv__origin_get(m, open_key(), &record);
    struct bytes page = kv__origin_body(record);
    wire_put(&w, page.data, page.len);
    wire_put_bytes(&w, block);
    if (status == STATUS_OK && w.has_failed) {
        struct kv_origin_key key = kv__origin_key(KV_ORIGIN_PAGE, last_revision_of(page));
        status = kv__origin_put(m, kv__origin_key_bytes(&key), (struct bytes){0}, page);
        w = wire_writer_of(memory, sizeof memory);
        wire_put_bytes(&w, block);
    }
    return status == STATUS_OK ? kv__origin_put(m, open_key(), record, bytes_of(memory, w.len))
                               : status;
}

static enum status store(struct kv_machine *m, const struct kv_origin *origin) {
    struct kv_stored_origin stored = {.revision = m->meta.revision,
                                      .at_ms = origin->at_ms,
                                      .cause = origin->cause,
                                      .address = origin->address};
    struct bytes record;
    struct kv_origin_block block;
    bool is_split = false;
    enum status status = kv__origin_get(m, newest_key(), &record);
    if (status == STATUS_OK && origin->user.len > 0)
        status = store_user(m, origin->user, &stored.user_id);
    if (status == STATUS_OK)
        status = kv__origin_block_add(kv__origin_body(record), stored, m->meta.logged_ms, &block,
                                      &is_split);
    if (status == STATUS_OK && is_split)
        status = store_full_block(m, kv__origin_body(record));
    return status == STATUS_OK
               ? kv__origin_put(m, newest_key(), record, bytes_of(block.data, block.len))
               : status;
}

static enum status store_message(struct kv_machine *m, struct bytes message) {
    struct kv_origin_key key = kv__origin_key(KV_ORIGIN_MESSAGE, m->meta.revision);
    return kv__origin_put(m, kv__origin_key_bytes(&key), (struct bytes){0}, message);
}

enum status kv__origin_apply(struct kv_machine *m, const struct kv_request *request,
                             const struct kv_meta *before) {
    enum status status = STATUS_OK;
    if (m->meta.revision > before->revision) {
        const struct kv_origin origin = kv__request_origin(request);
        status = store(m, &origin);
        if (status == STATUS_OK && origin.message.len > 0)
            status = store_message(m, origin.message);
    }
    return status == STATUS_OK ? kv__origin_sweep(m, request, before) : status;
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

enum status kv__origin_page_each(struct bytes page, kv_origin_visit *visit, void *context) {
    return walk_page(&(struct walk){.last = INT64_MAX, .visit = visit, .context = context}, page);
}

static enum status walk_pages(struct kv_machine *m, enum kv_origin_part part, struct walk *walk) {
    struct kv_origin_key first = kv__origin_key(part, walk->first);
    struct kv_origin_key end = kv__origin_key(part, INT64_MAX);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_before(&cursor, &m->view, kv__origin_key_bytes(&first),
                                                kv__origin_key_bytes(&end));
    while (status == STATUS_OK && !walk->is_done) {
        status = walk_page(walk, kv__origin_body(cursor.record));
        if (status == STATUS_OK && !walk->is_done)
            status = kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status walk_all(struct kv_machine *m, struct walk walk) {
    struct bytes page = {0};
    struct bytes block = {0};
    enum status status = walk_pages(m, KV_ORIGIN_PAGE, &walk);
    if (status == STATUS_OK && !walk.is_done)
        status = kv__origin_get(m, open_key(), &page);
    if (status == STATUS_OK)
        status = walk_page(&walk, kv__origin_body(page));
    if (status == STATUS_OK && !walk.is_done)
        status = kv__origin_get(m, newest_key(), &block);
    return status == STATUS_OK && block.data ? walk_block(&walk, kv__origin_body(block)) : status;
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

static enum status find_stored(struct kv_machine *m, int64_t revision,
                               struct kv_stored_origin *stored) {
    const struct walk walk = {revision, revision, copy_origin, stored, .is_done = false};
    struct walk of_kept = walk;
    enum status status = revision < m->meta.compact_revision
                             ? walk_pages(m, KV_ORIGIN_KEPT_PAGE, &of_kept)
                             : STATUS_OK;
    return status == STATUS_OK && stored->at_ms == 0 ? walk_all(m, walk) : status;
}

static enum status find_user(struct kv_machine *m, int64_t revision, uint32_t id,
                             struct bytes *ret_record) {
    struct kv_origin_key key = user_key(KV_ORIGIN_USER, revision, id);
    struct kv_origin_key kept = user_key(KV_ORIGIN_KEPT_USER, revision, id);
    enum status status = kv__view_get(&m->view, kv__origin_key_bytes(&key), ret_record);
    return status == STATUS_NOT_FOUND
               ? kv__view_get(&m->view, kv__origin_key_bytes(&kept), ret_record)
               : status;
}

enum status kv__origin_of_version(struct kv_machine *m, int64_t revision,
                                  struct kv_origin *ret_origin) {
    struct kv_stored_origin stored = {0};
    struct bytes user = {0}, message = {0};
    struct kv_origin_key message_key = kv__origin_key(KV_ORIGIN_MESSAGE, revision);
    enum status status = revision > 0 ? find_stored(m, revision, &stored) : STATUS_OK;
    if (status == STATUS_OK && stored.user_id != 0)
        status = find_user(m, revision, stored.user_id, &user);
    if (status == STATUS_NOT_FOUND && revision < m->meta.compact_revision) {
        *ret_origin = (struct kv_origin){0}; /* a sweep without `keeps_origins` took the name */
        return STATUS_OK;
    }
    if (status == STATUS_OK && stored.at_ms != 0)
        status = kv__origin_get(m, kv__origin_key_bytes(&message_key), &message);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    *ret_origin = (struct kv_origin){.at_ms = stored.at_ms,
                                     .cause = stored.cause,
                                     .user = kv__origin_body(user),
                                     .address = stored.address,
                                     .message = kv__origin_body(message)};
    return STATUS_OK;
}

enum status kv_machine_origin(struct kv_machine *m, int64_t revision,
                              struct kv_origin *ret_origin) {
    return kv__origin_of_version(m, revision >= m->meta.compact_revision ? revision : 0,
                                 ret_origin);
}

/* The permission to read a key must not reveal who writes other keys. Of the compacted versions,
 * only the one that was in force at the compacted revision counts. */
static enum status read_change(struct kv_machine *m, const struct kv_key_change *change,
                               struct kv_origin *ret_origin) {
    struct kv_slot slot;
    struct kv_version version = {0};
    bool wants_newest = change->revision == 0;
    int64_t revision = wants_newest ? m->meta.revision : change->revision;
    bool is_compacted = revision < m->meta.compact_revision;
    enum status status = kv__key_find(m, KV_TABLE_KEY, change->key, &slot);
    if (status == STATUS_OK && !slot.is_found)
        status = kv__key_find(m, KV_TABLE_DELETED, change->key, &slot);
    if (status == STATUS_OK && slot.is_found && is_compacted)
        status = kv__version_at(m, slot.entry.place, m->meta.compact_revision, &version);
    else if (status == STATUS_OK && slot.is_found)
        status = kv__version_until(m, slot.entry.place, revision, &version);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    bool is_change = status == STATUS_OK && (wants_newest || version.place.revision == revision);
    return kv__origin_of_version(m, is_change ? version.place.revision : 0, ret_origin);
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
