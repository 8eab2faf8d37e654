/* The update that -check has rejected last. A check needs the new files in place, where a starting
 * service would read them. So the rejection is stored, and the same update is not tried again until
 * the operator deletes that record. */
#ifndef PHALANX_CLI_MIRROR_REJECTION_H
#define PHALANX_CLI_MIRROR_REJECTION_H

#include "phalanx/config/mirror/tree.h"
#include "phalanx/shared/mirrors/report.h"

/* The caller sets the first two fields, and zeroes the others. */
struct mirror_rejection {
    const struct mirror_tree *tree;
    const char *check; /* NULL: there is none */
    struct cli_tail output;
    uint64_t hash; /* of the plan and the command; 0: nothing is rejected */
    bool is_stored;
    bool is_reused;         /* it has refused an update without a new check */
    uint64_t checked_at_ms; /* Unix time */
    uint64_t retry_at_ms;   /* 0: never */
    uint64_t pause_ms;      /* before the last retry of this update */
};

/* Whether the check has rejected the tree's planned update before; a new process says so on stderr.
 * The rejection of any other update is forgotten. */
bool mirror_rejection_applies(struct mirror_rejection *rejection, int64_t revision);

/* Records that the check has rejected the update with `output`, and says so on stderr. */
void mirror_rejection_add(struct mirror_rejection *rejection, int64_t revision);

/* The same for a check whose failure does not show that the files are bad, such as one that did not
 * finish. This rejection is not stored, and expires. `reason` follows the words "the check". */
void mirror_rejection_postpone(struct mirror_rejection *rejection, int64_t revision,
                               const char *reason);

/* Adds to a report when the check ran, and where its verdict is stored. */
void mirror_rejection_describe(const struct mirror_rejection *rejection,
                               struct mirror_report *report);

/* Whether the rejection has expired, or the operator has asked for a new check. */
bool mirror_rejection_is_lifted(const struct mirror_rejection *rejection);

#endif
