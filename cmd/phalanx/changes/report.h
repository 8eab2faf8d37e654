/* What `undo -revisions` prints about its keys, in one pass over the saved values. */
#ifndef PHALANX_CLI_UNDO_REPORT_H
#define PHALANX_CLI_UNDO_REPORT_H

#include "phalanx/output/progress.h"
#include "phalanx/shared/folder/commit.h"
#include "phalanx/shared/past/past.h"

enum undo_fate {
    UNDO_RESTORED,
    UNDO_REMOVED,
    UNDO_PRESENT,
    UNDO_CHANGED,
    UNDO_DELETED_AGAIN,
    UNDO_LOCK,
    UNDO_LEASE_ENDED,
    UNDO_OVER_LIMIT,
    UNDO_FATE_COUNT
};

struct undo_report {
    const struct cli_flags *flags;
    bool writes; /* otherwise it is a preview */
    bool shows_diffs;
    bool has_diff_failed;
    uint64_t counts[UNDO_FATE_COUNT];
    uint64_t revision_count; /* that the writes have created */
    struct cli_progress progress;
    struct json json;
    /* With -diff, the JSON array of changes waits in memory while the skipped keys are printed. */
    struct text_writer changes_writer;
    struct json changes;
    char *changes_text;
    size_t changes_len;
};

void undo_report_begin(struct undo_report *report, const struct cli_flags *flags, bool writes);

void undo_report_skip(struct undo_report *report, struct bytes key, enum undo_fate fate);

/* A cli_write_visit for a report. */
void undo_report_write(void *report, const struct cli_write *write, bool is_applied);

/* The keys that were restored or removed so far. */
uint64_t undo_reverted_count(const struct undo_report *report);

/* Prints the totals. The counts stay valid. */
void undo_report_end(struct undo_report *report);

/* The command that undoes these revisions, with the same prefix, cluster, backup and user. `by` may
 * be NULL. The caller frees it. */
char *undo_command_of(const struct cli_past *past, int64_t first, int64_t last, const char *by);

#endif
