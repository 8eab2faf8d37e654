#include "store/lmdb/pages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct proof {
    const struct store_pages *pages;
    uint8_t *taken; /* a bit for each page that was found in its place */
    struct store_proof *report;
};

/* The traversal of one tree. */
struct walk {
    struct proof *proof;
    const struct store_tree *tree;
    bool is_free_tree;
    store_proof_visit *visit;
    void *context;
    struct store_tree found; /* counted so far */
    struct bytes last;       /* the previous key; data NULL: none yet */
};

static enum status problem(const struct proof *p, enum status status, const char *what,
                           uint64_t page) {
    (void)snprintf(p->report->problem, sizeof p->report->problem, "%s (page %" PRIu64 ")", what,
                   page);
    return status;
}

/* Marks a page as found. Each page may have one place only. */
static enum status take(const struct proof *p, uint64_t first, uint64_t count) {
    for (uint64_t page = first; page < first + count; page++) {
        uint8_t bit = (uint8_t)(1U << page % 8);
        if (page < 2 || page >= p->pages->count || (p->taken[page / 8] & bit) != 0)
            return problem(p, STATUS_CORRUPT, "a page is used twice, or beyond the end", page);
        p->taken[page / 8] |= bit;
    }
    return STATUS_OK;
}

/* ---- Records ------------------------------------------------------------------------------- */

/* LMDB's format of a list: the count, then the page numbers, descending. */
static enum status take_free_pages(const struct proof *p, const struct store_node *node,
                                   uint64_t page) {
    uint64_t count = 0, number = 0, before = UINT64_MAX;
    enum status status = STATUS_OK;
    if (node->value.len >= sizeof count)
        memcpy(&count, node->value.data, sizeof count);
    if (node->value.len < sizeof count || count > node->value.len / sizeof number - 1)
        return problem(p, STATUS_CORRUPT, "the list of free pages does not fit its record", page);
    for (size_t i = 1; i <= count && status == STATUS_OK; i++) {
        memcpy(&number, node->value.data + i * sizeof number, sizeof number);
        if (number >= before)
            return problem(p, STATUS_CORRUPT, "the free pages are not in order", page);
        before = number;
        status = take(p, number, 1);
    }
    return status;
}

static uint64_t transaction_of(struct bytes key) {
    uint64_t number = 0;
    memcpy(&number, key.data, sizeof number);
    return number;
}

static int compare(const struct walk *w, struct bytes a, struct bytes b) {
    if (!w->is_free_tree)
        return bytes_compare(a, b);
    uint64_t x = transaction_of(a), y = transaction_of(b);
    return (x > y) - (x < y);
}

static bool is_key(const struct walk *w, struct bytes key) {
    return w->is_free_tree ? key.len == sizeof(uint64_t) : key.len > 0;
}

static enum status take_record(struct walk *w, const struct store_node *node, uint64_t page) {
    const struct proof *p = w->proof;
    if (w->last.data && compare(w, w->last, node->key) >= 0)
        return problem(p, STATUS_CORRUPT, "the keys are not in order", page);
    w->last = node->key;
    w->found.records++;
    w->found.overflow_pages += node->run_pages;
    enum status status = take(p, node->child, node->run_pages);
    if (status != STATUS_OK)
        return status;
    if (w->is_free_tree)
        return take_free_pages(p, node, page);
    status = w->visit ? w->visit(w->context, node->key, node->value) : STATUS_OK;
    if (status == STATUS_UNSUPPORTED)
        return problem(p, status, "a newer version wrote a record", page);
    return status == STATUS_OK ? status : problem(p, status, "a record is corrupt", page);
}

/* ---- Pages --------------------------------------------------------------------------------- */

/* The bounds that the branches above give; data NULL: none. */
struct range {
    struct bytes from;  /* the first key allowed */
    struct bytes until; /* the first one that is not */
};

static bool is_within(const struct walk *w, const struct range *range, struct bytes key) {
    return is_key(w, key) && (!range->from.data || compare(w, range->from, key) <= 0) &&
           (!range->until.data || compare(w, key, range->until) < 0);
}

static enum status walk_leaf(struct walk *w, const struct store_page *page,
                             const struct range *range) {
    struct store_node node;
    enum status status = STATUS_OK;
    w->found.leaf_pages++;
    for (size_t i = 0; i < page->node_count && status == STATUS_OK; i++) {
        status = store__page_node(w->proof->pages, page, i, &node);
        if (status != STATUS_OK || !is_within(w, range, node.key))
            return problem(w->proof, STATUS_CORRUPT, "a record is out of place", page->number);
        status = take_record(w, &node, page->number);
    }
    return status;
}

static enum status walk_page(struct walk *w, uint64_t number, unsigned depth,
                             const struct range *range);

/* The keys below node i end where node i + 1 begins. */
static enum status walk_branch(struct walk *w, const struct store_page *page, unsigned depth,
                               const struct range *range) {
    const struct store_pages *pages = w->proof->pages;
    struct range below = *range;
    struct store_node node = {0}, next = {0};
    enum status status = store__page_node(pages, page, 0, &node);
    w->found.branch_pages++;
    if (status != STATUS_OK)
        return problem(w->proof, status, "a branch page is invalid", page->number);
    for (size_t i = 1; i <= page->node_count && status == STATUS_OK; i++) {
        bool is_last = i == page->node_count;
        if (!is_last)
            status = store__page_node(pages, page, i, &next);
        if (status != STATUS_OK || (!is_last && !is_within(w, &below, next.key)))
            return problem(w->proof, STATUS_CORRUPT, "a branch page is out of order", page->number);
        below.until = is_last ? range->until : next.key;
        status = walk_page(w, node.child, depth + 1, &below);
        below = (struct range){.from = next.key, .until = range->until};
        node = next;
    }
    return status;
}

/* Check all pages down to the depth that the tree's record gives, at most STORE_PAGES_DEPTH_MAX. */
static enum status walk_page(struct walk *w, uint64_t number, unsigned depth,
                             const struct range *range) {
    struct store_page page;
    enum status status = take(w->proof, number, 1);
    if (status != STATUS_OK)
        return status;
    status = store__page_open(w->proof->pages, number, &page);
    if (status != STATUS_OK || page.is_leaf != (depth == w->tree->depth))
        return problem(w->proof, STATUS_CORRUPT, "another page is in its place", number);
    return page.is_leaf ? walk_leaf(w, &page, range) : walk_branch(w, &page, depth, range);
}

static bool is_as_told(const struct walk *w) {
    return w->found.records == w->tree->records && w->found.leaf_pages == w->tree->leaf_pages &&
           w->found.branch_pages == w->tree->branch_pages &&
           w->found.overflow_pages == w->tree->overflow_pages;
}

static enum status walk_tree(struct walk *w) {
    struct range all = {0};
    enum status status = STATUS_OK;
    if (w->tree->root != STORE_PAGE_NONE)
        status = walk_page(w, w->tree->root, 1, &all);
    if (status == STATUS_OK && !is_as_told(w))
        return problem(w->proof, STATUS_CORRUPT, "the count of records or pages is wrong",
                       w->tree->root);
    return status;
}

/* ---- The whole ----------------------------------------------------------------------------- */

/* A page that is neither in a tree nor free was leaked by LMDB, and does no harm. */
static enum status walk_trees(struct proof *p, struct walk *main) {
    struct walk free = {.proof = p, .tree = &p->pages->free, .is_free_tree = true};
    enum status status = STATUS_OK;
    if (main) {
        main->proof = p;
        main->tree = &p->pages->main;
        status = walk_tree(main);
        p->report->records = main->found.records;
    }
    return status == STATUS_OK ? walk_tree(&free) : status;
}

/* `main` NULL: only the meta pages and the free pages' tree. */
static enum status prove(struct bytes file, struct walk *main, struct store_proof *ret_proof) {
    struct store_pages pages;
    struct proof p = {.pages = &pages, .report = ret_proof};
    *ret_proof = (struct store_proof){0};
    enum status status = store__pages_open(file, &pages);
    if (status == STATUS_UNSUPPORTED)
        return problem(&p, status, "an LMDB with another file format wrote it", 0);
    if (status != STATUS_OK)
        return problem(&p, status, "its meta pages are invalid, or its end is missing", 0);
    p.taken = calloc(pages.count / 8 + 1, 1);
    if (!p.taken)
        return STATUS_NO_MEMORY;
    status = walk_trees(&p, main);
    free(p.taken);
    return status;
}

enum status store__pages_prove(struct bytes file, store_proof_visit *visit, void *context,
                               struct store_proof *ret_proof) {
    struct walk main = {.visit = visit, .context = context};
    return prove(file, &main, ret_proof);
}

enum status store__pages_prove_free(struct bytes file, struct store_proof *ret_proof) {
    return prove(file, NULL, ret_proof);
}
