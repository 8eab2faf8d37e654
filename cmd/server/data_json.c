#include "server/data_json.h"

#include "base/json.h"
#include "base/wire.h"

/* Values are truncated: the replica's thread prints them, and a page must fit a gRPC message. */
#define SHOWN_VALUE_BYTES_MAX (16 * KIB)
#define SINGLE_VALUE_BYTES_MAX (256 * KIB)
#define SHOWN_BYTES_MAX (20 * SHOWN_VALUE_BYTES_MAX)

/* In place of such a limit: only the sizes of values are printed. */
constexpr size_t WITHHELD = 0;

/* Writes a key as text and in hex. Links use the hex, as the text is ambiguous for binary keys. */
static void put_key(struct json *j, struct bytes key, bool is_cut) {
    size_t len = least(key.len, KEY_BYTES_MAX);
    json_bytes(j, "key", bytes_of(key.data, len));
    json_hex_bytes(j, "key_hex", bytes_of(key.data, len));
    json_bool(j, "key_is_cut", is_cut || len < key.len);
}

static void put_time(struct json *j, const char *name, uint64_t at_ms) {
    json_known(j, name, at_ms > 0 ? at_ms : NODE_UNKNOWN);
}

static void put_author(struct json *j, const struct kv_author *author) {
    put_time(j, "at_ms", author->at_ms);
    json_bytes(j, "user", author->user);
    json_bytes(j, "address", author->address);
    if (author->message.len > 0)
        json_bytes(j, "message", author->message);
}

static void put_origin(struct json *j, const struct kv_origin *origin) {
    char address[IP_TEXT_BYTES];
    put_author(j,
               &(struct kv_author){origin->at_ms, origin->user, .message = origin->message,
                                   .address = bytes_of_text(ip_text(&origin->address, address))});
}

static void put_lease(struct json *j, const struct kv_lease_ttl *lease) {
    json_hex(j, "lease", (uint64_t)lease->id);
    json_i64(j, "granted_ttl_s", lease->granted_s);
    json_known(j, "remaining_ttl_s",
               lease->remaining_s < 0 ? NODE_UNKNOWN : (uint64_t)lease->remaining_s);
}

/* ---- The views ------------------------------------------------------------------------------- */

static void put_sums(struct json *j, const char *name, const struct kv_usage *usage) {
    json_open(j, name, '{');
    if (usage->name.len > 0)
        put_key(j, usage->name, usage->is_name_cut);
    json_u64(j, "keys", usage->keys);
    json_u64(j, "live_bytes", usage->live_bytes);
    json_u64(j, "old_versions", usage->old_versions);
    json_u64(j, "history_bytes", usage->history_bytes);
    json_close(j, '}');
}

static void put_rows(struct json *j, const char *name, const struct kv_usage *rows, size_t count) {
    json_open(j, name, '[');
    for (size_t i = 0; i < count; i++)
        put_sums(j, NULL, &rows[i]);
    json_close(j, ']');
}

static void put_usage(struct json *j, const struct kv_inspected *inspected, size_t) {
    const struct kv_usage_report *usage = &inspected->usage;
    put_sums(j, "total", &usage->total);
    put_sums(j, "no_folder", &usage->direct);
    put_sums(j, "other_folders", &usage->unlisted);
    json_u64(j, "other_folder_count", usage->unlisted_count);
    put_rows(j, "folders", usage->folders, usage->folder_count);
    put_rows(j, "largest_keys", usage->keys, usage->key_count);
}

static void put_lock(struct json *j, const struct kv_lock *lock, size_t value_bytes_max) {
    json_open(j, NULL, '{');
    put_key(j, lock->name, false);
    put_time(j, "held_since_ms", lock->held_at_ms);
    json_bool(j, "held_longer", lock->is_held_longer);
    json_u64(j, "waiting", lock->waiter_count);
    json_open(j, "queue", '[');
    for (size_t i = 0; i < lock->queue_count; i++) {
        json_open(j, NULL, '{');
        put_key(j, lock->queue[i].key, false);
        if (value_bytes_max != WITHHELD)
            json_bytes(j, "value", lock->queue[i].value);
        put_author(j, &lock->queue[i].author);
        put_lease(j, &lock->queue[i].lease);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void put_locks(struct json *j, const struct kv_inspected *inspected,
                      size_t value_bytes_max) {
    json_open(j, "locks", '[');
    for (size_t i = 0; i < inspected->lock_count; i++)
        put_lock(j, &inspected->locks[i], value_bytes_max);
    json_close(j, ']');
}

static void put_leases(struct json *j, const struct kv_inspected *inspected, size_t) {
    json_open(j, "leases", '[');
    for (size_t i = 0; i < inspected->lease_count; i++) {
        json_open(j, NULL, '{');
        put_lease(j, &inspected->leases[i].lease);
        json_u64(j, "keys", inspected->leases[i].key_count);
        put_key(j, inspected->leases[i].first_key, false);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* Whether the characters that begin in the shown part are valid. If not, the JSON text has escapes,
 * and does not tell the value's bytes. */
static bool is_shown_as_utf8(struct bytes value, size_t value_bytes_max) {
    size_t step = 1;
    for (size_t at = 0; at < least(value.len, value_bytes_max) && step > 0; at += step)
        step = text_utf8_length(bytes_of(value.data + at, value.len - at));
    return step > 0;
}

static void put_value(struct json *j, struct bytes value, size_t value_bytes_max) {
    json_bytes(j, "value", bytes_of(value.data, least(value.len, value_bytes_max)));
    json_u64(j, "value_bytes", value.len);
    json_bool(j, "value_is_cut", value.len > value_bytes_max);
    json_bool(j, "value_is_utf8", is_shown_as_utf8(value, value_bytes_max));
    if (value_bytes_max == WITHHELD)
        json_bool(j, "value_is_withheld", true);
}

static void put_version(struct json *j, const char *name, const struct kv_revision *version,
                        size_t value_bytes_max) {
    json_open(j, name, '{');
    json_i64(j, "revision", version->item.mod_revision);
    json_i64(j, "version", version->item.version);
    json_bool(j, "deleted", version->is_deletion);
    json_bool(j, "hidden", version->is_hidden);
    put_value(j, version->item.value, value_bytes_max);
    json_hex(j, "lease", (uint64_t)version->item.lease);
    json_bool(j, "has_lease_ended", version->has_lease_ended);
    json_bool(j, "is_lock", kv_item_is_lock(&version->item));
    put_author(j, &version->author);
    json_text(j, "cause", version->author.cause);
    json_close(j, '}');
}

static void put_versions(struct json *j, const struct kv_inspected *inspected,
                         size_t value_bytes_max) {
    json_open(j, "versions", '[');
    for (size_t i = 0; i < inspected->version_count; i++)
        put_version(j, NULL, &inspected->versions[i], value_bytes_max);
    json_close(j, ']');
}

/* A place in the history, as the pages of changes continue at it. */
#define PLACE_BYTES 12

bool data_json_read_place(struct bytes start, struct kv_history_place *ret_place) {
    if (start.len != 0 && start.len != PLACE_BYTES)
        return false;
    struct wire_reader r = wire_reader_of(start);
    *ret_place = (struct kv_history_place){0};
    if (start.len > 0) {
        ret_place->revision = (int64_t)wire_get_u64(&r);
        ret_place->position = wire_get_u32(&r);
    }
    return true;
}

static void put_side(struct json *j, const char *name, bool exists, struct bytes value,
                     size_t value_bytes_max) {
    if (!exists) {
        json_null(j, name);
        return;
    }
    json_open(j, name, '{');
    put_value(j, value, value_bytes_max);
    json_close(j, '}');
}

static void put_change(struct json *j, const struct kv_listed_change *change,
                       size_t value_bytes_max) {
    json_open(j, NULL, '{');
    json_i64(j, "revision", change->revision);
    put_key(j, change->key, false);
    json_bool(j, "hidden", change->is_hidden);
    put_side(j, "old", change->kind != KV_CHANGE_CREATE, change->previous_value, value_bytes_max);
    put_side(j, "new", change->kind != KV_CHANGE_DELETE, change->value, value_bytes_max);
    put_origin(j, &change->origin);
    json_text(j, "cause", kv_cause_text(change->origin.cause));
    json_close(j, '}');
}

static void put_changes(struct json *j, const struct kv_inspected *inspected,
                        size_t value_bytes_max) {
    uint8_t next[PLACE_BYTES];
    struct wire_writer w = wire_writer_of(next, sizeof next);
    wire_put_u64(&w, (uint64_t)inspected->next.revision);
    wire_put_u32(&w, inspected->next.position);
    json_open(j, "changes", '[');
    for (size_t i = 0; i < inspected->change_count; i++)
        put_change(j, &inspected->changes[i], value_bytes_max);
    json_close(j, ']');
    json_u64(j, "rest_count", inspected->rest_count);
    json_i64(j, "compacted_revision", inspected->compacted_revision);
    json_hex_bytes(j, "next_hex", bytes_of(next, inspected->has_more ? sizeof next : 0));
}

static void put_spans(struct json *j, const char *name, const struct kv_span *spans, size_t count) {
    json_open(j, name, '[');
    for (size_t i = 0; i < count; i++) {
        struct bytes key = spans[i].key, end = spans[i].end;
        bool is_prefix = end.len <= key.len || memcmp(end.data, key.data, key.len) != 0;
        json_open(j, NULL, '{');
        put_key(j, bytes_equal(key, kv_smallest_key()) && end.len == 0 ? end : key, false);
        /* One byte more than a key of the page has is enough to compare the two. */
        json_hex_bytes(j, "end_hex", bytes_of(end.data, least(end.len, KEY_BYTES_MAX + 1)));
        json_bool(j, "is_prefix", is_prefix);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_readable(struct json *j, const struct kv_inspected *inspected, size_t) {
    put_spans(j, "readable", inspected->readable, inspected->readable_count);
    put_spans(j, "writable", inspected->writable, inspected->writable_count);
}

static const struct {
    const char *name;
    void (*put)(struct json *j, const struct kv_inspected *inspected, size_t value_bytes_max);
} views[] = {
    [KV_INSPECT_USAGE] = {"usage", put_usage},
    [KV_INSPECT_LOCKS] = {"locks", put_locks},
    [KV_INSPECT_LEASES] = {"leases", put_leases},
    [KV_INSPECT_VERSIONS] = {"versions", put_versions},
    [KV_INSPECT_READABLE] = {"readable", put_readable},
    [KV_INSPECT_CHANGES] = {"changes", put_changes},
};

bool data_json_find_view(const char *name, enum kv_inspection_kind *ret_kind) {
    for (size_t i = 0; i < sizeof views / sizeof views[0]; i++) {
        if (strcmp(name, views[i].name) == 0) {
            *ret_kind = (enum kv_inspection_kind)i;
            return true;
        }
    }
    return false;
}

void data_json_print(enum kv_inspection_kind kind, const struct kv_inspected *inspected,
                     bool is_bare, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_i64(&j, "revision", inspected->revision);
    views[kind].put(&j, inspected, is_bare ? WITHHELD : SHOWN_VALUE_BYTES_MAX);
    json_bool(&j, "more", inspected->has_more);
    json_close(&j, '}');
    text_put(w, "\n");
}

void data_json_print_values(const struct kv_response *response, const char *const *lags,
                            struct text_writer *w) {
    struct json j = {.w = w};
    size_t count = 0;
    json_open(&j, NULL, '{');
    json_open(&j, "items", '[');
    for (size_t bytes = 0; count < response->item_count && bytes < SHOWN_BYTES_MAX; count++) {
        const struct kv_item *item = &response->items[count];
        size_t len = least(item->value.len, SHOWN_VALUE_BYTES_MAX);
        json_open(&j, NULL, '{');
        put_key(&j, item->key, false);
        json_bytes(&j, "value", bytes_of(item->value.data, len));
        json_bool(&j, "value_is_cut", len < item->value.len);
        json_bool(&j, "has_lease", item->lease != 0);
        if (lags != NULL && lags[count] != NULL)
            json_text(&j, "lag", lags[count]);
        json_close(&j, '}');
        bytes += item->key.len + len;
    }
    json_close(&j, ']');
    json_bool(&j, "more", response->has_more || count < response->item_count);
    json_close(&j, '}');
    text_put(w, "\n");
}

void data_json_print_content(const struct kv_response *response, struct text_writer *w) {
    const struct kv_result *result = &response->result;
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_hex(&j, "cluster_id", response->cluster_id);
    json_i64(&j, "revision", response->revision);
    json_i64(&j, "mod_revision", result->item_count > 0 ? result->items->mod_revision : 0);
    json_i64(&j, "keys", result->count);
    json_close(&j, '}');
    text_put(w, "\n");
}

void data_json_print_version(const struct kv_inspected *inspected, bool is_bare,
                             struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_i64(&j, "revision", inspected->revision);
    if (inspected->version_count > 0)
        put_version(&j, "version", &inspected->versions[0],
                    is_bare ? WITHHELD : SINGLE_VALUE_BYTES_MAX);
    else
        json_null(&j, "version");
    json_close(&j, '}');
    text_put(w, "\n");
}

/* ---- Listings -------------------------------------------------------------------------------- */

struct json data_json_begin_listing(int64_t revision, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_i64(&j, "revision", revision);
    json_open(&j, "entries", '[');
    return j;
}

static void list_folder(struct json *j, struct bytes folder) {
    json_open(j, NULL, '{');
    put_key(j, folder, false);
    json_bool(j, "is_folder", true);
    json_close(j, '}');
}

struct data_json_key data_json_key_of(const struct kv_response *scan, size_t index) {
    const struct kv_item *item = &scan->items[index];
    return (struct data_json_key){item->key, scan->value_sizes[index], item->lease != 0};
}

void data_json_list_key(struct json *j, struct data_json_key key, const struct kv_origin *origin) {
    json_open(j, NULL, '{');
    put_key(j, key.name, false);
    json_bool(j, "is_folder", false);
    json_i64(j, "value_bytes", key.value_bytes);
    json_bool(j, "has_lease", key.has_lease);
    if (origin != nullptr)
        put_origin(j, origin);
    json_close(j, '}');
}

void data_json_list_deleted_key(struct json *j, struct bytes key) {
    json_open(j, NULL, '{');
    put_key(j, key, false);
    json_close(j, '}');
}

static void put_listing_end(struct json *j, struct bytes next, uint64_t scanned_count) {
    json_u64(j, "scanned", scanned_count);
    json_bool(j, "more", next.len > 0);
    json_hex_bytes(j, "next_hex", next);
    json_close(j, '}');
    text_put(j->w, "\n");
}

void data_json_end_listing(struct json *j, struct bytes next, uint64_t scanned_count) {
    json_close(j, ']');
    put_listing_end(j, next, scanned_count);
}

/* A key beyond KEY_BYTES_MAX is not listed. No page can start at one, so the next page starts after
 * all keys that begin like it, which are too long as well. */
void data_json_print_tree(const struct kv_response *scan, struct text_writer *w) {
    uint8_t after[KEY_BYTES_MAX];
    struct bytes next = scan->next;
    bool has_long_keys = next.len > KEY_BYTES_MAX;
    if (has_long_keys)
        next = bytes_of(after, kv_prefix_end(bytes_of(next.data, KEY_BYTES_MAX), after));
    struct json j = data_json_begin_listing(scan->revision, w);
    for (size_t key = 0, folder = 0; key < scan->item_count || folder < scan->folder_count;) {
        if (key == scan->item_count ||
            (folder < scan->folder_count &&
             bytes_compare(scan->folders[folder], scan->items[key].key) < 0))
            list_folder(&j, scan->folders[folder++]);
        else if (scan->items[key].key.len <= KEY_BYTES_MAX)
            data_json_list_key(&j, data_json_key_of(scan, key++), nullptr);
        else {
            has_long_keys = true;
            key++;
        }
    }
    json_close(&j, ']');
    if (has_long_keys)
        json_bool(&j, "has_long_keys", true);
    put_listing_end(&j, next, scan->item_count + scan->folder_count);
}
