/* Refuses a `push` or `cp` whose source has not seen another user's change. A pipeline that pushes
 * from git would otherwise turn a kill switch on again that somebody has turned off by hand.
 *
 * A write reverts if it gives its key a state that the key had before one of the changes that other
 * users have made since this user's last. That state is a value, or the key's absence. A change
 * that its author has undone at once does not count, unless that has rolled a promotion back.
 * Neither does one that is older than the key in the source of a `cp`. */
#ifndef PHALANX_CLI_PUSH_REVERTS_H
#define PHALANX_CLI_PUSH_REVERTS_H

#include "phalanx/config/push/authors.h"

/* CLI_EXIT_PRECONDITION: stderr names the keys that would revert, or whose old values are hidden.
 * Otherwise it fails as cli_caller_kv(). It sends nothing if `authors` is empty. */
enum cli_exit push_reverts_refuse(const struct push_authors *authors, struct cli_changes *changes,
                                  struct cli_caller *caller, const struct cli_flags *flags);

#endif
