/* Finds the other users whose changes a `push` or `cp` replaces, so that it can name them.
 * reverts.h decides whether it may replace them. */
#ifndef PHALANX_CLI_PUSH_AUTHORS_H
#define PHALANX_CLI_PUSH_AUTHORS_H

#include "base/json.h"
#include "phalanx/shared/folder/changes.h"

struct push_replaced {
    struct bytes user;
    struct cli_write write;
};

/* Its memory belongs to the changes. */
struct push_authors {
    struct push_replaced *replaced; /* sorted by user and key */
    size_t count;
    size_t capacity;
    char own_user[KEY_BYTES_MAX + 1]; /* known unless `count` is 0 */
};

/* Call it before the commit, with zeroed `authors`. It finds nobody if the server is etcd. Fails as
 * cli_caller_kv(). */
enum cli_exit push_authors_find(struct push_authors *authors, struct cli_changes *changes,
                                struct cli_caller *caller, const struct cli_flags *flags);

/* Prints a line for each user. */
void push_authors_print(const struct push_authors *authors, bool is_dry_run);

/* Writes the field "replaced". */
void push_authors_json(const struct push_authors *authors, struct json *json);

#endif
