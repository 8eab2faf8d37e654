#include "server/key_search.h"

#include <ctype.h>

/* About 100 ms of CPU time. */
#define KEYS_MAX 250000

/* Of view=keys. */
constexpr size_t FOLDER_KEYS_MAX = 30;

/* The replica's thread compares the keys of one scan without a pause. */
#define SCAN_KEYS_MAX 5000

static void copy_in_lower_case(struct bytes text, uint8_t ret_copy[static KEY_BYTES_MAX]) {
    CHECK(text.len <= KEY_BYTES_MAX);
    for (size_t i = 0; i < text.len; i++)
        ret_copy[i] = (uint8_t)tolower(text.data[i]);
}

static bool matches(const struct key_search *search, struct bytes key) {
    uint8_t name[KEY_BYTES_MAX];
    copy_in_lower_case(key, name);
    return memmem(name, key.len, search->text, search->text_len) != NULL;
}

static void continue_at(struct key_search *search, struct bytes key) {
    CHECK(key.len <= KEY_BYTES_MAX);
    search->next_len = key.len;
    if (key.len > 0)
        memmove(search->next, key.data, key.len);
}

bool key_search_is_view(const char *view) {
    return strcmp(view, "search") == 0 || strcmp(view, "deleted") == 0 || strcmp(view, "keys") == 0;
}

void key_search_init(struct key_search *search, const struct debug_query *query) {
    bool is_folder = strcmp(query->view, "keys") == 0;
    *search =
        (struct key_search){.prefix = query->prefix,
                            .wants_deleted = strcmp(query->view, "deleted") == 0,
                            .text_len = query->text.len,
                            .matches_max = is_folder ? FOLDER_KEYS_MAX : KEY_SEARCH_MATCHES_MAX};
    copy_in_lower_case(query->text, search->text);
    continue_at(search, query->start);
}

/* Only a scan with a delimiter skips the keys that the user may not read. This delimiter is as long
 * as the longest key, so it forms no folders that would hide keys. */
struct kv_request key_search_request(struct key_search *search) {
    if (search->wants_deleted) {
        search->inspection =
            (struct kv_inspection){KV_INSPECT_DELETED, search->prefix,
                                   .first_key = bytes_of(search->next, search->next_len)};
        return kv_inspection_request(&search->inspection, true);
    }
    return (struct kv_request){.operation = KV_SCAN,
                               .is_stale = true,
                               .key = bytes_of(search->next, search->next_len),
                               .prefix = search->prefix,
                               .delimiter = bytes_of(search->delimiter, sizeof search->delimiter),
                               .is_keys_only = true,
                               .limit = search->text_len > 0 ? SCAN_KEYS_MAX
                                                             : (int64_t)search->matches_max + 1};
}

static void add_match(struct key_search *search, struct data_json_key key, int64_t revision) {
    key.name = arena_keep(&search->arena, key.name);
    search->matches[search->match_count] = key;
    search->changes[search->match_count++] = (struct kv_key_change){key.name, revision};
}

void key_search_take(struct key_search *search, const struct kv_response *response) {
    const struct kv_inspected *deleted = search->wants_deleted ? response->inspected : NULL;
    if (search->revision == 0)
        search->revision = deleted ? deleted->revision : response->revision;
    for (size_t i = 0; i < (deleted ? deleted->deleted_count : response->item_count); i++) {
        struct bytes key = deleted ? deleted->deleted_keys[i] : response->items[i].key;
        if (matches(search, key)) {
            search->is_full = search->match_count == search->matches_max;
            if (search->is_full) {
                continue_at(search, key);
                return;
            }
            if (deleted)
                add_match(search, (struct data_json_key){.name = key}, 0);
            else
                add_match(search, data_json_key_of(response, i), response->items[i].mod_revision);
        }
        search->scanned_count++;
    }
    continue_at(search, deleted ? deleted->next_key : response->next);
}

bool key_search_goes_on(const struct key_search *search) {
    return search->next_len > 0 && !search->is_full && search->scanned_count < KEYS_MAX;
}

bool key_search_request_origins(const struct key_search *search, struct kv_request *ret_request) {
    *ret_request = (struct kv_request){.operation = KV_ORIGINS,
                                       .is_stale = true,
                                       .changes = search->changes,
                                       .change_count = search->match_count};
    return !search->wants_deleted && search->match_count > 0;
}

void key_search_take_origins(struct key_search *search, const struct kv_response *response) {
    struct kv_origin *origins = arena_take(&search->arena, search->match_count * sizeof *origins);
    CHECK(origins != nullptr && response->origin_count == search->match_count);
    for (size_t i = 0; i < search->match_count; i++) {
        origins[i] = response->origins[i];
        origins[i].user = arena_keep(&search->arena, origins[i].user);
        origins[i].message = (struct bytes){};
    }
    search->origins = origins;
}

static void print_matches(const struct key_search *search, struct text_writer *w) {
    struct json j = data_json_begin_listing(search->revision, w);
    for (size_t i = 0; i < search->match_count; i++) {
        if (search->wants_deleted)
            data_json_list_deleted_key(&j, search->matches[i].name);
        else
            data_json_list_key(&j, search->matches[i],
                               search->origins != nullptr ? &search->origins[i] : nullptr);
    }
    data_json_end_listing(&j, bytes_of(search->next, search->next_len), search->scanned_count);
}

bool key_search_finish(struct key_search *search, struct text_writer *w) {
    if (search->revision != 0)
        print_matches(search, w);
    arena_close(&search->arena);
    return search->revision != 0;
}
