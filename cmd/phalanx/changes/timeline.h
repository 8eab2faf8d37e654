/* The changes from the first undone revision on, by key. It decides which of them `undo`
 * reverts. */
#ifndef PHALANX_CLI_UNDO_TIMELINE_H
#define PHALANX_CLI_UNDO_TIMELINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cli_moment {
    uint64_t key_hash;
    int64_t revision;
    bool is_chosen; /* by -revisions and -by */
    bool is_put;
    uint64_t state; /* a hash of the value and the lease afterward; 0: absent, or not known */
};

struct cli_timeline {
    struct cli_moment *moments; /* the owner frees them */
    size_t count;
};

/* Add changes in any order, also twice, and sort before any query. */
void cli_timeline_add(struct cli_timeline *timeline, struct cli_moment moment);
void cli_timeline_sort(struct cli_timeline *timeline);

/* The key's next change after `moment`, or NULL. */
const struct cli_moment *cli_timeline_next(const struct cli_timeline *timeline,
                                           struct cli_moment moment);

/* A key returns to its state before its last unbroken run of chosen changes. If `moment` begins
 * that run, returns the run's last change, and otherwise NULL. */
const struct cli_moment *cli_timeline_run_end(const struct cli_timeline *timeline,
                                              struct cli_moment moment);

/* Whether one of a key's changes, from `first` up to `last_revision`, has left it in the same state
 * as `other` has. */
bool cli_timeline_has_state(const struct cli_timeline *timeline, struct cli_moment first,
                            int64_t last_revision, const struct cli_moment *other);

/* The key's newest change. The timeline must have `moment`. */
const struct cli_moment *cli_timeline_newest(const struct cli_timeline *timeline,
                                             struct cli_moment moment);

#endif
