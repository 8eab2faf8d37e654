#include "server/key_search.h"

#include "server/data_json.h"

#include <ctype.h>

/* Limits on one search: what a person looks through, and about 100 ms of CPU time. */
#define MATCHES_MAX 200
#define KEYS_MAX 250000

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
    return strcmp(view, "search") == 0 || strcmp(view, "deleted") == 0;
}

void key_search_init(struct key_search *search, const struct debug_query *query,
                     struct text_writer *w) {
    *search = (struct key_search){.prefix = query->prefix,
                                  .wants_deleted = strcmp(query->view, "deleted") == 0,
                                  .text_len = query->text.len,
                                  .json.w = w};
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
                               .limit = SCAN_KEYS_MAX};
}

void key_search_take(struct key_search *search, const struct kv_response *response) {
    const struct kv_inspected *deleted = search->wants_deleted ? response->inspected : NULL;
    if (!search->has_begun)
        search->json = data_json_begin_listing(deleted ? deleted->revision : response->revision,
                                               search->json.w);
    search->has_begun = true;
    for (size_t i = 0; i < (deleted ? deleted->deleted_count : response->item_count); i++) {
        struct bytes key = deleted ? deleted->deleted_keys[i] : response->items[i].key;
        if (matches(search, key)) {
            if (search->match_count++ == MATCHES_MAX) {
                continue_at(search, key);
                return;
            }
            if (deleted)
                data_json_list_deleted_key(&search->json, key);
            else
                data_json_list_key(&search->json, response, i);
        }
        search->scanned_count++;
    }
    continue_at(search, deleted ? deleted->next_key : response->next);
}

bool key_search_goes_on(const struct key_search *search) {
    return search->next_len > 0 && search->match_count <= MATCHES_MAX &&
           search->scanned_count < KEYS_MAX;
}

bool key_search_finish(struct key_search *search) {
    if (search->has_begun)
        data_json_end_listing(&search->json, bytes_of(search->next, search->next_len),
                              search->scanned_count);
    return search->has_begun;
}
