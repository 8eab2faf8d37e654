#include "phalanx/shared/export_format.h"

#include "kv/inspect.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/past/origin.h"

#include <inttypes.h>
#include <unistd.h>

static bool is_framed;
static uint64_t leased_count; /* exported keys that had a lease then, or have one now */

void cli_export_begin(const struct cli_flags *flags, int64_t revision, bool is_long) {
    is_framed = is_long && flags->before_at_ms != 0 && !flags->is_json;
    if (is_framed)
        fputs(CLI_EXPORT_OPENING_LINE, stdout);
    if (flags->is_json)
        printf("{\"revision\":%" PRId64 ",\"items\":[", revision);
}

bool cli_export_omits(const struct cli_flags *flags, const struct kv_item *item) {
    return (cli_reads_past(flags) && kv_item_is_lock(item)) ||
           (flags->before_at_ms != 0 && item->lease != 0);
}

void cli_export_end(const struct cli_flags *flags, uint64_t omitted_count) {
    if (flags->is_json || is_framed)
        fputs(is_framed ? CLI_EXPORT_CLOSING_LINE : "\n]}\n", stdout);
    if (leased_count > 0 && (cli_reads_past(flags) || isatty(STDERR_FILENO)))
        cli_error("export: warning: an import drops the lease of %" PRIu64
                  " keys, and makes them permanent; `phalanx undo -all-changes` keeps leases and "
                  "later writes",
                  leased_count);
    if (omitted_count > 0)
        cli_error("export: warning: %" PRIu64
                  " locks or keys with a lease are left out, as an import would make them "
                  "permanent: use `phalanx undo`",
                  omitted_count);
}

void cli_export_fail(const struct cli_flags *flags) {
    if (flags->is_json || flags->before_at_ms != 0)
        fputs(CLI_EXPORT_FAILURE_LINE, stdout);
}

/* JSON has an item on each line too, for `import` and for diff. */
void cli_export_item(const struct cli_flags *flags, const struct kv_item *item, bool is_first) {
    leased_count += item->lease != 0;
    if (!flags->is_json) {
        cli_print_item(stdout, item, flags->encoding, true);
        return;
    }
    fputs(is_first ? "\n" : ",\n", stdout);
    cli_json_item(&(struct json){.w = cli_stdout()}, item, flags->encoding, true);
}

void cli_export_count_new_lease(void) {
    leased_count++;
}
