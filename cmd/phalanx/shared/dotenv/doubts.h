/* Where Node or a shell takes another value from a line than the three dotenv libraries do.
 *
 * A program may have run with that value for years. But a shell's reading counts only if the line's
 * author could have meant it, as in `A=My\ Shop`. It does not if the shell fails, as on `A=Ann's`,
 * or makes nonsense, as of `A=C:\shop` and `A=["a"]`. Nor is there a doubt about a line that cannot
 * have served under Node or a shell: one with a reference, or with \n. */
#ifndef PHALANX_CLI_DOTENV_DOUBTS_H
#define PHALANX_CLI_DOTENV_DOUBTS_H

#include "base/bytes.h"

/* Returns what differs and what to write instead, or nullptr. `spelling` is the value as the file
 * has it, with its quotes, and the rest of the file follows it. */
const char *cli_dotenv__doubt(struct bytes spelling, const char *value);

#endif
