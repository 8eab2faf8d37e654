#include "store/state/fragmentation.h"

#include "store/state/copy.h"

#define SAMPLE_COUNT 256

/* The last estimate holds until flushes may have changed one leaf in this many. */
#define STALE_DIVISOR 64

struct sample {
    struct store_page leaf;
    struct store_page next; /* the leaf that follows it */
    double weight;          /* the number of leaves, if all branches were like those above it */
};

static enum status open_child(const struct store_pages *pages, const struct store_page *branch,
                              size_t index, struct store_page *ret_child) {
    struct store_node node;
    enum status status = store__page_node(pages, branch, index, &node);
    return status == STATUS_OK ? store__page_open(pages, node.child, ret_child) : status;
}

/* `position` runs from 0 for the first leaf to below 1 for the last one. STATUS_NOT_FOUND: the leaf
 * is the last of its branch. */
static enum status take_sample(const struct store_pages *pages, double position,
                               struct sample *sample) {
    struct store_page branch = {0};
    size_t index = 0;
    sample->weight = 1;
    enum status status = store__page_open(pages, pages->main.root, &sample->leaf);
    for (unsigned depth = 1; status == STATUS_OK && !sample->leaf.is_leaf; depth++) {
        if (depth >= pages->main.depth)
            return STATUS_CORRUPT;
        branch = sample->leaf;
        sample->weight *= (double)branch.node_count;
        position *= (double)branch.node_count;
        index = (size_t)position;
        position -= (double)index;
        status = open_child(pages, &branch, index, &sample->leaf);
    }
    if (status != STATUS_OK)
        return status;
    if (index + 1 >= branch.node_count)
        return STATUS_NOT_FOUND;
    return open_child(pages, &branch, index + 1, &sample->next);
}

/* Adds what a record takes in its leaf to `bytes`. The pages of a large value are not touched. */
static enum status add_record(const struct store_env *env, const struct store_pages *pages,
                              const struct store_page *leaf, size_t index, size_t *bytes) {
    uint64_t first_page;
    struct store_node node = {.value.len = env->page_bytes};
    enum status status = store__page_run(pages, leaf, index, &first_page) > 0
                             ? store__page_key(pages, leaf, index, &node.key)
                             : store__page_node(pages, leaf, index, &node);
    if (status == STATUS_OK) /* a copy frees no overflow pages, so their count is not needed */
        (void)store__env_run_pages(env, node.key.len, node.value.len, bytes);
    return status;
}

/* The share of the leaf that a copy would fill with the following records. Space that is too small
 * for the next record does not count, because the copy would leave it empty too. */
static enum status measure_gap(const struct store_env *env, const struct store_pages *pages,
                               const struct sample *sample, double *ret_share) {
    struct bytes next_key;
    size_t own_bytes = 0;
    enum status status = store__page_key(pages, &sample->next, 0, &next_key);
    for (size_t i = 0; i < sample->leaf.node_count && status == STATUS_OK; i++)
        status = add_record(env, pages, &sample->leaf, i, &own_bytes);
    if (status != STATUS_OK || own_bytes == 0 || !sample->next.is_leaf)
        return STATUS_CORRUPT;

    size_t capacity =
        env->page_bytes - STORE_PAGE_HEAD_BYTES - store__copy_spare_bytes(env, next_key);
    size_t packed_bytes = own_bytes;
    for (size_t i = 0, bytes = own_bytes; bytes <= capacity && status == STATUS_OK; i++) {
        packed_bytes = bytes;
        status = add_record(env, pages, &sample->next, i % sample->next.node_count, &bytes);
    }
    *ret_share = (double)(packed_bytes - own_bytes) / (double)packed_bytes;
    return status;
}

static uint64_t estimate_bytes(const struct store_env *env, const struct store_pages *pages) {
    double leaves = 0;
    double gaps = 0;
    for (size_t i = 0; i < SAMPLE_COUNT; i++) {
        struct sample sample;
        double share = 0;
        enum status status = take_sample(pages, (double)i / SAMPLE_COUNT, &sample);
        if (status == STATUS_NOT_FOUND)
            continue;
        if (status != STATUS_OK || measure_gap(env, pages, &sample, &share) != STATUS_OK)
            return 0; /* the scrub reports corruption */
        leaves += sample.weight;
        gaps += sample.weight * share;
    }
    if (leaves == 0)
        return 0;
    return (uint64_t)(gaps / leaves * (double)pages->main.leaf_pages) * env->page_bytes;
}

uint64_t store__fragmented_bytes(struct store_state *state) {
    struct store_reader reader;
    struct store_pages pages;
    bool is_due = state->is_settled && state->changed_pages >= state->estimate_at_pages;
    if (!is_due || store__reader_open(state->env, &reader) != STATUS_OK)
        return state->fragmented_bytes;
    store__store_enter();
    const uint8_t *map = store__env_map(&reader);
    size_t len = least(store__env_file_len(state->env), store__env_map_bytes(state->env));
    if (map && store__pages_open(bytes_of(map, len), &pages) == STATUS_OK) {
        state->fragmented_bytes = estimate_bytes(state->env, &pages);
        state->estimate_at_pages = state->changed_pages + pages.main.leaf_pages / STALE_DIVISOR + 1;
    }
    store__store_leave();
    store__reader_close(&reader);
    store__env_drop_pages(state->env);
    return state->fragmented_bytes;
}
