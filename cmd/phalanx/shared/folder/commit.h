/* Guarded transactions: each key is written only if it is still as it was read. The functions
 * differ in what happens to the other keys if one has changed. All fail as cli_caller_etcd(). */
#ifndef PHALANX_CLI_COMMIT_H
#define PHALANX_CLI_COMMIT_H

#include "phalanx/client/batch.h"
#include "phalanx/shared/folder/folder.h"

struct cli_write {
    struct bytes key;
    struct bytes value;
    int64_t mod_revision; /* of the key as it was read; 0: it was absent */
    int64_t lease;
    bool keeps_lease; /* in place of `lease`; the key must exist */
    bool is_delete;
    struct bytes old_value;  /* only for printing */
    int64_t create_revision; /* of the key as it was read, if cli_changes_find() has read it */
};

/* The caller sets the first fields, and zeroes the others. */
struct cli_commit {
    const char *command;
    const struct cli_write *writes;
    size_t count;    /* at most CLI_BATCH_GUARDED_MAX */
    bool is_preview; /* write nothing */

    size_t bytes;      /* of the request */
    bool is_too_large; /* for the servers. That failure is not printed */
    bool has_conflict; /* nothing was written by the last attempt, because a guard failed */
    int64_t revision;  /* of the store afterward */
};

/* One write. A conflict is no failure. Without `may_repeat`, a lost response is one. */
enum cli_exit cli_commit_one(struct cli_commit *commit, struct cli_caller *caller, bool may_repeat);

/* A further guard: no key of the place was put after this revision. */
struct cli_fence {
    const struct cli_place *place;
    int64_t revision;
};
#define CLI_FENCES_MAX 2

/* All writes or none. A conflict is a failure that is not printed; with CLI_EXIT_UNKNOWN, an
 * earlier attempt may have caused it. A preview only finds the size, and sends nothing. */
enum cli_exit cli_commit_all(struct cli_commit *commit, struct cli_caller *caller,
                             const struct cli_fence *fences, size_t fence_count);

/* Gets each write in order. `old_value` is borrowed for the call. */
typedef void cli_write_visit(void *context, const struct cli_write *write, bool is_applied);

/* Those writes whose keys are unchanged. A preview tests the guards. If a lease has ended, it fails
 * with CLI_EXIT_NOT_FOUND. It waits for a full store as cli_batch_commit() does. Only several
 * writes can be too large without a message. */
enum cli_exit cli_commit_each(struct cli_commit *commit, struct cli_caller *caller,
                              bool wants_old_values, cli_write_visit *visit, void *context);

#endif
