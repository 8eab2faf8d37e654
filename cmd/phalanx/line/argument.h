/* Keys and values that a user gives: words of the command line, or stdin. */
#ifndef PHALANX_CLI_ARGUMENT_H
#define PHALANX_CLI_ARGUMENT_H

#include "base/bytes.h"
#include "base/check.h"
#include "phalanx/line/invocation.h"

#include <stdbool.h>

/* Bytes that belong to whoever reads them; starts zeroed. */
struct cli_argument {
    struct bytes bytes;
    uint8_t *owned;
};

/* Decode a word by the encoding that the flags name. False: it is not valid in that encoding, and a
 * line on stderr says so; `what` names the word there. */
MUST_USE bool cli_argument_read(const struct cli_invocation *invocation, const char *what,
                                const char *word, struct cli_argument *ret_argument);

/* All of stdin, as it is. False: it cannot be read, or is longer than a value may be. */
MUST_USE bool cli_argument_read_stdin(const struct cli_invocation *invocation,
                                      struct cli_argument *ret_argument);

void cli_argument_free(struct cli_argument *argument);

#endif
