/* The checksums of a state's pages, in a file beside it.
 *
 * A guard (guard.h) knows the checksum of each page. This file hands them on to the next process,
 * which then need not read the whole state before it begins.
 *
 * The file is a journal. Each commit appends the checksums that it changed, mostly in one record.
 * The next process reads the records up to the last commit that is complete. When the journal is
 * about twice as long as it has to be, a new one with the checksums of all pages replaces it.
 *
 * The file is not synced while it is in use: what a process wrote is there for the next one,
 * however the first one ended, but not after a power cut. So the file names the boot of the
 * machine. It counts after another boot only if it was synced and closed in order.
 *
 *     head      8 bytes magic, the boot's name or nothing, u32 CRC32C of these
 *     record    u32 CRC32C of the rest, u32 count, u64 transaction (0: the next record belongs to
 *               the same commit); then `count` times u32 page, u32 its checksum (0: it is free) */
#ifndef PHALANX_STORE_LMDB_SUMS_H
#define PHALANX_STORE_LMDB_SUMS_H

#include "base/check.h"
#include "base/status.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STORE_BOOT_BYTES ((size_t)36)

struct store_sums_record;

struct store_sums {
    uint32_t *values;  /* the checksums by page number; 0: the page is in no tree */
    size_t page_count; /* for which there are values */
    size_t used_pages; /* no page from here on has a checksum */
    /* The file. -1: there is none, so the next start reads the whole state, and the fields below
     * have no meaning. */
    int fd;
    int folder;
    char boot[STORE_BOOT_BYTES]; /* the kernel's name for this boot of the machine */
    uint64_t transaction;        /* whose checksums the file has; 0: none */
    uint64_t len;                /* where the next record begins */
    struct store_sums_record *record;
};

/* Opens `<folder>/sums.journal`, or creates it. Without it, the checksums are only in memory. */
void store__sums_open(const char *folder, struct store_sums *ret_sums);

/* Sync and close the file, so that it counts after the machine's next boot too. */
void store__sums_close(struct store_sums *sums);

/* Whether the checksums are those of a state that `transaction` left. The guard can make up for one
 * transaction. */
bool store__sums_fit(const struct store_sums *sums, uint64_t transaction);

/* Remove the file from the open `folder`, durably. The checksums stay in memory. STATUS_IO. */
enum status store__sums_remove(struct store_sums *sums, int folder);

/* Move the file to the open `folder`. A failure ends the use of the file. */
void store__sums_move(struct store_sums *sums, int folder);

/* Forget what is in the file. */
void store__sums_clear(struct store_sums *sums);

/* From now on keep the checksums in `values`, which are all 0, and add those of the file. The
 * caller frees the memory after store__sums_close(). STATUS_CORRUPT: the disk cannot read the file
 * again, or it has pages that the state cannot have. */
enum status store__sums_load(struct store_sums *sums, uint32_t *values, size_t page_count);

/* Set the checksum of a page. In the file it counts with the next store__sums_end(). */
void store__sums_set(struct store_sums *sums, uint64_t page, uint32_t sum);

/* Now the checksums are those of all pages that `transaction` left. A failed write ends the use of
 * the file. */
void store__sums_end(struct store_sums *sums, uint64_t transaction);

#endif
