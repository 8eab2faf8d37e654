/* Prints how a value differs from another, as a unified diff. The system's `diff` compares values
 * of several lines. No value reaches a disk. Values can be passwords, so call this only for `diff`
 * and -diff. */
#ifndef PHALANX_CLI_DIFF_H
#define PHALANX_CLI_DIFF_H

#include "base/check.h"
#include "base/json.h"

struct cli_diff_side {
    struct bytes key;
    struct bytes value;
    bool exists;
    const char *note; /* follows the key, such as "revision 7"; or NULL */
};

/* Prints to stdout. Bytes that a terminal would not show, except tabs, appear as \xHH. False:
 * `diff` is missing or has failed, and a line on stderr says so. */
MUST_USE bool cli_diff_print(const char *command, const struct cli_diff_side *before,
                             const struct cli_diff_side *after);

/* Fails as cli_diff_print() would. Call it before a write whose difference is printed. */
MUST_USE bool cli_diff_is_available(const char *command);

/* Adds `old_value` and `value` to an open object, each if its side exists. */
void cli_diff_json(struct json *json, const struct cli_diff_side *before,
                   const struct cli_diff_side *after);

#endif
