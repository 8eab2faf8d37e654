#include "phalanx/client/listing.h"

#include <stdlib.h>

#define DELIMITER "/"

/* Entries in a page. A server before 2.10 fills pages with the keys of subfolders and their values,
 * so the limit shrinks while those are most of what arrives. */
#define LIMIT_FIRST ((int64_t)1000)
#define LIMIT_MIN ((int64_t)8)

/* ---- Position -------------------------------------------------------------------------------- */

static struct bytes start_of(const struct cli_listing *l) {
    return l->start_len > 0 ? bytes_of(l->start, l->start_len) : l->prefix;
}

/* The position never moves back. An empty `key` is the end of all keys. */
static void advance_to(struct cli_listing *l, struct bytes key) {
    l->is_at_end |= key.len == 0 || key.len > sizeof l->start;
    if (l->is_at_end || bytes_compare(key, start_of(l)) <= 0)
        return;
    memcpy(l->start, key.data, key.len);
    l->start_len = key.len;
}

void cli_listing_skip(struct cli_listing *l, struct bytes prefix) {
    uint8_t end[KEY_BYTES_MAX];
    CHECK(prefix.len <= sizeof end);
    advance_to(l, bytes_of(end, kv_prefix_end(prefix, end)));
}

static void advance_past(struct cli_listing *l, const struct cli_entry *entry) {
    uint8_t next[KEY_BYTES_MAX];
    size_t len = 0;
    if (entry->is_folder)
        cli_listing_skip(l, entry->item.key);
    else if (kv_key_successor(entry->item.key, next, &len))
        advance_to(l, bytes_of(next, len));
    else
        l->is_at_end = true;
}

static bool is_before(struct bytes key, struct bytes end) {
    return end.len == 0 || bytes_compare(key, end) < 0;
}

/* Narrows the request to its first part that the user may read. False: there is none. */
static bool restrict_request(const struct cli_readable *readable, struct kv_request *request) {
    for (size_t i = 0; i < readable->count; i++) {
        const struct kv_span *span = &readable->spans[i];
        struct bytes key = bytes_compare(span->key, request->key) > 0 ? span->key : request->key;
        if (!is_before(key, span->end) || !is_before(key, request->end))
            continue;
        request->key = key;
        if (span->end.len > 0 && is_before(span->end, request->end))
            request->end = span->end;
        return true;
    }
    return false;
}

/* ---- Pages ----------------------------------------------------------------------------------- */

/* The subfolder that holds the key. Empty: the key itself is an entry. */
static struct bytes folder_of(const struct cli_listing *l, struct bytes key) {
    if (l->is_recursive || key.len <= l->prefix.len)
        return (struct bytes){0};
    const uint8_t *slash = memchr(key.data + l->prefix.len, DELIMITER[0], key.len - l->prefix.len);
    return bytes_of(key.data, slash != NULL ? (size_t)(slash - key.data) + 1 : 0);
}

static void add_entry(struct cli_listing *l, struct cli_entry entry) {
    entry.item.key = arena_copy(&l->memory, entry.item.key);
    CHECK(entry.item.key.data != NULL);
    entry.item.value = (struct bytes){0};
    l->entries[l->count++] = entry;
}

static int compare_entries(const void *left, const void *right) {
    const struct cli_entry *a = left, *b = right;
    return bytes_compare(a->item.key, b->item.key);
}

/* Returns how many of the page's last items lie in one subfolder. */
static size_t take_page(struct cli_listing *l, const struct kv_response *page) {
    size_t folded_count = 0;
    l->entries = arena_take_zeroed(&l->memory, page->item_count + page->folder_count + 1,
                                   sizeof *l->entries);
    CHECK(l->entries != NULL);
    for (size_t i = 0; i < page->item_count; i++) {
        const struct kv_item *item = &page->items[i];
        const struct bytes folder = folder_of(l, item->key);
        if (folder.len == 0) {
            bool has_new_fields = item->value.len == 0 && page->value_sizes[i] > 0;
            add_entry(l, (struct cli_entry){*item, page->value_sizes[i],
                                            .may_hide_lease = !has_new_fields && item->lease == 0});
            folded_count = 0;
        } else if (folded_count > 0 && bytes_equal(folder, l->entries[l->count - 1].item.key)) {
            folded_count++;
        } else {
            add_entry(l, (struct cli_entry){.item.key = folder, .is_folder = true});
            folded_count = 1;
        }
    }
    for (size_t i = 0; i < page->folder_count; i++)
        add_entry(l, (struct cli_entry){.item.key = page->folders[i], .is_folder = true});
    qsort(l->entries, l->count, sizeof *l->entries, compare_entries);
    return folded_count;
}

static void fit_limit(struct cli_listing *l, size_t item_count, size_t folded_count) {
    if (folded_count > item_count / 2)
        l->limit = (int64_t)(item_count - folded_count) + LIMIT_MIN;
    else
        l->limit = (int64_t)least(2 * (uint64_t)l->limit, SCAN_ITEMS_MAX);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static enum cli_exit read_part(struct cli_listing *l) {
    uint8_t prefix_end[KEY_BYTES_MAX];
    struct kv_response page;
    struct kv_request request = {
        .operation = KV_SCAN,
        .key = start_of(l),
        .end = bytes_of(prefix_end, kv_prefix_end(l->prefix, prefix_end)),
        .prefix = l->prefix,
        .delimiter = bytes_of_text(l->is_recursive ? "" : DELIMITER),
        .is_keys_only = true,
        .is_stale = l->is_stale,
        .limit = l->page_entries_max > 0 && l->page_entries_max < l->limit ? l->page_entries_max
                                                                           : l->limit,
    };
    if (!is_before(request.key, request.end) ||
        (l->is_restricted && !restrict_request(&l->readable, &request))) {
        l->is_at_end = true;
        l->is_denied = l->start_len == 0;
        return CLI_EXIT_OK;
    }
    cli_caller_expect(l->caller, l->is_restricted ? RPC_OK : RPC_PERMISSION_DENIED);
    enum cli_exit end = cli_caller_kv(l->caller, l->command, &request, &page);
    if (!l->is_restricted && cli_caller_code(l->caller) == RPC_PERMISSION_DENIED) {
        l->is_restricted = true;
        return cli_readable_find(&l->readable, l->caller, l->command,
                                 cli_caller_failure(l->caller));
    }
    if (end != CLI_EXIT_OK)
        return end;

    fit_limit(l, page.item_count, take_page(l, &page));
    if (!page.has_more || l->count == 0)
        advance_to(l, request.end);
    else if (page.next.len > 0)
        advance_to(l, page.next);
    if (l->count > 0)
        advance_past(l, &l->entries[l->count - 1]);
    l->is_at_end |= !page.has_more && !l->is_restricted;
    return CLI_EXIT_OK;
}

enum cli_exit cli_listing_read(struct cli_listing *l) {
    CHECK(l->prefix.len <= KEY_BYTES_MAX);
    enum cli_exit end = CLI_EXIT_OK;
    if (l->limit == 0)
        l->limit = LIMIT_FIRST;
    arena_clear(&l->memory);
    l->count = 0;
    while (end == CLI_EXIT_OK && l->count == 0 && !l->is_at_end)
        end = read_part(l);
    return end;
}

void cli_listing_close(struct cli_listing *l) {
    arena_close(&l->memory);
    cli_readable_close(&l->readable);
}
