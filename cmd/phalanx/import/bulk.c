/* export, import: all keys of one moment, a line each. */
#include "phalanx/argument.h"
#include "phalanx/client/caller.h"
#include "phalanx/client/pager.h"
#include "phalanx/commands.h"
#include "phalanx/import/export.h"
#include "phalanx/import/import.h"
#include "phalanx/import/items.h"
#include "phalanx/import/mirror.h"
#include "phalanx/keys/origin.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- export -------------------------------------------------------------------------------- */

struct export {
    const struct cli_invocation *invocation;
    struct kv_span span;
    struct cli_progress progress;
    uint64_t count;
    bool has_begun;
};

void cli_export_begin(const struct cli_flags *flags, int64_t revision) {
    if (flags->is_json)
        printf("{\"revision\":%" PRId64 ",\"items\":[", revision);
}

void cli_export_end(const struct cli_flags *flags) {
    if (flags->is_json)
        puts("\n]}");
}

void cli_export_fail(const struct cli_flags *flags) {
    if (flags->is_json)
        puts("{\"" CLI_EXPORT_FAILURE "\":true}");
}

/* JSON has an item on each line too, for `import` and for diff. */
void cli_export_item(const struct cli_flags *flags, const struct kv_item *item, bool is_first) {
    if (!flags->is_json) {
        cli_print_item(stdout, item, flags->encoding, true);
        return;
    }
    fputs(is_first ? "\n" : ",\n", stdout);
    cli_json_item(&(struct json){.w = cli_stdout()}, item, flags->encoding, true);
}

static void print_page(struct export *export, const struct kv_result *page) {
    size_t bytes = 0;
    for (size_t i = 0; i < page->item_count; i++) {
        cli_export_item(export->invocation->flags, &page->items[i], export->count++ == 0);
        bytes += page->items[i].key.len + page->items[i].value.len;
    }
    cli_progress_add(&export->progress, page->item_count, bytes);
}

static enum cli_exit export_pages(void *context, struct cli_caller *caller) {
    struct export *export = context;
    struct cli_pager pager;
    int64_t revision = 0;
    enum cli_exit end = cli_revision_find(caller, "export", export->invocation->flags, &revision);
    cli_progress_init(&export->progress, "export", "keys", true);
    cli_pager_init(&pager, caller, "export", &export->span, revision);
    while (end == CLI_EXIT_OK && !pager.is_at_end) {
        end = cli_pager_read(&pager);
        if (end != CLI_EXIT_OK)
            break;
        if (!export->has_begun)
            cli_export_begin(export->invocation->flags, pager.request.range.revision);
        export->has_begun = true;
        print_page(export, &pager.page.result);
        if (!cli_output_flush())
            end = CLI_EXIT_ERROR; /* the reason is told at the end */
    }
    if (end == CLI_EXIT_OK)
        cli_export_end(export->invocation->flags);
    cli_pager_close(&pager);
    cli_progress_close(&export->progress);
    return end;
}

enum cli_exit cli_run_export(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct cli_argument prefix = {0};
    if (flags->prefix != NULL && !cli_argument_read(invocation, "-prefix", flags->prefix, &prefix))
        return CLI_EXIT_USAGE;
    uint8_t *memory = malloc(prefix.bytes.len + 1);
    CHECK(memory != NULL);
    struct export export = {.invocation = invocation, .span = kv_prefix_span(prefix.bytes, memory)};
    enum cli_exit end = cli_caller_run(flags, export_pages, &export);
    if (!export.has_begun)
        cli_export_fail(flags);
    free(memory);
    cli_argument_free(&prefix);
    return end;
}

/* ---- import -------------------------------------------------------------------------------- */

static bool refuse(const char *why) {
    cli_error("import: %s", why);
    return false;
}

static bool flags_fit(const struct cli_invocation *invocation, bool is_text) {
    const struct cli_flags *flags = invocation->flags;
    bool has_file = invocation->argument_count > 0, has_source = flags->source != NULL;
    if (has_file && has_source)
        return refuse("give either FILE or -source, not both");
    if (flags->follows && !has_source)
        return refuse("-follow requires -source: the running etcd to mirror");
    if (flags->merges && (flags->replaces || flags->follows))
        return refuse("-merge cannot be combined with -replace or -follow");
    if ((flags->merges || flags->replaces) && is_text)
        return refuse("-merge and -replace require etcd data: FILE or -source");
    return true;
}

enum cli_exit cli_run_import(const struct cli_invocation *invocation) {
    bool has_file = invocation->argument_count > 0;
    bool is_text =
        has_file ? cli_import_is_text(invocation->arguments[0]) : invocation->flags->source == NULL;
    if (!flags_fit(invocation, is_text))
        return CLI_EXIT_USAGE;
    if (is_text)
        return cli_import_text(invocation);
    return has_file ? cli_import_etcd_file(invocation) : cli_import_etcd(invocation);
}
