/* The file that the user edits. It lies in a new directory that only this user can enter, so the
 * editor's swap and backup files are private too. */
#ifndef PHALANX_CLI_DRAFT_H
#define PHALANX_CLI_DRAFT_H

#include "base/bytes.h"
#include "base/check.h"

#include <limits.h>

struct cli_draft {
    char directory[PATH_MAX];
    char path[PATH_MAX + NAME_MAX + 1];
};

/* The file is named after the last part of the key, so that editors recognize its format. If that
 * has no extension, it gets `extension`. False: nothing was created, and stderr says why. */
MUST_USE bool cli_draft_create(struct cli_draft *draft, struct bytes key, const char *extension,
                               struct bytes text);

/* Returns the file's text, followed by a zero byte. The caller frees it. NULL: errno says why. */
char *cli_draft_read(const struct cli_draft *draft, size_t *ret_len);

/* Whether the editor has left other files, such as a swap file with unsaved changes. */
bool cli_draft_has_other_files(const struct cli_draft *draft);

/* Deletes the directory with all its files. */
void cli_draft_delete(const struct cli_draft *draft);

#endif
