/* Rolls a folder back for `phalanx dashboard -edit`, as `cp F F -rev R -delete` does. The user
 * reviews a preview first. Nothing is kept between the two requests: the commit finds the changes
 * again, and compares their digest with that of the preview. */
#ifndef PHALANX_CLI_DASHBOARD_ROLLBACK_H
#define PHALANX_CLI_DASHBOARD_ROLLBACK_H

#include "base/text.h"
#include "phalanx/shared/folder/changes.h"

struct cli_rollback {
    /* The caller sets these two after cli_rollback_init(). */
    int64_t revision; /* whose values the folder gets */
    int64_t until;    /* only the changes up to this revision are reverted; 0: all */

    struct cli_folder source;
    struct cli_changes changes; /* its `message` explains a failure, unless a request failed */
    struct bytes *overwritten;  /* keys that stay, because they were changed again after `until` */
    size_t overwritten_count;
};

/* False: the name is too long for a folder, and there is nothing to close. */
MUST_USE bool cli_rollback_init(struct cli_rollback *rollback, const char *command,
                                struct bytes folder);
void cli_rollback_close(struct cli_rollback *rollback);

/* Finds the changes, and writes nothing. Fails as cli_changes_find(), and with CLI_EXIT_ERROR if
 * they are too many for one revision or too large for a browser. */
enum cli_exit cli_rollback_preview(struct cli_rollback *rollback, struct cli_caller *caller);

/* Prints the result of either as JSON: the keys that still differ afterward, and of a preview also
 * the changes and their digest. With `is_bare`, the values are left empty. */
void cli_rollback_print(const struct cli_rollback *rollback, bool is_bare, struct text_writer *w);

/* CLI_EXIT_PRECONDITION: the changes are no longer those of the digest, and nothing was written. */
enum cli_exit cli_rollback_commit(struct cli_rollback *rollback, struct cli_caller *caller,
                                  uint64_t digest);

#endif
