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
    struct kv_request request; /* of the first page, for the native API */
    struct cli_pager pager;
    int64_t revision; /* of the oldest page; INT64_MAX: there is none */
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
    cli_progress_add(&scan->progress, 1, item->key.len + item->value.len);
}

/* Only etcd's API reads old revisions. It also serves -keys-only, because a native scan without
 * values leaves out the keys that the user may not read, where this command must fail. */
static enum cli_exit open_pager(struct scan *scan, struct cli_caller *caller) {
    const struct cli_flags *flags = scan->invocation->flags;
    const struct kv_request *request = &scan->request;
    struct cli_pager *pager = &scan->pager;
    if (!cli_reads_past(flags) && !flags->keys_only) {
        cli_pager_init_scan(pager, caller, "scan", request);
        return CLI_EXIT_OK;
    }
    const struct kv_span span = {request->key.len > 0 ? request->key : kv_smallest_key(),
                                 request->end.len > 0 ? request->end : kv_smallest_key()};
    int64_t revision = 0;
    enum cli_exit end = cli_revision_find(caller, "scan", flags, &revision);
    cli_pager_init(pager, caller, "scan", &span, revision);
    pager->request.is_stale = flags->is_stale;
    pager->request.range.is_keys_only = flags->keys_only;
    pager->is_at_end =
        kv_span_is_open(&(struct kv_span){.end = request->end}); /* before all keys */
    if (revision != 0)
        scan->revision = revision;
    return end;
}

/* A scan of the present reads each page at the newest revision, so that it outlasts compactions. */
static enum cli_exit read_page(struct scan *scan, size_t count_max) {
    struct cli_pager *pager = &scan->pager;
    if (!cli_reads_past(scan->invocation->flags))
        pager->request.range.revision = 0;
    if (pager->request.operation == KV_SCAN)
        pager->request.limit = (int64_t)count_max;
    enum cli_exit end = cli_pager_read(pager);
    if (end == CLI_EXIT_OK && pager->page.revision < scan->revision)
        scan->revision = pager->page.revision;
    return end;
}

static enum cli_exit read_pages(struct scan *scan) {
    const struct kv_result *page = &scan->pager.page.result;
    int64_t limit = scan->invocation->flags->limit;
    size_t left = (size_t)(limit > 0 ? limit : INT64_MAX), count = 0;
    while (!scan->pager.is_at_end && left > 0) {
        enum cli_exit end = read_page(scan, left);
        if (end != CLI_EXIT_OK)
            return end;
        count = least(page->item_count, left);
        left -= count;
        for (size_t i = 0; i < count; i++)
            print_item(scan, &page->items[i]);
        if (!cli_output_flush())
            return CLI_EXIT_ERROR; /* nobody reads on; the reason is told at the end */
    }
    scan->has_more = !scan->pager.is_at_end || count < page->item_count;
    return CLI_EXIT_OK;
}

/* {"items":[…],"more":…} is closed whatever happens; after a failure there is more. */
static enum cli_exit print_pages(void *context, struct cli_caller *caller) {
    struct scan *scan = context;
    cli_progress_init(&scan->progress, "scan", "keys", true);
    bool is_json = scan->invocation->flags->is_json;
    if (is_json) {
        json_open(&scan->json, NULL, '{');
        json_open(&scan->json, "items", '[');
    }
    scan->has_more = true;
    enum cli_exit end = open_pager(scan, caller);
    if (end == CLI_EXIT_OK)
        end = read_pages(scan);
    cli_pager_close(&scan->pager);
    cli_progress_close(&scan->progress);
    if (is_json) {
        json_close(&scan->json, ']');
        json_bool(&scan->json, "more", scan->has_more);
        if (scan->revision < INT64_MAX)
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
