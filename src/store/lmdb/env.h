/* One LMDB environment: opening it durably, transactions, and disk space for each of them. Only the
 * files of lmdb/ use LMDB.
 *
 * There are two environments: the log's meta records and the state. Each has one unnamed database,
 * since a named one costs a page more per commit. Both are always synced: when a commit returns, it
 * is on the disk. Only a new state is a draft until it is complete. */
#ifndef PHALANX_STORE_LMDB_ENV_H
#define PHALANX_STORE_LMDB_ENV_H

#include "store/directory.h"
#include "store/lmdb/pages.h"
#include "store/lmdb/sums.h"
#include "store/reserve.h"

#include <stdatomic.h>

struct MDB_env;
struct MDB_txn;
struct MDB_cursor;

/* Address space for the memory map, halved until the system allows it. The file grows only as it is
 * used. */
#define STORE_MAP_BYTES_MAX (2 * STORE_FILE_BYTES_MAX)
#define STORE_MAP_BYTES_MIN ((size_t)64 << 20)

struct store_reader;

struct store_env {
    struct MDB_env *mdb;
    unsigned dbi;
    size_t page_bytes;
    size_t node_bytes_max; /* a larger record gets overflow pages */
    size_t map_bytes;      /* that the system allows; an older, larger file gets a larger map */
    _Atomic uint64_t reserve_bytes; /* allocated beyond the pages in use */
    _Atomic uint64_t used_pages;    /* of the file; the writing thread sets it */
    _Atomic uint64_t record_pages;  /* leaf and overflow pages */
    _Atomic uint64_t live_pages;    /* with the branch pages and the two meta pages */
    struct store_reserve reserve;
    /* While the disk is full: pages that could be reused if no old read transaction were open. */
    _Atomic uint64_t held_pages;
    _Atomic uint64_t stepped_bytes; /* of records since pages were dropped */
    bool is_draft;
    atomic_bool has_holes;  /* free pages may lack disk blocks */
    atomic_bool is_lending; /* and are not to get them back yet */
    /* The size of the other file of a defragmentation: a copy that yields to flushes, or the file
     * that it has replaced. That space counts as free, and stands in for the reserve. */
    _Atomic uint64_t promised_bytes;
    /* A commit failed, and what is on the disk is unknown. LMDB would continue, as if a later sync
     * could make up for a failed one. We begin no further write. */
    atomic_bool has_failed;
};

struct store_env_options {
    size_t reserve_bytes;
    bool is_small;  /* it takes little address space, which leaves more for the state */
    bool is_random; /* reads are random: no read-ahead */
    bool is_draft;  /* nobody relies on it before store__env_settle(): commits do not wait for the
                       disk, which writes meanwhile */
    bool is_known;  /* store__env_is_known(): only meta pages and free pages are checked */
    /* The repair of this file costs the node its identity, so an I/O error never counts as
     * corruption. The device may only be unreachable. */
    bool holds_identity;
    /* Receives each record in key order and says whether it is intact. NULL: nobody checks them. */
    store_proof_visit *visit;
    void *context;
};

/* Opens the environment in `<directory>/<name>`, or creates it. What it shows is durable, and so
 * are the names of its files. The file is checked completely (lmdb/pages.h) before LMDB reads it.
 *
 * STATUS_UNAVAILABLE  another process has it open, by whatever path.
 * STATUS_CORRUPT, STATUS_UNSUPPORTED, STATUS_DISK_FULL, STATUS_IO
 *
 * After any of these store_directory_problem() says more. */
enum status store__env_open(struct store_directory *directory, const char *name,
                            const struct store_env_options *options, struct store_env **ret_env);
void store__env_close(struct store_env *env);

/* Make a draft durable. STATUS_IO: what is on the disk is unknown. */
enum status store__env_settle(struct store_env *env);
/* The same, and sync each commit from now on. */
enum status store__env_end_draft(struct store_env *env);

/* Check `path`, the file of the environment `name`, completely. A missing file is fine.
 * STATUS_CORRUPT: also when the disk cannot read it. */
enum status store__env_prove(struct store_directory *directory, const char *name, const char *path,
                             const struct store_env_options *options);

/* Whether the checksums of the file's pages are known, and it uses at least `bytes_min`. */
bool store__env_is_known(const char *path, const struct store_sums *sums, uint64_t bytes_min);

uint64_t store__env_file_bytes(const struct store_env *env);
uint64_t store__env_free_bytes(const struct store_env *env); /* what its disk has left */
uint64_t store__env_disk_bytes(const struct store_env *env); /* the sum of those two */
uint64_t store__env_live_bytes(const struct store_env *env); /* in pages that are in use */

/* The length of the file (0: unknown), the address where it is mapped (found by means of any
 * record; NULL: there is no record), and the size of the map. */
size_t store__env_file_len(const struct store_env *env);
uint8_t *store__env_map(struct store_reader *reader);
size_t store__env_map_bytes(const struct store_env *env);

/* Begin to read pages from the disk, without waiting for them. From any thread. */
void store__env_expect(const struct store_env *env, uint64_t page, uint64_t count);

/* Drop the file's pages from this process's memory. The kernel keeps them in its page cache
 * while it has space, and maps them again when they are read. From any thread. */
void store__env_drop_pages(struct store_env *env);

/* Mark that this thread runs code in LMDB that trusts the content of pages, and that it has left
 * it. Calls may nest. store_is_in_store() reads the mark. */
void store__store_enter(void);
void store__store_leave(void);
/* Report LMDB's failed assertions from now on: store_on_damage(). */
void store__store_watch(struct MDB_env *mdb);

/* STATUS_UNSUPPORTED: the LMDB library that was loaded writes another file format, or is unsafe
 * with pages of this size. */
enum status store__library_check(struct store_directory *directory, size_t page_bytes);
/* The page size of an LMDB file; that of the host, which a new file gets, if it has none. */
size_t store__file_page_bytes(const char *path);

/* Corruption is what this module's own checks find. If they have read the whole file and LMDB still
 * calls it corrupt, the library is at fault, and nothing may be repaired. Take the count of this
 * thread before such an opening; afterwards the verdict turns its STATUS_CORRUPT into STATUS_IO. */
uint64_t store__library_complaints(void);
enum status store__library_verdict(struct store_directory *directory, enum status status,
                                   uint64_t complaints_before);

/* After LMDB has failed on an open file: checks all its pages. If they are valid, logs the
 * library's version and returns true. Commits of another thread meanwhile can make it return
 * false. */
bool store__library_is_at_fault(struct MDB_env *mdb);

/* Internal: the status for a result of LMDB; and an update of the page counts after a commit. */
enum status store__env_status(int result);
void store__env_count_pages(struct store_env *env);

/* ---- Disk space ---------------------------------------------------------------------------- */

/* The most pages that a transaction may add to the file. Single pages can be reused ones. A run
 * holds one large record in adjacent pages, and reused pages may not be adjacent. */
struct store_demand {
    uint64_t single_pages;
    uint64_t run_pages;
    bool has_large_record; /* above KV_USUAL_RECORD_BYTES_MAX */
};

/* The overflow pages that a record adds under a key of `key_len` bytes. `*leaf_bytes` grows by what
 * it takes in a leaf page, shared with others. */
uint64_t store__env_run_pages(const struct store_env *env, size_t key_len, size_t value_len,
                              size_t *leaf_bytes);

/* The leaf pages for `leaf_bytes` of records that are written together, with the branch pages above
 * them. */
uint64_t store__env_leaf_pages(const struct store_env *env, size_t leaf_bytes);

/* Allocate space for `demand` and, unless the write is essential, for the reserve beyond it. From
 * any thread. STATUS_DISK_FULL: nothing may be written. */
enum status store__env_make_room(struct store_env *env, const struct store_demand *demand,
                                 bool is_essential);

/* The space left for records before the reserve is needed. `large_bytes` counts records with
 * overflow pages. Reads the list of free pages when the disk is nearly full. From any thread. */
struct kv_room store__env_room(struct store_env *env);

/* Return the blocks of the reusable pages and of the reserve to the file system. Until they are
 * allocated again, each write checks the disk's free space instead. From the thread that writes.
 * STATUS_DISK_FULL: they are fewer than `bytes_min`, or the file system cannot do it. */
enum status store__env_lend_space(struct store_env *env, uint64_t bytes_min);
/* Allocate them again, now or as soon as the disk has space. */
void store__env_reclaim_space(struct store_env *env);

/* Free the reserve of a file that will only be read, and try to allocate that of its successor. */
void store__env_pass_reserve(struct store_env *from, struct store_env *to);

/* ---- Reading ------------------------------------------------------------------------------- */

/* A read transaction with a cursor. It belongs to whoever opened it, not to a thread. While it is
 * open, the pages that it sees are not reused. What it returns is borrowed until it is renewed or
 * closed. STATUS_NOT_FOUND: there is no such record, or no further one. */
struct store_reader {
    struct store_env *env;
    struct MDB_txn *txn;
    struct MDB_cursor *cursor;
};

enum status store__reader_open(struct store_env *env, struct store_reader *ret_reader);
enum status store__reader_renew(struct store_reader *reader);
void store__reader_close(struct store_reader *reader);

enum status store__reader_get(struct store_reader *reader, struct bytes key,
                              struct bytes *ret_record);
/* The first record at or after `key`; the next record. Who steps through the whole file does not
 * fill this process's memory with it: now and then its pages are dropped. */
enum status store__reader_seek(struct store_reader *reader, struct bytes key, struct bytes *ret_key,
                               struct bytes *ret_record);
enum status store__reader_next(struct store_reader *reader, struct bytes *ret_key,
                               struct bytes *ret_record);
uint64_t store__reader_count(struct store_reader *reader); /* records */

/* ---- Writing ------------------------------------------------------------------------------- */

/* A write transaction. It belongs to the thread that began it. */
struct store_writer {
    struct store_env *env;
    struct MDB_txn *txn;
    struct MDB_cursor
        *cursor; /* a key in the same leaf as the last needs no search from the root */
};

/* Allocates disk space, then begins the transaction. STATUS_DISK_FULL: it was not begun, nothing
 * changed. STATUS_IO: also when an earlier commit failed. */
enum status store__writer_begin(struct store_env *env, const struct store_demand *demand,
                                bool is_essential, struct store_writer *ret_writer);
enum status store__writer_put(struct store_writer *writer, struct bytes key, struct bytes record);
/* Reserve `len` bytes for a record whose key is greater than all others. The caller fills them
 * before the next call. */
enum status store__writer_append(struct store_writer *writer, struct bytes key, size_t len,
                                 uint8_t **ret_record);
/* The same for any key. STATUS_DISK_FULL: a large record would lie beyond the allocated blocks of
 * the file; the caller must end the transaction. */
enum status store__writer_place(struct store_writer *writer, struct bytes key, size_t len,
                                uint8_t **ret_record);
enum status store__writer_get(struct store_writer *writer, struct bytes key,
                              struct bytes *ret_record);
/* STATUS_NOT_FOUND: there was none. */
enum status store__writer_delete(struct store_writer *writer, struct bytes key);
/* The record that store__writer_get() has just found. */
enum status store__writer_delete_found(struct store_writer *writer);

/* Borrowed until the next write. */
struct store_successor {
    struct bytes key;
    struct bytes record;
    bool is_first_in_leaf; /* may be false by mistake, if two leaves are adjacent in memory */
};

/* The first record at or after `key`. STATUS_NOT_FOUND: there is none. */
enum status store__writer_successor(struct store_writer *writer, struct bytes key,
                                    struct store_successor *ret_next);

/* End the transaction. If `so_far` is STATUS_OK, commit and sync; otherwise abort. Returns the
 * first status that is not OK. Then nothing was written, except after STATUS_IO, when that is
 * unknown. */
enum status store__writer_end(struct store_writer *writer, enum status so_far);

#endif
