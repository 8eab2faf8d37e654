/* What `du`, `locks` and `log` share: an inspection of the keys that their argument names. */
#ifndef PHALANX_CLI_INSPECT_H
#define PHALANX_CLI_INSPECT_H

#include "kv/inspect.h"
#include "phalanx/client/caller.h"
#include "phalanx/line/argument.h"

typedef void cli_inspected_printer(const struct cli_flags *flags, struct bytes prefix,
                                   const struct kv_inspected *inspected);

/* The whole command, for an inspection that has one page. */
enum cli_exit cli_inspect(const struct cli_invocation *invocation, enum kv_inspection_kind kind,
                          cli_inspected_printer *print);

/* Reads the first argument, if there is one. False: a line on stderr, which calls it `what`, says
 * why it is invalid. */
MUST_USE bool cli_inspect_read_prefix(const struct cli_invocation *invocation, const char *what,
                                      struct cli_argument *ret_prefix);

/* Sends one inspection. Its result is valid until the next request. Returns as cli_caller_kv(). */
enum cli_exit cli_inspect_page(struct cli_caller *caller, const char *command,
                               const struct cli_flags *flags, struct kv_inspection *inspection,
                               struct kv_inspected *ret_inspected);

/* Likewise for the usage of one key, which is zero if it has no version. */
enum cli_exit cli_inspect_key(struct cli_caller *caller, const char *command,
                              const struct cli_flags *flags, struct bytes key,
                              struct kv_usage *ret_usage);

/* An inspection's limit, from -limit. */
size_t cli_inspect_limit(const struct cli_flags *flags);

#endif
