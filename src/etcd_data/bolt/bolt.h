/* Reads files of bbolt, the storage engine of etcd. Pure: the caller maps or reads the file.
 *
 * A file is not trusted. Every offset is checked before it is followed, and a walk visits at most
 * as many pages as the file has, so that pages that lead to each other end it. What a file says of
 * itself may still be wrong where only a checksum over all of it would tell: bbolt has none.
 *
 * A file is a run of pages of equal size. Two meta pages name the root of a tree of buckets; the
 * newer one that is sound counts. A bucket is a B+tree of keys and values, or of further
 * buckets. */
#ifndef PHALANX_BOLT_H
#define PHALANX_BOLT_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

#include <stdbool.h>
#include <stdint.h>

struct bolt_file {
    struct bytes bytes; /* borrowed */
    size_t page_bytes;
    uint64_t page_count; /* those in use end there */
    uint64_t root;       /* page of the outermost bucket */
    uint64_t transaction;
};

/* The root of a bucket: a page of the file, or a small page inside of the bucket's own value. */
struct bolt_bucket {
    uint64_t root;       /* 0: it is inside */
    struct bytes inside; /* borrowed from the file */
};

/* Borrows `bytes` as long as the file is used. On failure `ret_problem` says why: a static text to
 * follow the file's name.
 *
 * STATUS_UNSUPPORTED  not a file of bbolt, or of a version that is not known.
 * STATUS_CORRUPT      damaged, or cut short. */
enum status bolt_open(struct bytes bytes, struct bolt_file *ret_file, const char **ret_problem);

/* A bucket of the outermost one.
 *
 * STATUS_NOT_FOUND  there is none of that name.
 * STATUS_CORRUPT    a page on the way to it is damaged. */
enum status bolt_bucket_find(const struct bolt_file *file, const char *name,
                             struct bolt_bucket *ret_bucket);

/* What a walk is shown, borrowed from the file. A status that is not STATUS_OK ends the walk. */
typedef enum status bolt_visit(void *context, struct bytes key, struct bytes value);

/* Visit the keys of a bucket in the order of its pages, which is that of the keys unless the file
 * is damaged. Buckets inside of it are left out. Returns the status that ended it, or:
 *
 * STATUS_CORRUPT  a page is damaged. What was visited before may be, too. */
enum status bolt_bucket_each(const struct bolt_file *file, const struct bolt_bucket *bucket,
                             bolt_visit *visit, void *context);

/* Makes these bytes of a view keep their content, whatever is written to the file later. */
typedef void bolt_pin(struct bytes part);

/* Freezes the newest transaction in a `view` of a file that another process writes; `shared` keeps
 * following the file. All pages are pinned, except the old pages of the bucket `appended`: they
 * stay valid while the writer only appends to that bucket. False: the writer was faster, or the
 * file is corrupt. */
MUST_USE bool bolt_pin_transaction(struct bytes view, struct bytes shared, const char *appended,
                                   bolt_pin *pin);

#endif
