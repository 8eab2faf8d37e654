/* Where objects are kept: a directory or an S3 bucket. Calls block. Failures set `failure`. */
#ifndef PHALANX_BACKUP_STORAGE_H
#define PHALANX_BACKUP_STORAGE_H

#include "backup/format.h"

#include <stdatomic.h>

/* False: no memory. */
typedef bool backup_name_visit(void *context, const char *name, uint64_t bytes);

#define BACKUP_PREFETCH_COUNT_MAX ((size_t)32)

struct backup_storage {
    /* Writes an object durably and atomically. */
    enum status (*put)(struct backup_storage *storage, const char *name, struct bytes bytes);
    /* STATUS_NOT_FOUND: no such object. STATUS_CORRUPT: it is too large. */
    enum status (*get)(struct backup_storage *storage, const char *name,
                       struct backup_buffer *ret_bytes);
    /* Starts to download these objects for later calls of `get`, and abandons all other such
     * downloads. NULL: the storage does not read ahead. */
    void (*prefetch)(struct backup_storage *storage, const struct backup_object *objects,
                     size_t count);
    /* Succeeds for a missing object too. */
    enum status (*remove)(struct backup_storage *storage, const char *name);
    /* Lists objects in any order. `prefix` is empty, or starts with a cluster's folder and "/". */
    enum status (*list)(struct backup_storage *storage, const char *prefix,
                        backup_name_visit *visit, void *context);
    /* Whether a put can succeed, without making one. NULL: unknown. */
    enum status (*check)(struct backup_storage *storage);
    void (*free)(struct backup_storage *storage);
    struct failure *failure;
    bool is_directory;
    uint64_t device;          /* the device that last held a cluster's directory; 0: none yet */
    uint64_t destination;     /* a hash of the path, or of bucket and prefix */
    bool is_impatient;        /* set by the caller: retry less, for probes and repeated tasks */
    bool is_urgent;           /* set by the caller: make one attempt, and abandon it if it stalls */
    bool needs_folder;        /* set by the caller: a put must not create a cluster's folder */
    int64_t clock_ahead_ms;   /* the store's clock minus this machine's, at the last put */
    atomic_bool is_cancelled; /* set by any thread: calls end as soon as they can */
    bool is_missing;          /* directories only: the last listing found no root directory */
};

/* `path` is what follows the URL's scheme. */
enum status backup__directory_new(const char *path, struct failure *failure,
                                  struct backup_storage **ret_storage);
enum status backup__s3_new(const char *path, const struct backup_location *location,
                           struct failure *failure, struct backup_storage **ret_storage);

#endif
