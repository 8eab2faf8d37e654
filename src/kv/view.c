#include "kv/view.h"

#include "kv/record.h"

/* We never write a longer key, so the page that holds it is damaged. */
static bool key_is_ours(struct bytes key) {
    return key.len <= KV_INTERNAL_KEY_BYTES_MAX;
}

static enum status check_seal(struct kv_view *view, struct bytes key, struct bytes record) {
    struct bytes body;
    view->work += record.len;
    if (kv__view_is_exhausted(view))
        return STATUS_OVERLOAD;
    enum status status = key_is_ours(key) ? kv__record_open(key, record, &body) : STATUS_CORRUPT;
    if (status == STATUS_CORRUPT)
        view->damaged++;
    return status;
}

static const struct kv_memtable_node *find_in_tables(const struct kv_view *view, struct bytes key) {
    const struct kv_memtable_node *node = kv__memtable_find(view->active, key);
    if (!node && view->frozen)
        node = kv__memtable_find(view->frozen, key);
    return node;
}

enum status kv__view_get(struct kv_view *view, struct bytes key, struct bytes *ret_record) {
    const struct kv_memtable_node *node = find_in_tables(view, key);
    view->work += KV_RECORD_WORK + (node ? kv__memtable_record(node).len : 0);
    if (kv__view_is_exhausted(view))
        return STATUS_OVERLOAD;
    if (node && node->is_deleted)
        return STATUS_NOT_FOUND;
    if (node) {
        *ret_record = kv__memtable_record(node);
        return STATUS_OK;
    }
    struct bytes record;
    enum status status = view->base.ops->get(view->base.context, key, &record);
    view->damaged += status == STATUS_CORRUPT; /* a page on the way to the record */
    if (status == STATUS_OK)
        status = check_seal(view, key, record);
    if (status == STATUS_OK)
        *ret_record = record;
    return status;
}

static enum status base_seek(struct kv_cursor *cursor, struct bytes key) {
    const struct kv_base *base = &cursor->view->base;
    enum status status =
        base->ops->seek(base->context, key, &cursor->base_key, &cursor->base_record);
    if (status != STATUS_OK)
        cursor->base_key = (struct bytes){0};
    cursor->view->damaged += status == STATUS_CORRUPT;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status base_next(struct kv_cursor *cursor) {
    size_t len = cursor->base_key.len;
    if (!key_is_ours(cursor->base_key)) {
        cursor->base_key = (struct bytes){0}; /* the next key cannot be computed */
        return STATUS_OK;
    }
    const struct kv_base *base = &cursor->view->base;
    if (base->ops->next && base->ops->next(base->context, &cursor->base_key, &cursor->base_record))
        return STATUS_OK;
    CHECK(len < sizeof cursor->base_next);
    memcpy(cursor->base_next, cursor->base_key.data, len);
    cursor->base_next[len] = 0;
    return base_seek(cursor, bytes_of(cursor->base_next, len + 1));
}

/* The smallest of the three layers' current keys; data NULL when all layers are at their end. */
static struct bytes least_key(const struct kv_cursor *cursor) {
    struct bytes least = cursor->base_key;
    const struct kv_memtable_node *const nodes[] = {cursor->active.node, cursor->frozen.node};
    for (size_t i = 0; i < 2; i++) {
        if (!nodes[i])
            continue;
        struct bytes key = kv__memtable_key(nodes[i]);
        if (!least.data || bytes_compare(key, least) < 0)
            least = key;
    }
    return least;
}

static bool node_is_at(const struct kv_memtable_node *node, struct bytes key) {
    return node && bytes_equal(kv__memtable_key(node), key);
}

/* The record of the uppermost layer whose current key is `key`. */
static enum status look(struct kv_cursor *cursor, struct bytes key, bool *ret_is_deleted) {
    const struct kv_memtable_node *node = node_is_at(cursor->active.node, key) ? cursor->active.node
                                          : node_is_at(cursor->frozen.node, key)
                                              ? cursor->frozen.node
                                              : NULL;
    cursor->key = key;
    *ret_is_deleted = node && node->is_deleted;
    cursor->record = node ? kv__memtable_record(node) : cursor->base_record;
    bool holds_long_keys = node && key.len == KV_INTERNAL_KEY_BYTES_MAX;
    cursor->view->work += key.len + (holds_long_keys ? cursor->record.len : 0);
    enum status status = node ? STATUS_OK : check_seal(cursor->view, key, cursor->record);
    if (status != STATUS_OK)
        cursor->record = (struct bytes){0};
    return status;
}

static enum status step_past(struct kv_cursor *cursor, struct bytes key) {
    bool is_base = cursor->base_key.data && bytes_equal(cursor->base_key, key);
    if (node_is_at(cursor->active.node, key))
        cursor->active = kv__memtable_next(cursor->active);
    if (node_is_at(cursor->frozen.node, key))
        cursor->frozen = kv__memtable_next(cursor->frozen);
    return is_base ? base_next(cursor) : STATUS_OK;
}

/* The first key from here on that is not hidden. */
static enum status settle(struct kv_cursor *cursor) {
    for (;;) {
        struct bytes key = least_key(cursor);
        if (!key.data || (key.len > 0 && key.data[0] > cursor->last_table))
            return STATUS_NOT_FOUND;
        if (cursor->end.data && bytes_compare(key, cursor->end) >= 0)
            return STATUS_NOT_FOUND;
        bool is_deleted;
        cursor->view->work += KV_RECORD_WORK;
        if (kv__view_is_exhausted(cursor->view))
            return STATUS_OVERLOAD;
        enum status status = look(cursor, key, &is_deleted);
        if (status != STATUS_OK || !is_deleted)
            return status;
        cursor->view->skipped++;
        status = step_past(cursor, key);
        if (status != STATUS_OK)
            return status;
    }
}

static enum status seek(struct kv_cursor *cursor, struct kv_view *view, struct bytes key,
                        uint8_t last_table, struct bytes end) {
    cursor->end = end;
    cursor->view = view;
    cursor->last_table = last_table;
    cursor->key = (struct bytes){0};
    cursor->active = kv__memtable_seek(view->active, key);
    cursor->frozen =
        view->frozen ? kv__memtable_seek(view->frozen, key) : (struct kv_memtable_place){0};
    enum status status = base_seek(cursor, key);
    return status == STATUS_OK ? settle(cursor) : status;
}

enum status kv__cursor_seek(struct kv_cursor *cursor, struct kv_view *view, struct bytes key) {
    return seek(cursor, view, key, UINT8_MAX, (struct bytes){0});
}

enum status kv__cursor_seek_in_table(struct kv_cursor *cursor, struct kv_view *view,
                                     struct bytes key) {
    return seek(cursor, view, key, key.data[0], (struct bytes){0});
}

enum status kv__cursor_seek_before(struct kv_cursor *cursor, struct kv_view *view, struct bytes key,
                                   struct bytes end) {
    return seek(cursor, view, key, UINT8_MAX, end);
}

enum status kv__cursor_next(struct kv_cursor *cursor) {
    enum status status = step_past(cursor, cursor->key);
    return status == STATUS_OK ? settle(cursor) : status;
}
