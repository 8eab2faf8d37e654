/* The log as the engine sees it: the term of every entry kept, and of the newest ones also the size
 * and the sets of keys that they change. The caller keeps the payloads. */
#ifndef PHALANX_RAFT_LOG_H
#define PHALANX_RAFT_LOG_H

#include "raft/raft.h"

/* Sizes are kept for this many of the newest entries. Older ones count as large as those that were
 * last read back, and as LOG_SIZE_GUESS at least. */
#define LOG_SIZES_MAX ((size_t)65536)
#define LOG_SIZE_GUESS ((size_t)1024)

struct raft_log {
    raft_index cut_index; /* the last entry cut; its term is known */
    raft_term cut_term;
    raft_index last_index;
    struct raft_term_run *runs; /* in order of index */
    size_t run_count;
    uint32_t *sizes;         /* by index modulo LOG_SIZES_MAX */
    uint16_t *sets;          /* likewise; raft_sets that the entry changes */
    raft_index sized_from;   /* sizes and sets are known from here on */
    size_t size_guess;       /* of the others */
    uint64_t appended_bytes; /* all payloads since the start; a truncation does not lower it */
};

enum status raft__log_init(struct raft_log *log, const struct raft_config *config);
void raft__log_close(struct raft_log *log);

/* The term of the entry at `index`, which is in cut_index .. last_index; 0: not there (index 0 has
 * term 0). */
raft_term raft__log_term(const struct raft_log *log, raft_index index);
raft_term raft__log_last_term(const struct raft_log *log);
size_t raft__log_size(const struct raft_log *log, raft_index index);
raft_sets raft__log_sets(const struct raft_log *log, raft_index index); /* all, if not known */

/* False: RAFT_RUNS_MAX reached; nothing changed. */
MUST_USE bool raft__log_append(struct raft_log *log, raft_term term, size_t payload_bytes,
                               raft_sets sets);
void raft__log_truncate(struct raft_log *log, raft_index from);
void raft__log_cut(struct raft_log *log, raft_index through);

/* The log is empty and continues after a snapshot's last entry. */
void raft__log_reset(struct raft_log *log, raft_index index, raft_term term);

/* The largest index at or below `index` whose term is at most `term`; cut_index if no entry kept
 * has one. */
raft_index raft__log_find_term(const struct raft_log *log, raft_index index, raft_term term);

#endif
