/* The changes in a backup, with the values that they replaced. */
#ifndef PHALANX_BACKUP_CHANGES_H
#define PHALANX_BACKUP_CHANGES_H

#include "backup/archive.h"

struct backup_changes_query {
    int64_t from; /* revisions, both included */
    int64_t until;
    struct backup_history_query history; /* its key is a prefix */
};

/* Visit the changes of the listed cluster in order. The archive had every revision from
 * `ret_first` to before `ret_next`; changes after a gap are visited too. */
enum status backup_changes(struct backup_archive *archive, const struct backup_changes_query *query,
                           int64_t *ret_first, int64_t *ret_next);

/* The revisions that a replay from one base reaches before the next base. */
struct backup_window {
    int64_t from;   /* 1: no base is older, so the window includes the history in its base */
    uint64_t at_ms; /* the time of its base */
    uint64_t bytes; /* about what a replay reads */
};

/* The listed cluster's window that ends at revision `until`. */
struct backup_window backup_window_of(const struct backup_archive *archive, int64_t until);

#endif
