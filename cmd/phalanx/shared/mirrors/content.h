/* Reads what a mirror's report is compared with. */
#ifndef PHALANX_CLI_MIRROR_CONTENT_H
#define PHALANX_CLI_MIRROR_CONTENT_H

#include "mirrors/mirrors.h"
#include "phalanx/client/caller.h"

/* Reads it, unless `content` already has that prefix and revision. If the revision is compacted, it
 * reads the newest keys. Fails as cli_caller_etcd(). */
enum cli_exit mirror_content_read(struct mirror_content *content, struct cli_caller *caller,
                                  const char *command, struct bytes prefix, int64_t revision);

/* Likewise for one key, which takes the place of the prefix. */
enum cli_exit mirror_content_read_key(struct mirror_content *content, struct cli_caller *caller,
                                      const char *command, struct bytes key, int64_t revision);

#endif
