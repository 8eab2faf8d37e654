/* The difference between a folder and the keys of its prefix. */
#ifndef PHALANX_CLI_PUSH_CHANGES_H
#define PHALANX_CLI_PUSH_CHANGES_H

#include "phalanx/client/caller.h"
#include "phalanx/config/push/folder.h"

struct push_change {
    struct bytes key;
    struct bytes content;
    bool is_delete;
    int64_t mod_revision; /* of the key as it was read; 0: it was absent */
};

/* The caller sets the first three fields, zeroes the others, and closes `arena` at the end. */
struct push_changes {
    const struct cli_flags *flags;
    const struct push_folder *folder;
    bool is_silent; /* about the keys that stay */
    struct push_change *changes;
    size_t count;
    size_t capacity;
    size_t kept_count;  /* keys without a file that stay */
    size_t stale_count; /* those of them that the hosts get in place of the folder's files */
    uint64_t cluster_id;
    int64_t revision; /* at which the prefix was read; after the commit, the last it created */
    int64_t first_revision; /* that the commit created; 0: none */
    struct arena arena;
};

/* Compares at `revision`; 0: the newest. Fails as cli_caller_etcd(). */
enum cli_exit push_changes_find(struct push_changes *changes, struct cli_caller *caller,
                                int64_t revision);

/* Writes the changes in one revision. With -split it may take several, and reorders the changes.
 * With -dry-run it only checks their size. A line on stderr explains a failure. */
enum cli_exit push_changes_commit(struct push_changes *changes, struct cli_caller *caller);

#endif
