#include "phalanx/client/pager.h"

#include <stdlib.h>

/* About as much is asked for at a time. The servers count keys and not bytes, so that the number of
 * keys follows from the size of those before. */
#define PAGE_BYTES (1 * MIB)
#define PAGE_ITEMS_MIN ((int64_t)4)
#define PAGE_ITEMS_MAX ((int64_t)8192)

void cli_pager_init(struct cli_pager *pager, struct cli_caller *caller, const char *command,
                    const struct kv_span *span, int64_t revision) {
    *pager = (struct cli_pager){
        .caller = caller,
        .command = command,
        .request = {.operation = KV_RANGE,
                    .range = {.span = *span, .revision = revision, .limit = 16}},
    };
}

void cli_pager_close(struct cli_pager *pager) {
    free(pager->start);
}

/* The key after the last one, which lies in an answer that goes. */
static void continue_after(struct cli_pager *pager, struct bytes last) {
    uint8_t *start = malloc(last.len + 1);
    CHECK(start != NULL);
    memcpy(start, last.data, last.len);
    start[last.len] = 0;
    free(pager->start);
    pager->start = start;
    pager->request.range.span.key = bytes_of(start, last.len + 1);
}

static void fit_limit(struct kv_range *range, const struct kv_result *page) {
    size_t bytes = 0;
    for (size_t i = 0; i < page->item_count; i++)
        bytes += page->items[i].key.len + page->items[i].value.len;
    if (bytes < PAGE_BYTES / 2 && range->limit < PAGE_ITEMS_MAX)
        range->limit *= 2;
    else if (bytes > PAGE_BYTES && range->limit > PAGE_ITEMS_MIN)
        range->limit /= 2;
}

enum cli_exit cli_pager_read(struct cli_pager *pager) {
    struct kv_range *range = &pager->request.range;
    const struct kv_result *page = &pager->page.result;
    CHECK(!pager->is_at_end);
    enum cli_exit end =
        cli_caller_etcd(pager->caller, pager->command, &pager->request, NULL, true, &pager->page);
    if (end != CLI_EXIT_OK)
        return end;
    pager->taken = 0;
    pager->is_at_end = !page->has_more;
    if (range->revision == 0)
        range->revision = pager->page.revision;
    fit_limit(range, page);
    if (page->item_count > 0)
        continue_after(pager, page->items[page->item_count - 1].key);
    return CLI_EXIT_OK;
}

enum cli_exit cli_pager_next(struct cli_pager *pager, const struct kv_item **ret_item) {
    const struct kv_result *page = &pager->page.result;
    while (pager->taken == page->item_count && !pager->is_at_end) {
        enum cli_exit end = cli_pager_read(pager);
        if (end != CLI_EXIT_OK)
            return end;
    }
    *ret_item = pager->taken < page->item_count ? &page->items[pager->taken++] : NULL;
    return CLI_EXIT_OK;
}
