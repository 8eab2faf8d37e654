/* Whether a mirror's report is about the keys that its folder has. */
#ifndef PHALANX_CLI_MIRROR_CONTENT_H
#define PHALANX_CLI_MIRROR_CONTENT_H

#include "phalanx/client/caller.h"

/* The keys under a prefix at one revision. It starts zeroed. */
struct mirror_content {
    struct bytes prefix; /* borrowed */
    int64_t revision;
    int64_t mod_revision; /* of the newest key */
    int64_t key_count;
};

/* Reads it, unless `content` already has that prefix and revision. If the revision is compacted, it
 * reads the newest keys. Fails as cli_caller_etcd(). */
enum cli_exit mirror_content_read(struct mirror_content *content, struct cli_caller *caller,
                                  const char *command, struct bytes prefix, int64_t revision);

/* Whether no key was put or deleted since a report with these two fields. */
bool mirror_content_is_as_of(const struct mirror_content *content, int64_t target_revision,
                             int64_t key_count);

#endif
