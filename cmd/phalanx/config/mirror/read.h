/* Stages the keys of a prefix: all of them, or the changes that a watch reports. */
#ifndef PHALANX_CLI_MIRROR_READ_H
#define PHALANX_CLI_MIRROR_READ_H

#include "phalanx/client/wait.h"
#include "phalanx/config/mirror/source.h"
#include "phalanx/shared/mirrors/turns.h"

struct mirror_reader {
    struct cli_caller *caller;
    struct mirror_tree *tree;
    struct mirror_reporter *reporter; /* whose key is watched too; NULL: none */
    const struct mirror_turns *turns; /* whose keys are watched too; NULL: none */
    struct bytes prefix;              /* of the mirrored keys */
    struct kv_span span;              /* of that prefix */
    struct bytes folder;              /* the prefix, with a final slash */
    struct mirror_source known;  /* of the files in place; the caller sets it before a full read */
    struct mirror_source source; /* of what was read last */
    int64_t key_count;
    int64_t folder_key_count;
    raft_term term;
    uint64_t size;         /* keys plus KiB, at the last full read */
    bool is_report_denied; /* in the last watch, so the next one omits that key */
    bool is_continuous;    /* an unbroken watch connects the last read with the one before */
};

/* These fail as cli_caller_etcd(). A compaction can overtake the read: RPC_OUT_OF_RANGE. If only
 * the staging fails, the source and the counts are still valid. Revision 0 is the newest. */
enum cli_exit mirror_read_all(struct mirror_reader *reader, int64_t revision);

/* Adds the time of the oldest revision to the source. The server scans its history for that. */
enum cli_exit mirror_read_age(struct mirror_reader *reader);

/* Waits for changes after the last read, or until `is_due`, which it asks several times a second.
 * Returns whether it has staged them. Otherwise, and always without `may_stage`, a full read must
 * follow. */
bool mirror_read_changes(struct mirror_reader *reader, bool may_stage, cli_is_due *is_due,
                         void *context);

#endif
