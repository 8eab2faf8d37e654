/* Internals of a survivor (a stopped node's data directory), shared within this folder. */
#ifndef PHALANX_STORE_RESTORE_SURVIVOR_H
#define PHALANX_STORE_RESTORE_SURVIVOR_H

#include "store/internal.h"
#include "store/survivor.h"

struct store_survivor {
    struct store_directory *directory;
    struct store_survivor_info info;
    struct store_log *log; /* read-only, without an environment */
    bool is_state_ignored;
    uint64_t family;                  /* from STORE_RELATED_NOTE; 0: none */
    struct store_snapshot_info state; /* version and meta, from the first visited record on */
};

/* Visit the records of the state in key order, as a start would find them after it has finished or
 * undone an interrupted flush. STATUS_CORRUPT may follow the last record. */
enum status store__survivor_records(struct store_survivor *survivor, kv_record_visit *visit,
                                    void *context);

/* Visit the records of `<directory>/<name>/data.mdb`. STATUS_NOT_FOUND: there is no such file. */
enum status store__survivor_walk(struct store_directory *directory, const char *name,
                                 store_proof_visit *visit, void *context);

#endif
