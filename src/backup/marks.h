/* When this member applied the entries that are not archived yet, in fixed memory. The resolution
 * is a millisecond, and falls while the archive is far behind. An entry is never dated too
 * early. */
#ifndef PHALANX_BACKUP_MARKS_H
#define PHALANX_BACKUP_MARKS_H

#include "backup/format.h"

#define BACKUP_MARKS_MAX ((size_t)16384)

/* Starts as zeros. */
struct backup_marks {
    size_t count;
    unsigned shift; /* one mark for each 2^shift milliseconds */
    struct backup_mark list[BACKUP_MARKS_MAX];
};

/* The mark's index must be higher than those of all earlier marks. */
void backup__marks_add(struct backup_marks *marks, const struct backup_mark *mark);

/* Drops the marks up to `index`. The newest mark always stays. */
void backup__marks_drop(struct backup_marks *marks, raft_index index);

/* Returns the first mark at or after `index`, or NULL. */
const struct backup_mark *backup__marks_find(const struct backup_marks *marks, raft_index index);

#endif
