/* The place and the term of each log entry, in memory: eight bytes an entry. Each start rebuilds
 * it. The caller makes sure that nobody changes it during a call. */
#ifndef PHALANX_STORE_LOG_INDEX_H
#define PHALANX_STORE_LOG_INDEX_H

#include "store/store.h"

/* The place of a record: its segment, and the offset there. */
struct store_log_place {
    uint64_t segment;
    uint64_t offset;
};

struct store_log_index {
    raft_index first; /* the first entry that is kept; first + count is the next new one */
    size_t count;
    uint64_t *places; /* packed; the first `skip` of them belong to entries that were cut */
    size_t skip;
    size_t capacity;
    struct raft_term_run *runs; /* the first one may begin before `first` */
    size_t run_count;
    size_t run_capacity;
    raft_index *configurations; /* indexes of configuration entries; skip those before `first` */
    size_t configuration_count;
    size_t configuration_capacity;
};

/* Remove all entries; the next one is `first`. */
void store__log_index_reset(struct store_log_index *index, raft_index first);
void store__log_index_close(struct store_log_index *index);

/* Allocate memory for `entries` more, so that store__log_index_add() cannot fail.
 * STATUS_NO_MEMORY. */
enum status store__log_index_reserve(struct store_log_index *index, size_t entries);
/* Add the next entry. */
void store__log_index_add(struct store_log_index *index, const struct raft_entry *entry,
                          const struct store_log_place *place);
/* Remove the entries from `from` on; or those up to and including `through`. */
void store__log_index_truncate(struct store_log_index *index, raft_index from);
void store__log_index_cut(struct store_log_index *index, raft_index through);

static inline raft_index store__log_index_last(const struct store_log_index *index) {
    return index->first + index->count - 1;
}

bool store__log_index_has(const struct store_log_index *index, raft_index entry);
/* The place and the term of an entry that is in the index. */
struct store_log_place store__log_index_place(const struct store_log_index *index,
                                              raft_index entry);
raft_term store__log_index_term(const struct store_log_index *index, raft_index entry);

/* The two newest configuration entries at or below `through`; 0: none. */
void store__log_index_configurations(const struct store_log_index *index, raft_index through,
                                     raft_index *ret_newest, raft_index *ret_before);

#endif
