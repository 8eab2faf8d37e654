/* export, import: all keys of one moment, a line each. */
#include "phalanx/argument.h"
#include "phalanx/client/batch.h"
#include "phalanx/client/caller.h"
#include "phalanx/client/pager.h"
#include "phalanx/commands.h"
#include "phalanx/import/import.h"
#include "phalanx/import/mirror.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- export -------------------------------------------------------------------------------- */

struct export {
    const struct cli_invocation *invocation;
    struct kv_span span;
    struct cli_progress progress;
};

static void print_page(struct export *export, const struct kv_result *page) {
    size_t bytes = 0;
    for (size_t i = 0; i < page->item_count; i++) {
        cli_print_item(stdout, &page->items[i], export->invocation->flags->encoding, true);
        bytes += page->items[i].key.len + page->items[i].value.len;
    }
    cli_progress_add(&export->progress, page->item_count, bytes);
}

static enum cli_exit export_pages(void *context, struct cli_caller *caller) {
    struct export *export = context;
    struct cli_pager pager;
    cli_progress_init(&export->progress, "export", "keys", true);
    cli_pager_init(&pager, caller, "export", &export->span, export->invocation->flags->revision);
    enum cli_exit end = CLI_EXIT_OK;
    while (end == CLI_EXIT_OK && !pager.is_at_end) {
        end = cli_pager_read(&pager);
        if (end != CLI_EXIT_OK)
            break;
        print_page(export, &pager.page.result);
        if (!cli_output_flush())
            end = CLI_EXIT_ERROR; /* the reason is told at the end */
    }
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
    free(memory);
    cli_argument_free(&prefix);
    return end;
}

/* ---- import -------------------------------------------------------------------------------- */

struct import {
    const struct cli_invocation *invocation;
    struct cli_batch *batch;
    uint64_t line; /* the one that was read last */
    struct cli_progress progress;
};

/* In place: a text is never shorter than what it stands for. */
static bool decode(enum cli_encoding encoding, char *text, size_t text_len,
                   struct bytes *ret_bytes) {
    size_t len = 0;
    uint8_t *data = (uint8_t *)text;
    bool is_valid = encoding == CLI_RAW ? cli_unescape(bytes_of(text, text_len), data, &len)
                                        : cli_decode(encoding, text, data, &len);
    *ret_bytes = bytes_of(data, len);
    return is_valid;
}

/* Changes `line`, which ends with a zero. */
static enum cli_exit take_line(struct import *import, char *line, size_t len) {
    enum cli_encoding encoding = import->invocation->flags->encoding;
    struct kv_put put = {0};
    char *tab = memchr(line, '\t', len);
    bool is_valid = tab != NULL;
    if (is_valid) {
        *tab = '\0';
        is_valid = decode(encoding, line, (size_t)(tab - line), &put.key) && put.key.len > 0 &&
                   decode(encoding, tab + 1, len - (size_t)(tab + 1 - line), &put.value);
    }
    enum cli_exit end = CLI_EXIT_ERROR;
    if (is_valid)
        end = cli_batch_add(import->batch, &(struct kv_op){.kind = KV_OP_PUT, .put = put}, 1);
    else
        cli_error("import: line %" PRIu64 ": must be a key, a tab and a value as `phalanx export` "
                  "writes them",
                  import->line);
    return end;
}

static enum cli_exit read_lines(struct import *import) {
    char *line = NULL;
    size_t size = 0;
    ssize_t len = 0;
    enum cli_exit end = CLI_EXIT_OK;
    while (end == CLI_EXIT_OK && (len = getline(&line, &size, stdin)) >= 0) {
        import->line++;
        if (len > 0 && line[len - 1] == '\n')
            line[--len] = '\0';
        end = take_line(import, line, (size_t)len);
    }
    free(line);
    return end;
}

static void print_imported(const struct import *import) {
    printf(import->invocation->flags->is_json ? "{\"imported\":%" PRIu64 "}\n"
                                              : "%" PRIu64 " keys\n",
           import->batch->sent);
}

static enum cli_exit import_lines(void *context, struct cli_caller *caller) {
    struct import *import = context;
    cli_progress_init(&import->progress, "import", "keys", false);
    import->batch = cli_batch_new(caller, "import", &import->progress);
    enum cli_exit end = read_lines(import);
    enum cli_exit last =
        end == CLI_EXIT_OK || end == CLI_EXIT_ERROR ? cli_batch_send(import->batch) : end;
    cli_progress_close(&import->progress);
    if (end == CLI_EXIT_OK && ferror(stdin)) {
        cli_error("import: cannot read stdin");
        end = CLI_EXIT_ERROR;
    }
    if (end == CLI_EXIT_OK)
        end = last;
    if (end == CLI_EXIT_OK)
        print_imported(import);
    cli_batch_free(import->batch);
    return end;
}

static bool refuse(const char *why) {
    cli_error("import: %s", why);
    return false;
}

static bool flags_fit(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    bool has_file = invocation->argument_count > 0, has_source = flags->source != NULL;
    if (has_file && has_source)
        return refuse("either FILE or -source");
    if (flags->follows && !has_source)
        return refuse("-follow needs -source: the etcd that goes on changing");
    if (flags->merges && (flags->replaces || flags->follows))
        return refuse("-merge goes with neither -replace nor -follow");
    if ((flags->merges || flags->replaces) && !has_file && !has_source)
        return refuse("-merge and -replace are for the keys of an etcd: FILE or -source");
    return true;
}

enum cli_exit cli_run_import(const struct cli_invocation *invocation) {
    if (!flags_fit(invocation))
        return CLI_EXIT_USAGE;
    if (invocation->argument_count > 0)
        return cli_import_etcd_file(invocation);
    if (invocation->flags->source != NULL)
        return cli_import_etcd(invocation);
    struct import import = {.invocation = invocation};
    return cli_caller_run(invocation->flags, import_lines, &import);
}
