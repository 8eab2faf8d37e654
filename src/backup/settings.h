/* What the environment and the operator's files say about an archive. No failure shows a secret. */
#ifndef PHALANX_BACKUP_SETTINGS_H
#define PHALANX_BACKUP_SETTINGS_H

#include "backup/format.h"

enum status backup__read_keys(const struct backup_location *location, struct backup_keys *ret_keys,
                              struct failure *failure);

#define BACKUP_VALUE_BYTES_MAX ((size_t)8192) /* session tokens are long */

struct backup_bucket {
    char url[2 * BACKUP_VALUE_BYTES_MAX];  /* without a final slash */
    char prefix[BACKUP_URL_BYTES_MAX + 1]; /* with a final slash, or empty */
    char region[BACKUP_VALUE_BYTES_MAX];
    char ca_file[BACKUP_VALUE_BYTES_MAX];
    char sse[BACKUP_VALUE_BYTES_MAX]; /* this and `kms_key_id` are empty for bucket defaults */
    char kms_key_id[BACKUP_VALUE_BYTES_MAX];
};

/* `path` is "bucket/prefix". */
enum status backup__read_bucket(const char *path, struct backup_bucket *ret_bucket,
                                struct failure *failure);

enum status backup__read_sse(const struct backup_location *location, struct backup_bucket *bucket,
                             struct failure *failure);

struct backup_credentials {
    char key_id[BACKUP_VALUE_BYTES_MAX];
    char secret[BACKUP_VALUE_BYTES_MAX];
    char token[BACKUP_VALUE_BYTES_MAX]; /* may be empty */
};

/* A service that gives temporary credentials. */
struct backup_issuer {
    const char *name; /* shown in error messages; NULL: there is no issuer */
    char url[2 * BACKUP_VALUE_BYTES_MAX];
    char token[BACKUP_VALUE_BYTES_MAX]; /* authenticates the caller; optional for a container */
    char role[BACKUP_VALUE_BYTES_MAX];  /* the role ARN for STS; empty for a container endpoint */
    char session_name[BACKUP_VALUE_BYTES_MAX];
};

/* Sets the credentials or their issuer from the first source that the environment names: keys, a
 * profile in the credentials file, a web identity, or a container's endpoint. Uses no network. */
enum status backup__read_credentials(const char *region, struct backup_credentials *ret_credentials,
                                     struct backup_issuer *ret_issuer, struct failure *failure);

#endif
