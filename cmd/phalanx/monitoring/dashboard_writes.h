/* The keys that the page of `phalanx dashboard -edit` saves together. They arrive as a JSON array
 * of objects:
 *
 *     key_hex    the key
 *     revision   its modification revision as the user saw it, or 0 if it did not exist
 *     value      the new value, which must be text; or
 *     at         the revision whose value it gets again. With neither, the key is deleted
 *     lease      in hexadecimal, for a new key with a `value`; optional
 *     follow     as the parameter in dashboard_edit.h; optional
 *
 * An existing key keeps its lease, and with `at`, a deleted key gets its old one. */
#ifndef PHALANX_CLI_DASHBOARD_WRITES_H
#define PHALANX_CLI_DASHBOARD_WRITES_H

#include "phalanx/shared/folder/commit.h"

/* A person types each of them, and the hosts are followed for each. */
constexpr size_t CLI_PAGE_WRITES_MAX = 100;

/* It starts zeroed. The caller closes `arena` at the end. */
struct cli_page_writes {
    struct cli_write writes[CLI_PAGE_WRITES_MAX];
    int64_t old_revisions[CLI_PAGE_WRITES_MAX]; /* `at`; 0: there is none */
    int64_t readable_lens[CLI_PAGE_WRITES_MAX]; /* `follow`; 0: there is none */
    size_t count;
    const char *problem; /* explains a failure, unless a request failed */
    struct arena arena;
};

[[nodiscard]] bool cli_page_writes_parse(struct cli_page_writes *writes, struct bytes body);

/* Reads the values that are restored. They do not pass through the browser, so it need not show
 * them, and their bytes stay exact. Fails as cli_caller_etcd(), or with a `problem`. */
enum cli_exit cli_page_writes_copy_values(struct cli_page_writes *writes, struct cli_caller *caller,
                                          const char *command);

/* A revision that includes all writes to these keys so far, or 0 if the cluster does not tell. */
int64_t cli_page_writes_revision(const struct cli_page_writes *writes, struct cli_caller *caller,
                                 const char *command);

#endif
