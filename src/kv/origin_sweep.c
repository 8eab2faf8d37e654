/* What a compaction does to the origins. Its sweep removes the pages and names that it passes.
 *
 * But a version that is still current stays, and needs its origin. So a command with
 * `keeps_origins` moves those records aside instead. The kept records and the messages are then
 * reviewed in rotation, faster than they are added: a record goes once none of its revisions has a
 * version, and a page loses the revisions that have none. No put pays for this, and nothing is
 * counted. The numbers below are part of the command format. */
#include "kv/origin_records.h"
#include "kv/version.h"

/* Old origins are removed this many revisions at a time, as a search per command slows puts. */
#define SWEEP_STRIDE 256

/* The most records of a part that one command removes. The next compaction removes the rest. */
#define SWEEP_RECORDS_MAX 4096

/* Reviews for each record that is added, and at the end of a sweep, which is also their limit. */
#define REVIEWS_PER_RECORD 2
#define REVIEWS_MAX 32

/* A page stays whole while its versions take this many times its space, each with some overhead.
 * So a review reads few versions, and few bytes. */
#define PAGE_WEIGHT_FACTOR 4
#define VERSION_WEIGHT ((size_t)256)
#define SURVIVORS_MAX 64
_Static_assert(PAGE_WEIGHT_FACTOR *KV_ORIGIN_PAGE_BYTES_MAX <= SURVIVORS_MAX * VERSION_WEIGHT,
               "the weight ends the search first");

/* The first record from `key` on, up to `end`. STATUS_NOT_FOUND: there is none. */
static enum status find_next(struct kv_machine *m, struct kv_origin_key *key,
                             const struct kv_origin_key *end, struct bytes *ret_record) {
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek_before(&cursor, &m->view, kv__origin_key_bytes(key),
                                                kv__origin_key_bytes(end));
    if (status != STATUS_OK)
        return status;
    if (cursor.key.len >= sizeof key->data)
        return STATUS_CORRUPT;
    memcpy(key->data, cursor.key.data, cursor.key.len);
    key->len = cursor.key.len;
    *ret_record = cursor.record;
    return STATUS_OK;
}

/* ---- The review ---------------------------------------------------------------------------- */

/* The revisions of a record that still have a version, in ascending order. */
struct survivors {
    int64_t revisions[SURVIVORS_MAX];
    size_t count;
    bool is_complete; /* false: the search has ended at its weight */
};

static enum status find_survivors(struct kv_machine *m, int64_t first, int64_t last,
                                  size_t weight_max, struct survivors *survivors) {
    struct kv_internal_key from, end;
    struct kv_cursor cursor;
    size_t weight = 0;
    kv__version_key((struct kv_place){.revision = first}, &from);
    kv__versions_key(last, end.data);
    enum status status = kv__cursor_seek_before(&cursor, &m->view, kv__internal_key(&from),
                                                bytes_of(end.data, KV_VERSIONS_KEY_BYTES));
    for (; status == STATUS_OK; status = kv__cursor_next(&cursor)) {
        weight += VERSION_WEIGHT + cursor.record.len;
        if (weight >= weight_max || survivors->count == SURVIVORS_MAX)
            return STATUS_OK;
        survivors->revisions[survivors->count++] = kv__key_place(cursor.key).revision;
    }
    survivors->is_complete = true;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

struct thinning {
    struct survivors survivors;
    size_t passed; /* survivors before the origin at hand */
    struct wire_writer page;
};

static void note_first(void *first, const struct kv_stored_origin *origin) {
    if (*(int64_t *)first == 0)
        *(int64_t *)first = origin->revision;
}

static void copy_survivor(void *context, const struct kv_stored_origin *origin) {
    struct thinning *t = context;
    const struct survivors *survivors = &t->survivors;
    struct kv_origin_block block;
    bool is_split;
    while (t->passed < survivors->count && survivors->revisions[t->passed] < origin->revision)
        t->passed++;
    if (t->passed == survivors->count || survivors->revisions[t->passed] != origin->revision)
        return;
    CHECK(kv__origin_block_add((struct bytes){0}, *origin, 0, &block, &is_split) == STATUS_OK);
    wire_put_bytes(&t->page, bytes_of(block.data, block.len));
}

static enum status review_page(struct kv_machine *m, struct bytes key, struct bytes record,
                               int64_t last) {
    uint8_t memory[KV_ORIGIN_PAGE_BYTES_MAX];
    const struct bytes page = kv__origin_body(record);
    struct thinning t = {.page = wire_writer_of(memory, sizeof memory)};
    int64_t first = 0;
    enum status status = kv__origin_page_each(page, note_first, &first);
    if (status == STATUS_OK)
        status = find_survivors(m, first, last, PAGE_WEIGHT_FACTOR * page.len, &t.survivors);
    if (status != STATUS_OK || !t.survivors.is_complete)
        return status;
    status = kv__origin_page_each(page, copy_survivor, &t);
    if (status != STATUS_OK || t.page.has_failed || t.page.len >= page.len)
        return status;
    return t.page.len == 0 ? kv__machine_remove(m, key, record)
                           : kv__origin_put(m, key, record, bytes_of(memory, t.page.len));
}

static enum status review_record(struct kv_machine *m, struct bytes key, struct bytes record) {
    struct survivors survivors = {0};
    uint8_t part = key.data[1];
    int64_t last = (int64_t)kv__key_number(bytes_of(key.data + 1, key.len - 1));
    if (part == KV_ORIGIN_KEPT_PAGE)
        return review_page(m, key, record, last);
    int64_t first = part == KV_ORIGIN_KEPT_USER ? last - (KV_ORIGIN_USER_REVISIONS - 1) : last;
    enum status status = find_survivors(m, first, last, 0, &survivors);
    return status == STATUS_OK && survivors.is_complete ? kv__machine_remove(m, key, record)
                                                        : status;
}

/* Reviews the next records. After the last one, the next command begins with the first. */
static enum status review(struct kv_machine *m, size_t count) {
    static const uint8_t bookmark_key[] = {KV_TABLE_CONFIGURATION, KV_ORIGIN_REVIEW};
    const struct bytes name = bytes_of(bookmark_key, sizeof bookmark_key);
    const struct kv_origin_key end = kv__origin_key(KV_ORIGIN_MESSAGE, INT64_MAX);
    struct kv_origin_key key = kv__origin_key(KV_ORIGIN_KEPT_USER, 0);
    struct bytes bookmark, record;
    enum status status = kv__origin_get(m, name, &bookmark);
    if (status == STATUS_OK && bookmark.data) {
        key.len = least(kv__origin_body(bookmark).len, sizeof key.data);
        memcpy(key.data, kv__origin_body(bookmark).data, key.len);
    }
    while (status == STATUS_OK && (status = find_next(m, &key, &end, &record)) == STATUS_OK) {
        if (count-- == 0)
            return kv__origin_put(m, name, bookmark, kv__origin_key_bytes(&key));
        status = review_record(m, kv__origin_key_bytes(&key), record);
        key.data[key.len++] = 0; /* the smallest key after it */
    }
    if (status != STATUS_NOT_FOUND)
        return status;
    return bookmark.data ? kv__machine_remove(m, name, bookmark) : STATUS_OK;
}

/* ---- The sweep ----------------------------------------------------------------------------- */

struct sweep {
    int64_t from; /* included */
    int64_t to;   /* excluded */
    bool keeps;
    size_t added_count; /* of the records to review */
};

/* Removes the records of a part that end at one of the sweep's revisions. */
static enum status pass(struct kv_machine *m, struct sweep *sweep, enum kv_origin_part part,
                        enum kv_origin_part kept_part) {
    const struct kv_origin_key end = kv__origin_key(part, sweep->to);
    struct kv_origin_key key = kv__origin_key(part, sweep->from);
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < SWEEP_RECORDS_MAX; i++) {
        struct bytes record;
        status = find_next(m, &key, &end, &record);
        if (status == STATUS_OK && sweep->keeps) {
            struct kv_origin_key kept = key;
            kept.data[1] = (uint8_t)kept_part;
            status = kv__origin_put(m, kv__origin_key_bytes(&kept), (struct bytes){0},
                                    kv__origin_body(record));
            sweep->added_count++;
        }
        if (status == STATUS_OK)
            status = kv__machine_remove(m, kv__origin_key_bytes(&key), record);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static int64_t swept_until(const struct kv_meta *meta) {
    return meta->sweep_revision != 0 ? meta->sweep_revision - meta->sweep_revision % SWEEP_STRIDE
                                     : meta->compact_revision;
}

enum status kv__origin_sweep(struct kv_machine *m, const struct kv_request *request,
                             const struct kv_meta *before) {
    bool has_compacted = m->meta.compact_revision > before->compact_revision;
    struct sweep sweep = {.from = has_compacted ? 0 : swept_until(before),
                          .to = swept_until(&m->meta),
                          .keeps = request->keeps_origins,
                          .added_count = request->sender.message.len > 0};
    enum status status = STATUS_OK;
    if (sweep.to > sweep.from)
        status = pass(m, &sweep, KV_ORIGIN_PAGE, KV_ORIGIN_KEPT_PAGE);
    if (sweep.to > sweep.from && status == STATUS_OK)
        status = pass(m, &sweep, KV_ORIGIN_USER, KV_ORIGIN_KEPT_USER);
    if (status != STATUS_OK || !sweep.keeps)
        return status;
    bool has_ended = m->meta.sweep_revision == 0 && (has_compacted || before->sweep_revision != 0);
    size_t count = has_ended ? REVIEWS_MAX : REVIEWS_PER_RECORD * sweep.added_count;
    return count > 0 ? review(m, least(count, REVIEWS_MAX)) : STATUS_OK;
}
