/* The file that the user edits. It lies in a new directory that only this user can enter, so the
 * editor's swap and backup files are private too. */
#ifndef PHALANX_CLI_DRAFT_H
#define PHALANX_CLI_DRAFT_H

#include "base/bytes.h"
#include "base/check.h"

#include <limits.h>
#include <sys/stat.h>

struct cli_draft {
    char directory[PATH_MAX];
    char path[PATH_MAX + NAME_MAX + 1];
    struct stat seen; /* the file at the last cli_draft_observe() */
    bool may_be_cut;  /* the disk or the quota was full when that version was saved */
};

/* The file is named after the last part of the key, so that editors recognize its format. If that
 * has no extension, it gets `extension`. False: nothing was created, and stderr says why. */
MUST_USE bool cli_draft_create(struct cli_draft *draft, struct bytes key, const char *extension,
                               struct bytes text);

/* Returns the file's text, followed by a zero byte. The caller frees it. NULL: errno says why. */
char *cli_draft_read(const struct cli_draft *draft, size_t *ret_len);

/* Updates `may_be_cut`. An editor that fails to save leaves a part of the text, and may still exit
 * with 0. Call this also while it runs, because it frees the space of its swap file at its exit. */
void cli_draft_observe(struct cli_draft *draft);

/* Whether the editor has left other files, such as a swap file with unsaved changes. */
bool cli_draft_has_other_files(const struct cli_draft *draft);

/* Deletes the directory with all its files. */
void cli_draft_delete(const struct cli_draft *draft);

#endif
