/* What `push`, `cp` and `mv` do once they have read their source: compare, commit, print, wait. */
#ifndef PHALANX_CLI_PUSH_DELIVER_H
#define PHALANX_CLI_PUSH_DELIVER_H

#include "phalanx/config/push/authors.h"
#include "phalanx/config/push/rollout.h"

/* After push_delivery_init(), the caller reads `source`, and sets `changes.target`. */
struct push_delivery {
    const struct cli_flags *flags;
    bool waits;
    const char *absence; /* completes "3 keys ...", for those that the source lacks */
    struct cli_folder source;
    struct cli_changes changes;
    struct push_authors authors;
    struct push_rollout rollout;
};

/* Takes the flags. CLI_EXIT_USAGE: they contradict each other. */
enum cli_exit push_delivery_init(struct push_delivery *delivery, const char *command,
                                 const struct cli_flags *flags);
void push_delivery_close(struct push_delivery *delivery);

static inline bool push_overwrites(const struct cli_write *write) {
    return !write->is_delete && write->mod_revision != 0;
}

/* Each step explains its failure on stderr. The first one writes nothing. The second one
 * returns CLI_EXIT_PRECONDITION if it would revert another user's change, and under -check if there
 * is a difference. */
enum cli_exit push_compare(struct push_delivery *delivery, struct cli_caller *caller);
enum cli_exit push_commit(struct push_delivery *delivery, struct cli_caller *caller);
enum cli_exit push_wait(struct push_delivery *delivery);

#endif
