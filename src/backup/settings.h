/* What the environment and the operator's files say about an archive. No failure shows a secret. */
#ifndef PHALANX_BACKUP_SETTINGS_H
#define PHALANX_BACKUP_SETTINGS_H

#include "backup/archive.h"
#include "gossip/gossip.h"

MUST_USE enum status backup__read_keys(const struct backup_location *location,
                                       struct gossip_keys *ret_keys, struct failure *failure);

#define BACKUP_VALUE_BYTES_MAX ((size_t)4096) /* session tokens are long */

struct backup_bucket {
    char url[2 * BACKUP_VALUE_BYTES_MAX];  /* without a final slash */
    char prefix[BACKUP_URL_BYTES_MAX + 1]; /* with a final slash, or empty */
    char region[BACKUP_VALUE_BYTES_MAX];
    char ca_file[BACKUP_VALUE_BYTES_MAX]; /* empty: libcurl's default */
};

/* `path` is "bucket/prefix". */
MUST_USE enum status backup__read_bucket(const char *path, struct backup_bucket *ret_bucket,
                                         struct failure *failure);

struct backup_credentials {
    char key_id[BACKUP_VALUE_BYTES_MAX];
    char secret[BACKUP_VALUE_BYTES_MAX];
    char token[BACKUP_VALUE_BYTES_MAX]; /* may be empty */
};

/* From the environment, or else from the shared credentials file. Never from the network. */
MUST_USE enum status backup__read_credentials(struct backup_credentials *ret_credentials,
                                              struct failure *failure);

#endif
