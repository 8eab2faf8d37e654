/* What `du` and `locks` share: one inspection of PREFIX. */
#ifndef PHALANX_CLI_INSPECT_H
#define PHALANX_CLI_INSPECT_H

#include "kv/inspect.h"
#include "phalanx/line/invocation.h"

typedef void cli_inspected_printer(const struct cli_flags *flags, struct bytes prefix,
                                   const struct kv_inspected *inspected);

enum cli_exit cli_inspect(const struct cli_invocation *invocation, enum kv_inspection_kind kind,
                          cli_inspected_printer *print);

#endif
