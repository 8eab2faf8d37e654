/* Prints keys on stdout as `phalanx import` reads them. */
#ifndef PHALANX_CLI_EXPORT_FORMAT_H
#define PHALANX_CLI_EXPORT_FORMAT_H

#include "kv/kv.h"
#include "phalanx/line/flags.h"

/* Comments around a long text export with -before, by which an import notices a truncation. */
#define CLI_EXPORT_OPENING_LINE "# phalanx export: begin\n"
#define CLI_EXPORT_CLOSING_LINE "# phalanx export: end\n"

void cli_export_begin(const struct cli_flags *flags, int64_t revision, bool is_long);
/* `ttl_s` is what remains of the item's lease; 0: it has ended. */
void cli_export_item(const struct cli_flags *flags, const struct kv_item *item, int64_t ttl_s,
                     bool is_first);
/* Whether to omit a key of an earlier revision whose owner has probably moved on. */
bool cli_export_omits(const struct cli_flags *flags, const struct kv_item *item);
/* Ends the export, and warns if cli_export_omits() has left out keys. */
void cli_export_end(const struct cli_flags *flags, uint64_t omitted_count);

/* Reads the third column of a key with a lease. False: the text is something else. */
bool cli_export_parse_lease(const char *column, int64_t *ret_lease, int64_t *ret_ttl_s);

/* `import` refuses a line that looks like the work of a spreadsheet or an editor, unless it has a
 * \x escape. An export therefore escapes the first byte of such a line. The first function returns
 * the doubt, or NULL. A header is in doubt only if other lines follow. */
const char *cli_export_doubt(struct bytes key, struct bytes value, bool is_first);
bool cli_export_is_header(struct bytes key, struct bytes value);

/* Printed if an export fails before it begins, because `import` would accept an empty output. */
#define CLI_EXPORT_FAILURE "export_failed"
#define CLI_EXPORT_FAILURE_LINE "{\"" CLI_EXPORT_FAILURE "\":true}\n"
void cli_export_fail(const struct cli_flags *flags);

#endif
