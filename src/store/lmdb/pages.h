/* Reads an LMDB file without LMDB. LMDB trusts its pages: one damaged byte in a branch page can
 * make it miss keys, overwrite pages in use, or end the process. The code here checks everything
 * before it follows it, and never writes. It knows the format of LMDB 0.9 on 64-bit little-endian
 * machines:
 *
 *     page 0, 1   meta: the one with the higher transaction number is valid
 *     others      branch, leaf, overflow (one large value in a run of pages), or free
 *
 *     page        u64 its own number, u16 padding, u16 flags, u16 lower, u16 upper; then a u16 for
 *                 each node: its place between `upper` and the end of the page. An overflow page
 *                 has a u32 instead of lower and upper: the length of the run.
 *     node        u16 low, u16 high, u16 flags, u16 length of the key, the key. In a leaf, low and
 *                 high are the length of the value that follows. In a branch, they and the flags
 *                 are the number of the page below. */
#ifndef PHALANX_STORE_LMDB_PAGES_H
#define PHALANX_STORE_LMDB_PAGES_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

/* The depth that LMDB's own cursors allow. */
#define STORE_PAGES_DEPTH_MAX 32

#define STORE_PAGE_HEAD_BYTES ((size_t)16)
#define STORE_NODE_HEAD_BYTES ((size_t)8)
#define STORE_PAGE_NONE UINT64_MAX /* the root of an empty tree */

struct store_tree {
    uint16_t flags;
    uint16_t depth;
    uint64_t branch_pages;
    uint64_t leaf_pages;
    uint64_t overflow_pages;
    uint64_t records;
    uint64_t root;
};

struct store_pages {
    struct bytes file;
    size_t page_bytes;
    uint64_t count; /* of the file, with the two meta pages and the free pages */
    uint64_t transaction;
    struct store_tree free; /* for each transaction, the pages that it freed */
    struct store_tree main;
};

struct store_page {
    const uint8_t *data;
    uint64_t number;
    size_t node_count;
    bool is_leaf;
};

struct store_node {
    struct bytes key;   /* without meaning in a branch's first node */
    uint64_t child;     /* in a branch: the page below; of a large value: its first page */
    struct bytes value; /* in a leaf */
    uint64_t run_pages; /* of a large value; 0: the value is in the leaf */
};

/* Read the meta pages. Both must be valid, and the trees of the newest must be within the file.
 * Else STATUS_CORRUPT, or STATUS_UNSUPPORTED: another format. */
enum status store__pages_open(struct bytes file, struct store_pages *ret_pages);

/* Whether a crash interrupted the creation of the file. It then has only zeros, except that one of
 * its two initial meta pages may have reached the disk. */
bool store__pages_is_unwritten(struct bytes file, size_t page_bytes);

/* The file as `transaction` left it, which is one of the last two. */
enum status store__pages_open_at(struct bytes file, uint64_t transaction,
                                 struct store_pages *ret_pages);

/* Open a branch or leaf page. It must have this number, and all its nodes must begin within it.
 * Else STATUS_CORRUPT. */
enum status store__page_open(const struct store_pages *pages, uint64_t number,
                             struct store_page *ret_page);

/* The same for the page at `data`, whatever its number. */
enum status store__page_parse(const struct store_pages *pages, const uint8_t *data,
                              struct store_page *ret_page);

/* For reading ahead: the number of pages of a node's large value, or 0, and the first of them.
 * Neither touches nor verifies those pages. */
uint64_t store__page_run(const struct store_pages *pages, const struct store_page *leaf,
                         size_t index, uint64_t *ret_first);

/* Read a node of the page. All its parts must be within their bounds. Else STATUS_CORRUPT. */
enum status store__page_node(const struct store_pages *pages, const struct store_page *page,
                             size_t index, struct store_node *ret_node);

/* Read only a node's key, which must be within its bounds. Else STATUS_CORRUPT. A search needs no
 * more, and a large value would have a page of its own. */
enum status store__page_key(const struct store_pages *pages, const struct store_page *page,
                            size_t index, struct bytes *ret_key);

/* How many nodes are before `key`; with `is_included`, also those equal to it. The first key of a
 * branch page counts as smaller than any key. STATUS_CORRUPT: as for store__page_key(). */
enum status store__page_count_before(const struct store_pages *pages, const struct store_page *page,
                                     struct bytes key, bool is_included, size_t *ret_count);

/* ---- The check of a whole file (proof.c) --------------------------------------------------- */

/* The result of the check, and the place where it failed. */
struct store_proof {
    uint64_t records;
    char problem[160];
};

/* Receives the records of the main tree in key order; borrowed for the call. */
typedef enum status store_proof_visit(void *context, struct bytes key, struct bytes record);

/* Check the whole file. STATUS_OK means: every page belongs to one place of one tree or is free,
 * all keys are in order and within the bounds of the branches above, and all counts are right. So
 * LMDB can read and write it safely. `visit` NULL: the content of the records is not checked.
 *
 * STATUS_CORRUPT, STATUS_UNSUPPORTED  or what a visit returned; `ret_proof->problem` says more.
 * STATUS_NO_MEMORY                    an allocation failed. */
enum status store__pages_prove(struct bytes file, store_proof_visit *visit, void *context,
                               struct store_proof *ret_proof);

/* The same for the meta pages and the free pages' tree only. */
enum status store__pages_prove_free(struct bytes file, struct store_proof *ret_proof);

#endif
