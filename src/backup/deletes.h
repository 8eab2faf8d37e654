/* The deletes in a backup, with the values that they removed. */
#ifndef PHALANX_BACKUP_DELETES_H
#define PHALANX_BACKUP_DELETES_H

#include "backup/archive.h"

struct backup_deletes_query {
    int64_t from; /* revisions, both included */
    int64_t until;
    struct backup_history_query history; /* its key is a prefix */
};

/* Visit the deletes of the listed cluster in order. The archive had every revision from
 * `ret_first` to before `ret_next`; deletes after a gap are visited too. */
MUST_USE enum status backup_deletes(struct backup_archive *archive,
                                    const struct backup_deletes_query *query, int64_t *ret_first,
                                    int64_t *ret_next);

#endif
