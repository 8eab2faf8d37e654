/* scan: page after page, to the end of the range or the limit. */
#include "phalanx/client/caller.h"
#include "phalanx/client/pager.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/output.h"
#include "phalanx/output/progress.h"
#include "phalanx/shared/past/origin.h"

/* ---- Pages --------------------------------------------------------------------------------- */

struct scan {
    const struct cli_invocation *invocation;
    struct cli_caller *caller;
    struct kv_request request; /* of the next page */
    uint8_t start[KEY_BYTES_MAX];
    int64_t left;     /* of the limit */
    int64_t revision; /* of the oldest page; 0: unknown, as servers before 2.4 send none */
    bool has_more;
    struct json json;
    struct cli_progress progress;
};

static void print_item(struct scan *scan, const struct kv_item *item) {
    const struct cli_flags *flags = scan->invocation->flags;
    if (flags->is_json)
        cli_json_item(&scan->json, item, flags->encoding, !flags->keys_only);
    else
        cli_print_item(stdout, item, flags->encoding, !flags->keys_only);
}

/* Where the next page starts. False: there is no further key. */
static bool advance(struct scan *scan, const struct kv_item *last) {
    size_t len = 0;
    if (!kv_key_successor(last->key, scan->start, &len))
        return false;
    scan->request.key = bytes_of(scan->start, len);
    return scan->request.end.len == 0 || bytes_compare(scan->request.key, scan->request.end) < 0;
}

static void take_page(struct scan *scan, const struct kv_response *page) {
    for (size_t i = 0; i < page->item_count; i++) {
        const struct kv_item *item = &page->items[i];
        print_item(scan, item);
        cli_progress_add(&scan->progress, 1, item->key.len + item->value.len);
    }
    if (page->revision < scan->revision)
        scan->revision = page->revision;
    scan->left -= (int64_t)page->item_count;
    scan->has_more =
        page->has_more && page->item_count > 0 && advance(scan, &page->items[page->item_count - 1]);
}

static enum cli_exit read_pages(struct scan *scan) {
    bool has_limit = scan->invocation->flags->limit > 0;
    do {
        struct kv_response page;
        scan->request.limit = has_limit ? scan->left : 0;
        enum cli_exit end = cli_caller_kv(scan->caller, "scan", &scan->request, &page);
        if (end != CLI_EXIT_OK)
            return end;
        take_page(scan, &page);
        if (!cli_output_flush())
            return CLI_EXIT_ERROR; /* nobody reads on; the reason is told at the end */
    } while (scan->has_more && !(has_limit && scan->left <= 0));
    return CLI_EXIT_OK;
}

/* Only etcd's API reads old revisions. Its long keys are left out, as a scan of the newest does. */
static enum cli_exit read_past(struct scan *scan) {
    const struct cli_flags *flags = scan->invocation->flags;
    const struct kv_request *request = &scan->request;
    const struct kv_span span = {request->key.len > 0 ? request->key : kv_smallest_key(),
                                 request->end.len > 0 ? request->end : kv_smallest_key()};
    const struct kv_item *item = NULL;
    struct cli_pager pager;
    int64_t revision = 0;
    enum cli_exit end = cli_revision_find(scan->caller, "scan", flags, &revision);
    cli_pager_init(&pager, scan->caller, "scan", &span, revision);
    pager.request.is_stale = flags->is_stale;
    pager.request.range.is_keys_only = flags->keys_only;
    pager.is_at_end = kv_span_is_open(&(struct kv_span){.end = request->end}); /* before all keys */
    while (end == CLI_EXIT_OK && (end = cli_pager_next(&pager, &item)) == CLI_EXIT_OK && item) {
        if (item->key.len > KEY_BYTES_MAX)
            continue;
        if (flags->limit > 0 && scan->left-- == 0)
            break;
        print_item(scan, item);
        cli_progress_add(&scan->progress, 1, item->key.len + item->value.len);
        end = ferror(stdout) ? CLI_EXIT_ERROR : CLI_EXIT_OK;
    }
    scan->has_more = end != CLI_EXIT_OK || item != NULL;
    scan->revision = revision;
    cli_pager_close(&pager);
    return end;
}

/* {"items":[…],"more":…} is closed whatever happens; after a failure there is more. */
static enum cli_exit print_pages(void *context, struct cli_caller *caller) {
    struct scan *scan = context;
    scan->caller = caller;
    cli_progress_init(&scan->progress, "scan", "keys", true);
    bool is_json = scan->invocation->flags->is_json;
    if (is_json) {
        json_open(&scan->json, NULL, '{');
        json_open(&scan->json, "items", '[');
    }
    scan->has_more = true;
    enum cli_exit end =
        cli_reads_past(scan->invocation->flags) ? read_past(scan) : read_pages(scan);
    cli_progress_close(&scan->progress);
    if (is_json) {
        json_close(&scan->json, ']');
        json_bool(&scan->json, "more", scan->has_more);
        if (scan->revision > 0 && scan->revision < INT64_MAX)
            json_i64(&scan->json, "revision", scan->revision);
        cli_json_end(&scan->json);
    }
    return end;
}

/* ---- Arguments ----------------------------------------------------------------------------- */

struct range {
    struct cli_argument start;
    struct cli_argument end;
    uint8_t prefix_end[KEY_BYTES_MAX];
};

static bool read_prefix(const struct cli_invocation *invocation, struct range *range) {
    if (invocation->argument_count > 0) {
        cli_error("scan: give either START and END, or -prefix");
        return false;
    }
    if (!cli_argument_read(invocation, "-prefix", invocation->flags->prefix, &range->start))
        return false;
    if (range->start.bytes.len > KEY_BYTES_MAX) {
        cli_error("scan: -prefix: at most %zu bytes", KEY_BYTES_MAX);
        return false;
    }
    size_t len = kv_prefix_end(range->start.bytes, range->prefix_end);
    range->end.bytes = bytes_of(range->prefix_end, len);
    return true;
}

static bool read_range(const struct cli_invocation *invocation, struct range *range) {
    const char *const *words = invocation->arguments;
    size_t count = invocation->argument_count;
    if (invocation->flags->prefix != NULL)
        return read_prefix(invocation, range);
    return (count < 1 || cli_argument_read(invocation, "START", words[0], &range->start)) &&
           (count < 2 || cli_argument_read(invocation, "END", words[1], &range->end));
}

static enum cli_exit scan_range(const struct cli_invocation *invocation,
                                const struct range *range) {
    struct scan scan = {
        .invocation = invocation,
        .request = {.operation = KV_SCAN,
                    .key = range->start.bytes,
                    .end = range->end.bytes,
                    .is_stale = invocation->flags->is_stale},
        .left = invocation->flags->limit,
        .revision = INT64_MAX,
        .json = {.w = cli_stdout()},
    };
    const char *wrong = kv_request_check(&scan.request);
    if (wrong != NULL)
        return CLI_USAGE("scan: %s", wrong);
    return cli_caller_run(invocation->flags, print_pages, &scan);
}

enum cli_exit cli_run_scan(const struct cli_invocation *invocation) {
    struct range range = {0};
    enum cli_exit end = CLI_EXIT_USAGE;
    if (read_range(invocation, &range))
        end = scan_range(invocation, &range);
    cli_argument_free(&range.start);
    cli_argument_free(&range.end);
    return end;
}
