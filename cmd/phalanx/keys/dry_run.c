/* delete -dry-run: lists the keys that a delete would remove, as they are at one revision. */
#include "phalanx/client/pager.h"
#include "phalanx/commands.h"
#include "phalanx/line/argument.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdlib.h>

struct dry_run {
    const struct cli_flags *flags;
    struct kv_span span;
    struct json json;
    int64_t count;
};

static enum cli_exit print_keys(struct dry_run *run, struct cli_pager *pager) {
    const struct kv_item *item = NULL;
    enum cli_exit end;
    if (run->flags->is_json) {
        json_open(&run->json, NULL, '{');
        json_open(&run->json, "items", '[');
    }
    for (; (end = cli_pager_next(pager, &item)) == CLI_EXIT_OK && item; run->count++) {
        if (run->flags->is_json)
            cli_json_item(&run->json, item, run->flags->encoding, false);
        else
            cli_print_item(stdout, item, run->flags->encoding, false);
    }
    return end;
}

static enum cli_exit print_summary(struct dry_run *run, int64_t revision) {
    if (run->flags->is_json) {
        json_close(&run->json, ']');
        json_bool(&run->json, "dry_run", true);
        json_i64(&run->json, "count", run->count);
        json_i64(&run->json, "revision", revision);
        cli_json_end(&run->json);
    } else if (run->count > 0) {
        printf("would delete %" PRId64 " keys\n", run->count);
    }
    if (run->count > 0)
        return CLI_EXIT_OK;
    cli_error("delete: no such key");
    return CLI_EXIT_NOT_FOUND;
}

static enum cli_exit list_keys(void *context, struct cli_caller *caller) {
    struct dry_run *run = context;
    struct cli_pager pager;
    cli_pager_init(&pager, caller, "delete", &run->span, 0);
    pager.request.range.is_keys_only = true;
    enum cli_exit end = cli_pager_read(&pager);
    if (end == CLI_EXIT_OK)
        end = print_keys(run, &pager);
    if (end == CLI_EXIT_OK)
        end = print_summary(run, pager.request.range.revision);
    cli_pager_close(&pager);
    return end;
}

enum cli_exit cli_run_delete_dry(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct cli_argument key = {0};
    if (flags->given & CLI_FLAG_BIT(CLI_FLAG_PREV_REVISION))
        return CLI_USAGE("delete: -prev-revision cannot be combined with -dry-run");
    if (!cli_argument_read(invocation, "KEY", invocation->arguments[0], &key))
        return CLI_EXIT_USAGE;
    uint8_t *memory = malloc(key.bytes.len + 1);
    CHECK(memory != NULL);
    struct dry_run run = {.flags = flags, .span.key = key.bytes, .json.w = cli_stdout()};
    if (flags->is_prefix)
        run.span = kv_prefix_span(key.bytes, memory);
    enum cli_exit end = cli_caller_run(flags, list_keys, &run);
    free(memory);
    cli_argument_free(&key);
    return end;
}
