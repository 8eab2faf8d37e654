/* Prints keys on stdout as `phalanx import` reads them. */
#ifndef PHALANX_CLI_EXPORT_FORMAT_H
#define PHALANX_CLI_EXPORT_FORMAT_H

#include "kv/kv.h"
#include "phalanx/line/flags.h"

/* Comments around a long text export with -before, by which an import notices a truncation. */
#define CLI_EXPORT_OPENING_LINE "# phalanx export: begin\n"
#define CLI_EXPORT_CLOSING_LINE "# phalanx export: end\n"

void cli_export_begin(const struct cli_flags *flags, int64_t revision, bool is_long);
void cli_export_item(const struct cli_flags *flags, const struct kv_item *item, bool is_first);
/* Counts an exported key that has got a lease since, for the warning of cli_export_end(). */
void cli_export_count_new_lease(void);
/* Whether to omit a key of an earlier revision that an import would recreate without its lease. */
bool cli_export_omits(const struct cli_flags *flags, const struct kv_item *item);
/* Ends the export, and warns if cli_export_omits() has left out keys. */
void cli_export_end(const struct cli_flags *flags, uint64_t omitted_count);

/* Printed if an export fails before it begins, because `import` would accept an empty output. */
#define CLI_EXPORT_FAILURE "export_failed"
#define CLI_EXPORT_FAILURE_LINE "{\"" CLI_EXPORT_FAILURE "\":true}\n"
void cli_export_fail(const struct cli_flags *flags);

#endif
